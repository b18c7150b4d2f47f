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
	leastStartHeap = 64 << 20  // less data is restored quickly in any case
	mostStartHeap  = 512 << 20 // the node does not listen while it prepares the heap
	smallestHeap   = 4 << 20   // at which the runtime collects with GOGC=100
)

// prepareHeap gets the memory for the snapshots in a data directory from the system in one call.
// Page by page that can take half of the time of a start. It also sets GOGC so that no collection
// runs until this memory is used. It reports false if it has done nothing, as there is little data.
func prepareHeap(dataDir string) bool {
	bytes := min(snapshotDataBytes(dataDir), mostStartHeap, PlanMemory(AvailableMemory()).Rows)
	if bytes < leastStartHeap {
		return false
	}
	debug.SetGCPercent(int(100 * bytes / smallestHeap))
	// Rows are often a little smaller than they count. After an error, as before Linux 5.14, the
	// pages come one by one.
	_ = unix.Madvise(make([]byte, bytes/8*7), unix.MADV_POPULATE_WRITE)
	runtime.GC() // frees it for the rows
	return true
}

// snapshotDataBytes is the size of the data in the newest snapshots of all replicas. It leaves out
// what it cannot read: the replicas report that when they are opened.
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
