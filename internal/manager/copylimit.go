package manager

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
)

const (
	// maxIncomingBytes is how much data is copied to one node at the same time. A single shard may
	// be larger. Loading several large shards at once delays the writes of the node's other
	// replicas.
	maxIncomingBytes = 64 << 20
	// maxCopyWait is how long one copy makes others wait. It may never end.
	maxCopyWait = 5 * time.Minute
)

// copyLimit decides which copies of replicas may begin. The zero value is ready to use.
type copyLimit struct {
	began    map[string]time.Time // by id: when a learner that catches up was first seen
	incoming map[string]int64     // by node: the size of the shards that are being copied to it
}

// update begins a pass. It leaves out learners that have caught up: they may wait for a vote until
// another step of their shard is done, so two shards could wait for each other.
func (l *copyLimit) update(o *observation, now time.Time) {
	before := l.began
	l.began, l.incoming = map[string]time.Time{}, map[string]int64{}
	for _, leader := range o.leaders {
		for _, id := range leader.Configuration.Learners {
			if o.isLost(leader.Shard, id) || o.isReady(leader.Shard, id) {
				continue
			}
			l.began[id] = cmp.Or(before[id], now)
			if now.Sub(l.began[id]) < maxCopyWait {
				l.incoming[kv.NodeOf(id)] += int64(leader.Bytes)
			}
		}
	}
}

// mustWait reports whether a step would begin a copy to a node that receives too much already, or
// has no room for it yet.
func (l *copyLimit) mustWait(o *observation, step placement.Step) bool {
	leader, incoming := o.leaders[step.Shard], l.incoming[step.Node]
	beginsCopy := (step.Kind == placement.AddReplica || step.Kind == placement.AddReadReplica) && memberOn(leader, step.Node) == ""
	isEarly := step.Waits || incoming > 0 && incoming+step.Bytes > maxIncomingBytes
	return beginsCopy && isEarly && (step.Kind == placement.AddReadReplica || !o.isUrgent(leader))
}

// count notes a step of this pass that has succeeded.
func (l *copyLimit) count(step placement.Step) { l.incoming[step.Node] += step.Bytes }

// isUrgent reports whether a shard has too few voters that work, or a split may wait for its moves.
func (o *observation) isUrgent(leader wire.NodeStatus) bool {
	for child, parent := range o.parents {
		if leader.Shard == child || leader.Shard == parent {
			return true
		}
	}
	voters, working := o.shard(leader).Voters, 0
	for _, n := range o.cluster.Nodes {
		if slices.Contains(voters, n.Name) && n.UnreachableFor == 0 && !n.DiskFails {
			working++
		}
	}
	return working < cmp.Or(o.cluster.Factor, placement.DefaultFactor)
}
