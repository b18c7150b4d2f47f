package vm

import (
	"errors"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

func TestProgramThatNeverWaitsIsEnded(t *testing.T) {
	for waits, want := range map[bool]error{false: errBusy, true: nil} {
		m := &Machine{
			Config: Config{Timeline: &timeline.Timeline{}, Clock: NewClock()},
			yield:  func(struct{}) bool { return true },
		}
		got := func() (err error) {
			defer func() { err, _ = recover().(error) }()
			for call := range maxBusyCalls + 1 {
				if waits && call == maxBusyCalls/2 {
					m.wait(time.Millisecond)
				}
				m.enter(0, 0)
			}
			return nil
		}()
		if !errors.Is(got, want) {
			t.Errorf("it waits once: %t; it ended with %v, want %v", waits, got, want)
		}
	}
}
