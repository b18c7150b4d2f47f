package controller

import (
	"testing"
	"testing/synctest"
	"time"
)

// slowWriter takes half a millisecond for each write.
type slowWriter struct{}

func (slowWriter) Write(p []byte) (int, error) {
	time.Sleep(pacedWork / 2)
	return len(p), nil
}

func TestSnapshotPausesOnlyWhileReplicaIsBusy(t *testing.T) {
	for busy, want := range map[bool]time.Duration{false: 100 * pacedWork, true: 100*pacedWork + 99*pacedPause} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			w := &pacedWriter{to: slowWriter{}, isBusy: func() bool { return busy }, began: start}
			for range 200 {
				if n, err := w.Write([]byte("frame")); n != len("frame") || err != nil {
					t.Fatal(n, err)
				}
			}
			if took := time.Since(start); took != want {
				t.Errorf("busy %v: took %v, want %v", busy, took, want)
			}
		})
	}
}
