package node

import (
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// dataCheckInterval is how often a node checks that its files are still in its data directory.
const dataCheckInterval = time.Second

// dataCheckLoop stops the node if its files are deleted, replaced or unmounted. Otherwise the node
// would keep acknowledging writes, and counting towards majorities, with data that is gone after a
// restart. It returns when ctx ends.
func (n *Node) dataCheckLoop(ctx context.Context) {
	// if Stat fails, a missing directory is still noticed, but a replaced one is not
	directory, _ := os.Stat(n.cfg.DataDir)
	for await.Sleep(ctx, dataCheckInterval) {
		if err := n.checkData(directory); err != nil && ctx.Err() == nil {
			n.host.stopWrites()
			n.isStopping.Store(true)
			n.SetDrainTime(0)
			n.tasks.fail(err)
			return
		}
	}
}

func (n *Node) checkData(directory fs.FileInfo) error {
	if err := raftstore.CheckInPlace(n.cfg.DataDir, directory); err != nil {
		return err
	}
	for _, r := range n.replicas.All() {
		// Ignore the error if the replica has left the set in the meantime, because the files of a
		// removed replica are deleted on purpose.
		if err := r.Controller().CheckFiles(); err != nil && n.replicas.Get(r.Controller().Shard()) == r {
			return err
		}
	}
	return n.member.CheckRecord()
}
