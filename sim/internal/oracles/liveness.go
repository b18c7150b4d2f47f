package oracles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
)

// liveness checks what the cluster must achieve after the last fault.
type liveness struct {
	*cluster.Cluster
	nemesis        *faults.Nemesis
	logs           *LogChecker
	administration *administration
	// seenCommits holds the commit index of each shard that the current check saw at its previous
	// poll. Replicas must reach these indexes rather than the newest ones, because while shards
	// keep writing entries for expiry, some follower always lacks the newest entry.
	seenCommits map[wire.Shard]uint64
}

// convergenceTime is the time in which a shard must recover after the last fault. It is several
// times as long as an election, the transfer of a snapshot or the longest retransmission.
const convergenceTime = 30 * time.Second

// check checks what must happen after the last fault. Without new writes, every running replica
// applies all committed entries. Then every replica answers reads of every key, and every key can
// be written.
func (lv *liveness) check() {
	alive := lv.Topology.Alive()
	lv.eventually("convergence", convergenceTime, func() string {
		_, why := lv.disagreement(alive)
		return why
	})
	lv.checkExpiry()
	lv.finalReads("final reads", 1000, alive, lv.itselfIfVoter)
	lv.runFinalAction("final writes", "not every key can be written", alive, "write-all", "2000")
	lv.addMissingWrites(alive)
	lv.checkTransactionsEnd()
	lv.checkChangesEnd()
}

// checkTransactionsEnd checks that every transaction eventually ends, even if the node that
// coordinated it has failed.
func (lv *liveness) checkTransactionsEnd() {
	lv.eventually("transactions end", convergenceTime, lv.openTransactions)
}

// openTransactions names a shard in which a transaction has not ended, or returns "".
func (lv *liveness) openTransactions() string {
	for _, log := range lv.logs.Replay() {
		if keys := log.Final.UnfinishedKeys(); len(keys) > 0 {
			return fmt.Sprintf("shard %d keeps locks or decisions for the keys %q", log.Shard, keys)
		}
	}
	return ""
}

// addMissingWrites runs more clients if the faults left fewer than MinWrites acknowledged writes.
// It does nothing if the schedule limits the number of operations.
func (lv *liveness) addMissingWrites(alive []*cluster.Node) {
	missing := MinWrites - lv.History.Writes()
	if missing <= 0 || lv.Schedule.Workload.Operations > 0 || lv.Journal.Stopped {
		return
	}
	const perWrite = 4 // about one operation in four is an acknowledged write
	c := lv.Clients.Start(lv.Clients.Host, cluster.Endpoints(alive), "-clients",
		fmt.Sprint(lv.Schedule.Workload.Clients), "-first", "3000", "-seed", fmt.Sprint(lv.Schedule.Seed), "-keys",
		fmt.Sprint(lv.Schedule.Workload.Keys),
		"-value-bytes", fmt.Sprint(lv.Schedule.Workload.ValueBytes), "-rate", "100", "-operations",
		fmt.Sprint(perWrite*(missing+5)), "-for", convergenceTime.String())
	lv.AwaitClient(c, convergenceTime+maxOperationTime)
	c.VM.Kill()
}

// finalReads reads every key at each of the nodes in asked. A node that cannot answer a read
// forwards it to another node. If a read was answered by a node that expected does not allow,
// finalReads asks again, until convergenceTime has passed. first is the number to give the first
// client.
func (lv *liveness) finalReads(oracle string, first int, asked []*cluster.Node, expected answerers) {
	for end := lv.Timeline.Now().Add(convergenceTime); len(asked) > 0 && !lv.Journal.Stopped; first += len(asked) {
		if lv.Timeline.Now() >= end {
			lv.Journal.Fail(oracle, fmt.Sprintf("reads at %s are not answered by the nearest replica within %s",
				asked[0].Name, convergenceTime))
			return
		}
		before := len(lv.History.Ops)
		if !lv.runFinalAction(oracle, "not every replica serves every key", asked, "read-all", fmt.Sprint(first)) {
			return
		}
		asked = lv.answeredElsewhere(asked, lv.History.Ops[before:], first, expected)
	}
}

// answerers returns the nodes that may answer a read of a shard that was sent to node n. An empty
// result means that any node may answer.
type answerers func(n *cluster.Node, shard int) []*cluster.Node

func (lv *liveness) itselfIfVoter(n *cluster.Node, shard int) []*cluster.Node {
	if lv.Topology.HasReplica(n, shard) {
		return []*cluster.Node{n}
	}
	return nil
}

// answeredElsewhere returns the nodes in asked that had a read answered by an unexpected node. The
// client with the number first+i sent its reads to asked[i].
func (lv *liveness) answeredElsewhere(
	asked []*cluster.Node, reads []lin.Operation, first int, expected answerers,
) (list []*cluster.Node) {
	for i, n := range asked {
		if slices.ContainsFunc(reads, func(o lin.Operation) bool {
			may := namesOf(expected(n, lv.Topology.ShardOf(&o)))
			return o.Client == first+i && o.Output.Result != "" && len(may) > 0 && !slices.Contains(may, o.Node)
		}) {
			list = append(list, n)
		}
	}
	return list
}

// runFinalAction runs a client that reads or writes every key, which must succeed.
func (lv *liveness) runFinalAction(oracle, failure string, alive []*cluster.Node, action, first string) (good bool) {
	if lv.Journal.Stopped {
		return false
	}
	c := lv.Clients.Start(lv.Clients.Host, cluster.Endpoints(alive), "-action", action, "-first", first, "-keys",
		fmt.Sprint(lv.Schedule.Workload.Keys), "-for", convergenceTime.String())
	lv.Advance(lv.Timeline.Now().Add(convergenceTime+maxOperationTime), func() bool { return c.Done })
	if good = c.Done && c.Code == 0; !good {
		lv.Journal.Fail(oracle, fmt.Sprintf("%s within %s: %s", failure, convergenceTime, c.LastOutput()))
	}
	c.VM.Kill()
	return good
}

