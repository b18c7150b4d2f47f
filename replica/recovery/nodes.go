package recovery

import (
	"fmt"
	"path/filepath"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// stoppedNode is a data directory. It is locked, so its node cannot start while it is read.
type stoppedNode struct {
	membership.Stopped
	directory string
	journal   *raftstore.Journal
	unlock    func() error
}

func (n *stoppedNode) replicaDirectory(shard wire.Shard) string {
	return filepath.Join(n.directory, fmt.Sprint(membership.ReplicaDirectoryPrefix, shard))
}

// lockNodes locks the data directories, and checks that they belong to different nodes of the same
// cluster. The caller must unlock the returned nodes, even if there is an error.
func lockNodes(directories []string) (nodes []*stoppedNode, err error) {
	for _, directory := range directories {
		record, err := membership.ReadStopped(directory)
		if err != nil {
			return nodes, err
		}
		for _, other := range nodes {
			if other.Plan.ID != record.Plan.ID {
				return nodes, fmt.Errorf("%s belongs to cluster %s (id %s), but %s to cluster %s (id %s): "+
					"name the directories of one cluster only",
					directory, record.Cluster, record.Plan.ID, other.directory, other.Cluster, other.Plan.ID)
			}
			if other.Disk == record.Disk {
				return nodes, fmt.Errorf("%s and %s are the same data directory, or copies of it: name only the newest",
					other.directory, directory)
			}
		}
		node := &stoppedNode{directory: directory, journal: raftstore.NewJournal(directory, 0, nil, nil)}
		if node.unlock, err = raftstore.LockDirectory(directory); err != nil {
			return nodes, fmt.Errorf("%s cannot be locked: stop the node that uses it", directory)
		}
		nodes = append(nodes, node)
		// Read the record again under the lock, because the node may still have been running during
		// the first read.
		if node.Stopped, err = membership.ReadStopped(directory); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}
