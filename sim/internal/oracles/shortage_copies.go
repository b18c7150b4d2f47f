package oracles

import (
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// copyChecker implements the oracle copy-ends. It looks at the disks, so it does not depend on what
// the cluster believes about its replicas.
type copyChecker struct {
	circumstances
	logs *LogChecker
	lags map[cluster.Replica]lag // of the replicas that are behind
}

// lag describes a replica at the moment when it was found to be behind.
type lag struct {
	since timeline.Time
	index uint64 // of its last entry
}

const (
	// behindAfter is the age of the oldest committed entry that a replica may lack without being
	// behind.
	behindAfter = 2 * time.Second
	// copyStartsWithin is the time that a leader may take to begin and to finish a copy, in
	// addition to the time on the link.
	copyStartsWithin = 10 * time.Second
	// entryOverhead is about the size of a Raft message with one entry, without the entry's data.
	entryOverhead = 250
)

// check looks at each replica. It must be called about once a second.
func (c *copyChecker) check() {
	for _, shard := range c.Topology.ShardNumbers() {
		for _, n := range c.Topology.Members(shard) {
			c.checkReplica(cluster.Replica{Shard: shard, Node: n})
		}
	}
}

func (c *copyChecker) checkReplica(r cluster.Replica) {
	now, leader := c.Timeline.Now(), c.Topology.Leaders[r.Shard]
	image, err := r.Image()
	index := max(image.Last, image.SnapshotIndex())
	isBehind := index < c.Tap.CommittedBefore(wire.Shard(r.Shard), now.Add(-behindAfter))
	if err != nil || !isBehind || leader == nil || !c.areConnected(leader, r.Node) || c.hasOrdinaryFault() {
		delete(c.lags, r)
		return
	}
	began, wasBehind := c.lags[r]
	if !wasBehind {
		c.lags[r] = lag{now, index}
		return
	}
	behind := now.Sub(began.since)
	if behind < copyStartsWithin {
		return
	}
	allowed := copyStartsWithin
	if bandwidth := c.lowestBandwidth(); bandwidth > 0 {
		allowed += 2 * transferTime(c.bytesToCopy(r.Node), bandwidth)
	}
	if behind > allowed {
		c.report(began.since, copyEnds, "", "%s has been behind for %s, and has got from entry %d to %d of %d; "+
			"its link needs less than half of that time for the data and all later writes",
			r, behind.Round(time.Second), began.index, index, c.Tap.CommitIndex(wire.Shard(r.Shard)))
	}
}

// bytesToCopy returns how many bytes the links to a node must carry so that all its replicas catch
// up. For each replica, the leader may send the missing entries, or a snapshot and the entries
// after that snapshot.
func (c *copyChecker) bytesToCopy(n *cluster.Node) (sum int64) {
	for _, log := range c.logs.Replay() {
		began, isBehind := c.lags[cluster.Replica{Shard: int(log.Shard), Node: n}]
		if !isBehind {
			continue
		}
		var missing, later int64
		for _, e := range log.Sent {
			if e.Committed >= began.since {
				later += int64(len(e.Data) + entryOverhead)
			} else if e.Index > began.index {
				missing += int64(len(e.Data) + entryOverhead)
			}
		}
		sum += max(missing, dataBytes(log)) + later
	}
	return sum
}
