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

// digestsEvery is how often the nodes report the hashes of their states during a long run. A state
// can be wrong for a while until a snapshot repairs it, and clients may not notice it. Each report
// needs a new client VM, which takes time.
const digestsEvery = 10 * time.Second

// watchDigests asks the nodes for their applied index and the hash of their state until the faults
// end. In a short run it asks after each third.
func (lc *LogChecker) watchDigests() {
	lc.Timeline.Repeat(func() time.Duration { return min(digestsEvery, time.Duration(lc.Schedule.Duration)/3) }, func() {
		if lc.Events.Over {
			return
		}
		c := lc.Clients.Start(lc.Clients.Host, cluster.Endpoints(lc.Topology.Founders()), "-action", "status", "-for", "5s")
		c.OnExit = func() { lc.readDigests(c) }
		lc.Timeline.After(5*time.Second, c.VM.Kill)
	})
}

// readDigests saves what the nodes have reported. A node may forward the report of another one
// late, but the hash for an index must never differ.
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
				lc.reportedDigests = append(lc.reportedDigests, reportedDigest{r.ID, int(shard.Shard), r.Status.AppliedIndex, r.Status.Digest, lc.Timeline.Now()})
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
	reports := slices.DeleteFunc(slices.Clone(lc.reportedDigests), func(r reportedDigest) bool { return r.shard != int(log.Shard) })
	slices.SortStableFunc(reports, func(a, b reportedDigest) int { return cmp.Compare(a.index, b.index) })
	for _, r := range slices.CompactFunc(reports, func(a, b reportedDigest) bool { return a.index == b.index && a.digest == b.digest }) {
		if want := log.DigestAt(r.index); want != "" && want != r.digest {
			lc.Journal.FailSince(r.at, "digest", fmt.Sprintf("%s at index %d of shard %d has digest %s, the model has %s", r.source, r.index, r.shard, r.digest, want))
		}
	}
}

// seenSnapshot was sent completely, or was on a disk after a crash.
type seenSnapshot struct {
	source string
	shard  wire.Shard
	index  uint64
	state  *store.View
	at     timeline.Time // when it was seen; 0: unknown
}

// checkSnapshots compares the whole content of a shard's snapshots with the model.
func (lc *LogChecker) checkSnapshots(log CommittedLog) {
	all := slices.DeleteFunc(slices.Clone(lc.disks.diskSnapshots), func(s seenSnapshot) bool { return s.shard != log.Shard })
	for _, s := range lc.Tap.Snapshots(log.Shard) {
		all = append(all, seenSnapshot{"a snapshot that was sent", log.Shard, s.Index, s.State, 0})
	}
	slices.SortStableFunc(all, func(a, b seenSnapshot) int { return cmp.Compare(a.index, b.index) })
	for _, s := range all {
		if err := commitlog.CompareState(s.state, log.StateAt(s.index)); err != nil {
			lc.Journal.FailSince(s.at, "snapshot content", fmt.Sprintf("shard %d, entry %d: %s: %v", s.shard, s.index, s.source, err))
		}
	}
}
