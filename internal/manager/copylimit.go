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
	// maxIncomingBytes limits the total size of the shards that are copied to one node at the same
	// time, because loading several large shards at once delays the writes of the node's other
	// replicas. A single shard may exceed the limit.
	maxIncomingBytes = 64 << 20
	// maxCopyWait is the longest time for which one copy holds up other copies. The limit is needed
	// because a copy might never finish.
	maxCopyWait = 5 * time.Minute
)

// copyLimit decides which copies of replicas may begin. The zero value is ready to use.
type copyLimit struct {
	began    map[string]time.Time // by Raft id: when the learner was first seen catching up
	incoming map[string]int64     // by node: the size of the shards that are being copied to it
}

// update recomputes the copies in progress at the start of a pass. Learners that have caught up do
// not count. Their promotion may have to wait for another step of their shard, so counting them
// could make two shards wait for each other.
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

// mustWait reports whether a step has to be postponed because it would start a copy to a node that
// is already receiving too much or has no space for it yet. The voters of urgent shards never wait.
func (l *copyLimit) mustWait(o *observation, step placement.Step) bool {
	leader, incoming := o.leaders[step.Shard], l.incoming[step.Node]
	beginsCopy := (step.Kind == placement.AddReplica || step.Kind == placement.AddReadReplica) &&
		memberOn(leader, step.Node) == ""
	isEarly := step.Waits || (incoming > 0 && incoming+step.Bytes > maxIncomingBytes)
	return beginsCopy && isEarly && (step.Kind == placement.AddReadReplica || !o.isUrgent(leader))
}

// count adds the bytes of a step that succeeded in this pass to the node's incoming total.
func (l *copyLimit) count(step placement.Step) { l.incoming[step.Node] += step.Bytes }

// isUrgent reports whether a shard has fewer working voters than the replication factor, or takes
// part in a split, which might be waiting for the shard's moves.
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
