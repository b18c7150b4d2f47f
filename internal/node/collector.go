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

// These constants decide how much the heap may grow before the next garbage collection: by
// garbageBytes, but within the two percentages of the live heap. With little data, the live heap is
// small compared to what requests allocate, so a low percentage would cause many collections. With
// much data, a high percentage would multiply the node's memory use. Frequent collections are cheap
// even then, because rows contain no pointers.
const (
	garbageBytes    = 64 << 20
	smallestPercent = 30
	largestPercent  = 300
)

// Every collection scans the stacks of all goroutines, which is slow with thousands of requests in
// flight. A node therefore allows more garbage the larger its stacks are.
const (
	garbagePerStackByte = 12
	mostGarbageBytes    = 3 * garbageBytes
)

// gcPercent is the value of GOGC for a heap.
func gcPercent(heap heapState) int {
	garbage := min(max(garbagePerStackByte*heap.stacks, garbageBytes), mostGarbageBytes)
	return int(min(max(100*garbage/max(heap.live, 1), smallestPercent), largestPercent))
}

// TuneCollector configures the garbage collector for a server process. Until ctx ends, GOGC follows
// gcPercent, and the soft memory limit is set to MemoryPlan.Heap. GOGC and GOMEMLIMIT in the
// environment take precedence. Only main functions and benchmarks should call it, because it
// affects the whole process.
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
func followLiveHeap(ctx context.Context, current int) {
	if ctx.Err() != nil {
		return
	}
	wanted := gcPercent(readHeap())
	if wanted != current { // SetGCPercent briefly stops the world, so avoid needless calls
		debug.SetGCPercent(wanted)
	}
	followAfterCollection(ctx, wanted)
}

// followAfterCollection calls followLiveHeap after the next collection.
func followAfterCollection(ctx context.Context, current int) {
	// The cleanup runs when the next collection frees this object. A smaller object might be
	// combined with others by the tiny allocator, and then not be freed.
	runtime.AddCleanup(new([32]byte), func(set int) { followLiveHeap(ctx, set) }, current)
}

// heapState has sizes of the heap, in bytes.
type heapState struct {
	live      uint64 // after the last collection
	stacks    uint64 // stack bytes that the last collection scanned
	allocated uint64 // since the start
}

func readHeap() heapState {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/scan/stack:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	return heapState{
		live:      samples[0].Value.Uint64(),
		stacks:    samples[1].Value.Uint64(),
		allocated: samples[2].Value.Uint64(),
	}
}

// The process counts as idle if it allocates less than pauseBytes within pauseTime.
const (
	pauseTime  = 500 * time.Millisecond
	pauseBytes = 1 << 20
)

// releaseInPauses waits for idle periods and then returns unused memory to the operating system, if
// much data has been loaded or deleted. The runtime alone would keep that memory for minutes. It
// returns when ctx ends.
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

// skipLargeGrowth returns the heap state that shouldRelease compares against. If the heap is large
// and has grown, it returns now, which suppresses the release. Such a heap keeps its headroom for
// garbage, because faulting that memory in again page by page would slow down writes for seconds.
func skipLargeGrowth(now, released heapState) heapState {
	const largeBytes = 512 << 20
	if now.live > max(released.live, largeBytes) {
		return now
	}
	return released
}

// shouldRelease reports whether the process has been idle since before, and its live heap has
// changed substantially since the last release. If the amount of data is unchanged, the memory is
// kept, because the next requests would need it again and faulting in new pages is slow.
func shouldRelease(now, before, released heapState) bool {
	change := max(now.live, released.live) - min(now.live, released.live)
	return now.allocated-before.allocated < pauseBytes && change >= max(garbageBytes, released.live/4)
}
