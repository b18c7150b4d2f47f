package await

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUntilItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := 0
		b := NewBackoff(500*time.Millisecond, func() { starts++ })
		var ends []int64
		for b.Pause(t.Context(), nil) == nil {
			ends = append(ends, b.Waited().Milliseconds())
		}
		if !slices.Equal(ends, []int64{10, 30, 70, 150, 310, 470, 500}) || starts != 1 {
			t.Errorf("started %d times, pauses ended after %v ms", starts, ends)
		}
	})
}

func TestAnswerIsSharedWhileFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared Shared[int]
		for i, want := range []int{0, 1, 1, 3} { // the first answer is not complete
			if got, _ := shared.Get(t.Context(), 3*time.Second, func() (int, bool) { return i, i > 0 }); got != want {
				t.Errorf("request %d got the answer of request %d, want %d", i, got, want)
			}
			Sleep(t.Context(), 2*time.Second)
		}
	})
}
