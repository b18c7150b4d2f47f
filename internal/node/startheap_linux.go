package node

import (
	"path/filepath"
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

const (
	leastStartHeap = 64 << 20  // less data than this is restored quickly even without preparation
	mostStartHeap  = 512 << 20 // a limit, because the node does not listen while it prepares the heap
	smallestHeap   = 4 << 20   // heap size at which the runtime first collects with GOGC=100
)

// prepareHeap faults in the memory for the snapshots in a data directory with a single system call.
// Faulting it in page by page can take half of the startup time. prepareHeap also sets GOGC so that
// no collection runs until this memory is used. If there is little data, it does nothing and
// reports false.
func prepareHeap(dataDir string) bool {
	bytes := min(snapshotDataBytes(dataDir), mostStartHeap, PlanMemory(AvailableMemory()).Rows)
	if bytes < leastStartHeap {
		return false
	}
	debug.SetGCPercent(int(100 * bytes / smallestHeap))
	// Request only 7/8 of the size, because rows often take a little less memory than is accounted
	// for them. If the call fails, as it does before Linux 5.14, the pages are simply faulted in
	// one by one.
	_ = unix.Madvise(make([]byte, bytes/8*7), unix.MADV_POPULATE_WRITE)
	runtime.GC() // free the slice, so that the rows can reuse its pages
	return true
}

// snapshotDataBytes returns the size of the data in the newest snapshots of all replicas. It skips
// snapshots that it cannot read, because the replicas report those errors when they are opened.
func snapshotDataBytes(dataDir string) (sum uint64) {
	directories, _ := filepath.Glob(filepath.Join(dataDir, "shard-*"))
	for _, directory := range directories {
		if state, err := raftstore.OpenNewestState(directory); err == nil {
			bytes, _ := store.SnapshotDataBytes(state)
			sum += bytes
			_ = state.Close()
		}
	}
	return sum
}
