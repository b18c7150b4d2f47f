package node

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGarbageIsBoundedByTheLiveHeap(t *testing.T) {
	for live, want := range map[uint64]int{0: 300, 4 << 20: 300, 64 << 20: 100, 128 << 20: 50, 1 << 40: 30} {
		if got := gcPercent(heapState{live: live}); got != want {
			t.Errorf("%d live bytes: %d %%, want %d", live, got, want)
		}
	}
}

func TestManyStacksAllowMoreGarbage(t *testing.T) {
	for stacks, want := range map[uint64]int{1 << 20: 50, 8 << 20: 75, 16 << 20: 150, 1 << 30: 150} {
		if got := gcPercent(heapState{live: 128 << 20, stacks: stacks}); got != want {
			t.Errorf("%d bytes of stacks: %d %%, want %d", stacks, got, want)
		}
	}
}

// Stand for what the runtime took from the environment at its start.
const givenPercent, givenLimit = 400, 1 << 40

func tuneCollectorWith(t *testing.T, gogc, memlimit string) {
	percent, limit := debug.SetGCPercent(givenPercent), debug.SetMemoryLimit(givenLimit)
	t.Cleanup(func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	})
	t.Setenv("GOGC", gogc)
	t.Setenv("GOMEMLIMIT", memlimit)
	TuneCollector(t.Context())
}

func presentPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestEnvironmentHasPriorityForTheCollector(t *testing.T) {
	for _, c := range []struct{ gogc, memlimit string }{{"400", ""}, {"400", "1TiB"}, {"", ""}, {"", "1TiB"}} {
		t.Run(c.gogc+","+c.memlimit, func(t *testing.T) {
			tuneCollectorWith(t, c.gogc, c.memlimit)
			if got := presentPercent(); (got == givenPercent) != (c.gogc != "") {
				t.Errorf("GOGC is %d", got)
			}
			want := int64(givenLimit)
			if c.memlimit == "" {
				want = int64(PlanMemory(AvailableMemory()).Heap)
			}
			if got := debug.SetMemoryLimit(-1); got != want {
				t.Errorf("the limit is %d, want %d", got, want)
			}
		})
	}
}

func TestCollectorFollowsAGrowingHeap(t *testing.T) {
	tuneCollectorWith(t, "", "")
	data := make([]byte, 4*garbageBytes)
	for began := time.Now(); presentPercent() != smallestPercent; runtime.GC() {
		if time.Since(began) > time.Minute {
			t.Fatalf("GOGC is still %d", presentPercent())
		}
	}
	runtime.KeepAlive(data)
}

func TestMemoryIsReleasedInAPauseAfterTheDataChanged(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		liveAtRelease, live, allocated uint64
		want                           bool
	}{
		"loaded":              {0, 200 * mib, 0, true},
		"deleted":             {200 * mib, 10 * mib, 0, true},
		"still loading":       {0, 200 * mib, 2 * mib, false},
		"overwritten":         {200 * mib, 230 * mib, 0, false},
		"little of much data": {10_000 * mib, 9_800 * mib, 0, false},
		"loaded much":         {0, 2000 * mib, 0, false},
		"deleted much":        {2000 * mib, 1000 * mib, 0, true},
	} {
		now := heapState{live: c.live, allocated: 1<<30 + c.allocated}
		got := shouldRelease(now, heapState{allocated: 1 << 30}, skipLargeGrowth(now, heapState{live: c.liveAtRelease}))
		if got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
