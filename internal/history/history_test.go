package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/kv"
)

func TestP99IsCloseToThatOfTheSortedLatencies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r Recorder
		n := rapid.IntRange(1, 500).Draw(t, "operations")
		micros := rapid.SliceOfN(rapid.Int64Range(1, 100e6), n, n).Draw(t, "latencies")
		for _, took := range micros {
			r.Observe(time.Duration(took) * time.Microsecond)
		}
		slices.Sort(micros)
		want := micros[n-1-n/100]
		if count, got := r.takeCounts(); count != uint64(n) || got < want || float64(got) > 1.091*float64(want) {
			t.Fatalf("%d operations with a p99 of %d, want %d and %d", count, got, n, want)
		}
	})
}

func TestSamplesCoverFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		go r.Run(t.Context(), func() uint64 { return 7 })
		r.Observe(time.Hour)
		time.Sleep(10*time.Minute + time.Second)
		for _, took := range []time.Duration{0, 0, 1024 * time.Microsecond} {
			r.Observe(took)
		}
		time.Sleep(2 * interval)
		want := []kv.Sample{{AgeMillis: 3000, Rate: 1.5, P99Micros: 1024, Bytes: 7}, {AgeMillis: 1000, Bytes: 7}}
		if got := r.Samples(); got[0].AgeMillis != 299_000 || !slices.Equal(got[148:], want) {
			t.Errorf("got %+v", got)
		}
	})
}
