package oracles

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
)

// digestsEvery is how often the nodes are asked for the hashes of their states during a long run.
// Asking only at the end is not enough, because a snapshot can repair a wrong state before any
// client notices it. Asking more often is expensive, because each request needs a new client VM.
const digestsEvery = 10 * time.Second

// watchDigests periodically asks the nodes for their applied indexes and the hashes of their
// states, until the faults end. In a short run it asks after each third of the run.
func (lc *LogChecker) watchDigests() {
	lc.Timeline.Repeat(func() time.Duration {
		return min(digestsEvery, time.Duration(lc.Schedule.Duration)/3)
	}, func() {
		if lc.Events.Over {
			return
		}
		c := lc.Clients.Start(lc.Clients.Host, cluster.Endpoints(lc.Topology.Founders()), "-action", "status",
			"-for", "5s")
		c.OnExit = func() { lc.readDigests(c) }
		lc.Timeline.After(5*time.Second, c.VM.Kill)
	})
}

// readDigests records the digests in the cluster status that client c has received, and returns
// that status. A digest may be old, because nodes forward each other's reports, but the digest for
// a given index must never differ.
func (lc *LogChecker) readDigests(c *cluster.Client) (wire.ClusterStatus, error) {
	var status wire.ClusterStatus
	if len(c.Replies) == 0 {
		return status, fmt.Errorf("no node reports the status of the cluster: %s", c.LastOutput())
	}
	if err := json.Unmarshal(c.Replies[0], &status); err != nil {
		return status, err
	}
	for _, shard := range status.Shards {
		for _, r := range slices.Concat(shard.Replicas, shard.ReadReplicas) {
			if n := lc.Topology.Node(r.ID); r.Status != nil && n != nil && !n.BeyondRaft {
				lc.reportedDigests = append(lc.reportedDigests, reportedDigest{
					r.ID, int(shard.Shard), r.Status.AppliedIndex, r.Status.Digest, lc.Timeline.Now(),
				})
			}
		}
	}
	return status, nil
}

// reportedDigest is the hash of a state that a node reported.
type reportedDigest struct {
	source string
	shard  int
	index  uint64
	digest string
	at     timeline.Time // when it was reported
}

// checkDigests compares what the replicas of a shard have reported with the model.
func (lc *LogChecker) checkDigests(log CommittedLog) {
	reports := slices.DeleteFunc(slices.Clone(lc.reportedDigests), func(r reportedDigest) bool {
		return r.shard != int(log.Shard)
	})
	slices.SortStableFunc(reports, func(a, b reportedDigest) int { return cmp.Compare(a.index, b.index) })
	for _, r := range slices.CompactFunc(reports, func(a, b reportedDigest) bool {
		return a.index == b.index && a.digest == b.digest
	}) {
		if want := log.DigestAt(r.index); want != "" && want != r.digest {
			lc.Journal.FailSince(r.at, "digest", fmt.Sprintf(
				"%s at index %d of shard %d has digest %s, the model has %s",
				r.source, r.index, r.shard, r.digest, want))
		}
	}
}

// seenSnapshot is a snapshot that was sent completely, or that was found on a disk after a crash.
type seenSnapshot struct {
	source string
	shard  wire.Shard
	index  uint64
	state  *store.View
	at     timeline.Time // when it was seen; 0: unknown
}

// checkSnapshots compares the whole content of a shard's snapshots with the model.
func (lc *LogChecker) checkSnapshots(log CommittedLog) {
	all := slices.DeleteFunc(slices.Clone(lc.disks.diskSnapshots), func(s seenSnapshot) bool {
		return s.shard != log.Shard
	})
	for _, s := range lc.Tap.Snapshots(log.Shard) {
		all = append(all, seenSnapshot{"a snapshot that was sent", log.Shard, s.Index, s.State, 0})
	}
	slices.SortStableFunc(all, func(a, b seenSnapshot) int { return cmp.Compare(a.index, b.index) })
	for _, s := range all {
		if err := commitlog.CompareState(s.state, log.StateAt(s.index)); err != nil {
			lc.Journal.FailSince(s.at, "snapshot content",
				fmt.Sprintf("shard %d, entry %d: %s: %v", s.shard, s.index, s.source, err))
		}
	}
}
