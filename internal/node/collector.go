package node

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// How much the heap may grow before the next garbage collection. With little data, live memory is
// small compared to what requests allocate, and a low percentage would mean many collections. With
// much data a high one would multiply the memory of the node. Rows have no pointers, so that a
// collection is cheap even then.
const (
	garbageBytes    = 64 << 20
	smallestPercent = 30
	largestPercent  = 300
)

// Each collection reads the stacks of all goroutines, which is slow with thousands of requests in
// flight. So a node that is that busy allows more garbage.
const (
	garbagePerStackByte = 12
	mostGarbageBytes    = 3 * garbageBytes
)

// gcPercent is the value of GOGC for a heap.
func gcPercent(heap heapState) int {
	garbage := min(max(garbagePerStackByte*heap.stacks, garbageBytes), mostGarbageBytes)
	return int(min(max(100*garbage/max(heap.live, 1), smallestPercent), largestPercent))
}

// TuneCollector sets the garbage collector for a server process. Until ctx ends the collector runs
// as gcPercent says, and as often as necessary above the plan's Heap. GOGC and GOMEMLIMIT in the
// environment have priority. Only main functions and benchmarks call it.
func TuneCollector(ctx context.Context) { TuneCollectorFor(ctx, "") }

// TuneCollectorFor is TuneCollector for a process that will open the node in this data directory.
func TuneCollectorFor(ctx context.Context, dataDir string) {
	if os.Getenv("GOGC") == "" {
		if dataDir != "" && prepareHeap(dataDir) {
			followAfterCollection(ctx, 0)
		} else {
			followLiveHeap(ctx, 0)
		}
		go releaseInPauses(ctx)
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
	wanted := gcPercent(readHeap())
	if wanted != present { // setting it stops all goroutines for a moment
		debug.SetGCPercent(wanted)
	}
	followAfterCollection(ctx, wanted)
}

// followAfterCollection calls followLiveHeap after the next collection.
func followAfterCollection(ctx context.Context, present int) {
	// The next collection frees this object. A smaller one might share its memory with others.
	runtime.AddCleanup(new([32]byte), func(set int) { followLiveHeap(ctx, set) }, present)
}

// heapState has sizes of the heap, in bytes.
type heapState struct {
	live      uint64 // after the last collection
	stacks    uint64 // that the last collection has read
	allocated uint64 // since the start
}

func readHeap() heapState {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples)
	return heapState{live: samples[0].Value.Uint64(), stacks: samples[1].Value.Uint64(), allocated: samples[2].Value.Uint64()}
}

// A process pauses if it allocates less than pauseBytes in pauseTime.
const (
	pauseTime  = 500 * time.Millisecond
	pauseBytes = 1 << 20
)

// releaseInPauses gives garbage and free memory back to the system after much data was loaded or
// deleted. The runtime would keep them for minutes. It returns when ctx ends.
func releaseInPauses(ctx context.Context) {
	var before, released heapState
	for ticks := time.Tick(pauseTime); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		now := readHeap()
		if released = skipLargeGrowth(now, released); shouldRelease(now, before, released) {
			debug.FreeOSMemory()
			released = readHeap()
		}
		before = now
	}
}

// skipLargeGrowth counts a heap that has grown large as released. It keeps its space for garbage:
// getting that back page by page would slow down writes for seconds.
func skipLargeGrowth(now, released heapState) heapState {
	const largeBytes = 512 << 20
	if now.live > max(released.live, largeBytes) {
		return now
	}
	return released
}

// shouldRelease compares the heap with that of pauseTime before, and with that after the last
// release. If the data keeps its size, the memory stays: the next requests would need it again, and
// new pages are slow.
func shouldRelease(now, before, released heapState) bool {
	change := max(now.live, released.live) - min(now.live, released.live)
	return now.allocated-before.allocated < pauseBytes && change >= max(garbageBytes, released.live/4)
}
