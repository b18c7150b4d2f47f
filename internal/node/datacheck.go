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

// dataCheckLoop ends the node when its files are deleted, replaced or unmounted. It would
// otherwise count for majorities with writes that no restart finds. It returns when ctx ends.
func (n *Node) dataCheckLoop(ctx context.Context) {
	directory, _ := os.Stat(n.cfg.DataDir) // without it, only a missing directory is noticed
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
		// A removed replica leaves the set before its files are deleted.
		if err := r.Controller().CheckFiles(); err != nil && n.replicas.Get(r.Controller().Shard()) == r {
			return err
		}
	}
	return n.member.CheckRecord()
}
