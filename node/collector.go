package node

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// How much the heap may grow before the next garbage collection. With little data, live memory is
// small compared to what requests allocate, and a low percentage would mean many collections. With
// much data a high one would multiply the memory of the node. Rows have no pointers, so that a
// collection is cheap even then.
const (
	garbageBytes    = 64 << 20
	smallestPercent = 30
	largestPercent  = 300
	// Each collection must read the stack of each goroutine, which takes long with many clients.
	garbagePerGoroutine = 32 << 10
)

// gcPercent is the value of GOGC for a heap with so many live bytes.
func gcPercent(live uint64, goroutines int) int {
	garbage := max(garbageBytes, garbagePerGoroutine*uint64(goroutines))
	return int(min(max(100*garbage/max(live, 1), smallestPercent), largestPercent))
}

// TuneCollector sets the garbage collector for a server process. Until ctx ends the collector runs
// as gcPercent says, and as often as necessary above the plan's Heap. GOGC and GOMEMLIMIT in the
// environment have priority. Only main functions and benchmarks call it.
func TuneCollector(ctx context.Context) {
	if os.Getenv("GOGC") == "" {
		followLiveHeap(ctx, 0)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(min(PlanMemory(AvailableMemory()).Heap, math.MaxInt64)))
	}
}

// followLiveHeap sets GOGC now, and again after each collection.
func followLiveHeap(ctx context.Context, present int) {
	if ctx.Err() != nil {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	wanted := gcPercent(live[0].Value.Uint64(), runtime.NumGoroutine())
	if wanted != present { // setting it stops all goroutines for a moment
		debug.SetGCPercent(wanted)
	}
	// The next collection frees this object. A smaller one might share its memory with others.
	runtime.AddCleanup(new([32]byte), func(set int) { followLiveHeap(ctx, set) }, wanted)
}