// disagreement asks all nodes for their states. It returns "" if the running nodes agree and each
// shard has a leader, otherwise an error text.
func (lv *liveness) disagreement(alive []*cluster.Node) (wire.ClusterStatus, string) {
	// ignore later commits, because leaders keep writing entries while keys have a time to live
	asked := lv.Timeline.Now()
	c := lv.query(alive, "status")
	status, err := lv.logs.readDigests(c)
	if err != nil {
		return status, err.Error()
	}
	living := map[string]bool{}
	for _, n := range alive {
		living[n.Name] = true
	}
	why := ""
	for _, shard := range status.Shards {
		commit := lv.Tap.CommittedBefore(shard.Shard, asked)
		for _, r := range shard.Replicas {
			if living[r.ID] && r.Status != nil {
				commit = max(commit, r.Status.CommitIndex)
			}
		}
		why = cmp.Or(why, disagreementOf(shard, living, cmp.Or(lv.seenCommits[shard.Shard], commit)))
		lv.seenCommits[shard.Shard] = commit
	}
	if why != "" {
		return status, why
	}
	if want := len(lv.Topology.ShardNumbers()); len(status.Shards) != want {
		return status, fmt.Sprintf("the status has %d shards, want %d", len(status.Shards), want)
	}
	return status, ""
}

// disagreementOf checks that the living replicas of a shard report the same digest for the same
// index, and that each has applied the log up to commit. It returns an error text or "". The
// comparison with commit is needed because replicas that are all stuck at the same old index would
// agree with each other.
func disagreementOf(s wire.ShardStatus, living map[string]bool, commit uint64) string {
	if s.Leader == "" {
		return fmt.Sprintf("shard %d has no leader", s.Shard)
	}
	digests := map[uint64]string{}
	for _, r := range slices.Concat(s.Replicas, s.ReadReplicas) {
		switch {
		case !living[r.ID]:
		case r.Status == nil:
			return fmt.Sprintf("%s does not answer: %s", r.ID, r.Error)
		case r.Status.AppliedIndex < commit:
			return fmt.Sprintf("%s has applied %d of %d", r.ID, r.Status.AppliedIndex, commit)
		case digests[r.Status.AppliedIndex] != "" && digests[r.Status.AppliedIndex] != r.Status.Digest:
			return fmt.Sprintf("%s has another digest than its peers at index %d", r.ID, r.Status.AppliedIndex)
		default:
			digests[r.Status.AppliedIndex] = r.Status.Digest
		}
	}
	return ""
}

// expiresSoon is the longest time to live that the check "expiry is due" waits for, in ms.
const expiresSoon = 1500

// checkExpiry implements the oracle "expiry is due". It must run before the final writes, because
// any log entry removes expired keys and would hide a leader that fails to do so on its own. Few
// workloads leave a key that is about to expire, so every second seed writes such a key and checks
// again.
func (lv *liveness) checkExpiry() {
	if lv.awaitExpiry(); lv.Schedule.Seed%2 == 0 {
		lv.eventually("final writes", convergenceTime, func() string { return lv.call("put-expiring", new(any)) })
		lv.awaitExpiry()
	}
}

func (lv *liveness) awaitExpiry() {
	limits := map[int]uint64{} // by shard, in the time of its state machine
	lv.eventually("expiry is due", convergenceTime, func() string {
		why := ""
		for _, log := range lv.logs.Replay() {
			shard, state := int(log.Shard), log.Final
			if limits[shard] == 0 {
				limits[shard] = state.Elapsed + expiresSoon
			}
			for _, key := range slices.Sorted(maps.Keys(state.Rows)) {
				if at := state.Rows[key].Expires; at > 0 && at <= limits[shard] {
					why = fmt.Sprintf("key %q of shard %d expires at %d ms, and the log ends at %d ms",
						key, shard, at, state.Elapsed)
				}
			}
		}
		return why
	})
}

// checkCompaction implements the oracle "log compaction" by inspecting the disks. It applies only
// to runs whose replicas check at least once a second whether a snapshot is due.
func (lv *liveness) checkCompaction() {
	interval, err1 := time.ParseDuration(lv.Schedule.Flag("snapshot-interval"))
	threshold, err2 := strconv.ParseUint(lv.Schedule.Flag("snapshot-threshold"), 10, 64)
	trailing, err3 := strconv.ParseUint(lv.Schedule.Flag("trailing-logs"), 10, 64)
	if err1 != nil || err2 != nil || err3 != nil || interval > time.Second {
		return
	}
	lv.eventually("log compaction", convergenceTime, func() string {
		for _, r := range lv.Topology.AllReplicas() {
			image, err := r.Image()
			if err != nil || r.Node.IsDamaged() {
				continue
			}
			// After a crash or a disk error, old entries stay until the next snapshot.
			undisturbed := r.Node.StartCount == 1 && r.Node.DisturbedUntil == 0 && r.Node.Disk.Refused == 0
			// Count entries instead of subtracting indexes, because a log has a gap where the
			// replica has received a snapshot.
			at, tooMany := image.SnapshotIndex(), trailing+1
			if image.Last > at+threshold ||
				(undisturbed && tooMany < uint64(len(image.Entries)) && image.Entries[tooMany].Index <= at) {
				return fmt.Sprintf("%s has the entries %d to %d, and a snapshot of entry %d",
					r, image.First, image.Last, at)
			}
		}
		return ""
	})
}
