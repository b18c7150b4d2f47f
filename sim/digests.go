package sim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// digestsEvery is how often the nodes report the hashes of their states during a long run. A state
// can be wrong for a while until a snapshot repairs it, and clients may not notice it. Each report
// needs a new client machine, which takes time.
const digestsEvery = 10 * time.Second

// watchDigests asks the nodes for their applied index and the hash of their state until the faults
// end. In a short run it asks after each third.
func (w *Simulation) watchDigests() {
	w.nemesis.repeat(func() time.Duration { return min(digestsEvery, time.Duration(w.Duration)/3) }, func() {
		if w.nemesis.over {
			return
		}
		c := w.startClient(w.clientHost, w.endpoints(w.founders()), "-action", "status", "-for", "5s")
		c.onExit = func() { w.readDigests(c) }
		w.timeline.After(5*time.Second, c.machine.Kill)
	})
}

// readDigests saves what the nodes have reported. A node may forward the report of another one
// late, but the hash for an index must never differ.
func (w *Simulation) readDigests(c *client) (wire.ClusterStatus, error) {
	var status wire.ClusterStatus
	if len(c.replies) == 0 {
		return status, fmt.Errorf("no node reports the status of the cluster: %s", c.lastOutput())
	}
	if err := json.Unmarshal(c.replies[0], &status); err != nil {
		return status, err
	}
	for _, shard := range status.Shards {
		for _, r := range shard.Replicas {
			if n := w.node(r.ID); r.Status != nil && n != nil && !n.beyondRaft {
				w.reportedDigests = append(w.reportedDigests, reportedDigest{r.ID, int(shard.Shard), r.Status.AppliedIndex, r.Status.Digest, w.timeline.Now()})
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
func (w *Simulation) checkDigests(log committedLog) {
	reports := slices.DeleteFunc(slices.Clone(w.reportedDigests), func(r reportedDigest) bool { return r.shard != int(log.Shard) })
	slices.SortStableFunc(reports, func(a, b reportedDigest) int { return cmp.Compare(a.index, b.index) })
	for _, r := range slices.CompactFunc(reports, func(a, b reportedDigest) bool { return a.index == b.index && a.digest == b.digest }) {
		if want := log.DigestAt(r.index); want != "" && want != r.digest {
			w.failSince(r.at, "digest", fmt.Sprintf("%s at index %d of shard %d has digest %s, the model has %s", r.source, r.index, r.shard, r.digest, want))
		}
	}
}

// seenSnapshot was sent completely, or was on a disk after a crash.
type seenSnapshot struct {
	source string
	shard  uint32
	index  uint64
	state  *store.View
	at     timeline.Time // when it was seen; 0: unknown
}

// checkSnapshots compares the whole content of a shard's snapshots with the model.
func (w *Simulation) checkSnapshots(log committedLog) {
	all := slices.DeleteFunc(slices.Clone(w.monitor.diskSnapshots), func(s seenSnapshot) bool { return s.shard != log.Shard })
	for _, s := range w.monitor.tap.Snapshots(log.Shard) {
		all = append(all, seenSnapshot{"a snapshot that was sent", log.Shard, s.Index, s.State, 0})
	}
	slices.SortStableFunc(all, func(a, b seenSnapshot) int { return cmp.Compare(a.index, b.index) })
	for _, s := range all {
		if err := commitlog.CompareState(s.state, log.StateAt(s.index)); err != nil {
			w.failSince(s.at, "snapshot content", fmt.Sprintf("shard %d, entry %d: %s: %v", s.shard, s.index, s.source, err))
		}
	}
}

// addDiskSnapshots saves the snapshots on a disk, each only once.
func (m *monitor) addDiskSnapshots(r replica, image *nodedisk.Image) {
	for _, s := range image.Snapshots {
		name := fmt.Sprintf("the snapshot %s of %s", s.ID, r)
		if !s.Good || slices.ContainsFunc(m.diskSnapshots, func(k seenSnapshot) bool { return k.source == name }) {
			continue
		}
		machine := store.New()
		if err := machine.Restore(bytes.NewReader(s.State)); err != nil {
			m.simulation.fail("disk-snapshot", fmt.Sprintf("%s has the checksum of its description and can't be restored: %v", name, err))
			continue
		}
		m.diskSnapshots = append(m.diskSnapshots, seenSnapshot{name, uint32(r.shard), s.Index, machine.View(), m.simulation.timeline.Now()})
	}
}
