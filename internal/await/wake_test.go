package await

import (
	"testing"
	"testing/synctest"
)

// synctest reports a lost wake-up as a deadlock.
func TestWakeUpsAreNeitherLostNorRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Broadcast
		first, second, signal := b.Wait(), b.Wait(), NewSignal()
		b.Fire()
		signal.Send()
		signal.Send()
		_, _, _ = <-first, <-second, <-signal
		select {
		case <-b.Wait():
			t.Error("woken by an earlier Fire")
		case <-signal:
			t.Error("woken twice")
		default:
		}
	})
}
