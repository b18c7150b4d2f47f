package sim

import (
	"fmt"
	"slices"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/wire"
)

// convergenceTime is the time in which a shard must recover after the last fault. It is several
// times as long as an election, the transfer of a snapshot or the longest retransmission.
const convergenceTime = 30 * time.Second

// recover checks what must happen after the last fault. Without new writes, every running replica
// applies all committed entries. Then every replica answers reads of every key, and every key can
// be written.
func (w *Simulation) recover() {
	alive := w.alive()
	w.eventually("convergence", convergenceTime, func() string {
		_, why := w.disagreement(alive)
		return why
	})
	w.checkExpiry()
	w.finalReads(alive)
	w.runFinalAction("final writes", "not every key can be written", alive, "write-all", "2000")
	w.addMissingWrites(alive)
	w.checkTransactionsEnd()
	w.checkChangesEnd()
}

// checkTransactionsEnd checks that nodes end the transactions of others that have failed.
func (w *Simulation) checkTransactionsEnd() {
	w.eventually("transactions end", convergenceTime, w.openTransactions)
}

// openTransactions names a shard in which a transaction has not ended, or returns "".
func (w *Simulation) openTransactions() string {
	for _, log := range w.replayLogs() {
		if keys := log.Final.UnfinishedKeys(); len(keys) > 0 {
			return fmt.Sprintf("shard %d keeps locks or decisions for the keys %q", log.Shard, keys)
		}
	}
	return ""
}

// addMissingWrites runs more clients if the faults left fewer than MinWrites acknowledged writes.
// It does nothing if the schedule limits the number of operations.
func (w *Simulation) addMissingWrites(alive []*Node) {
	missing := MinWrites - w.history.writes()
	if missing <= 0 || w.Workload.Operations > 0 || w.stopped {
		return
	}
	const perWrite = 4 // about one operation in four is an acknowledged write
	c := w.startClient(w.clientHost, w.endpoints(alive), "-clients", fmt.Sprint(w.Workload.Clients), "-first", "3000", "-seed", fmt.Sprint(w.Seed), "-keys", fmt.Sprint(w.Workload.Keys),
		"-value-bytes", fmt.Sprint(w.Workload.ValueBytes), "-rate", "100", "-operations", fmt.Sprint(perWrite*(missing+5)), "-for", convergenceTime.String())
	w.awaitClient(c, convergenceTime+maxOperationTime)
	c.machine.Kill()
}

// finalReads reads every key at every running node. A node that cannot answer forwards the read to
// another one. Nodes that did not answer all reads of their own shards themselves are asked
// again.
func (w *Simulation) finalReads(asked []*Node) {
	const oracle = "final reads"
	for end, first := w.timeline.Now().Add(convergenceTime), 1000; len(asked) > 0 && !w.stopped; first += len(asked) {
		if w.timeline.Now() >= end {
			w.fail(oracle, fmt.Sprintf("%s does not itself answer reads of its own shards within %s", asked[0].Name, convergenceTime))
			return
		}
		before := len(w.history.ops)
		if !w.runFinalAction(oracle, "not every replica serves every key", asked, "read-all", fmt.Sprint(first)) {
			return
		}
		asked = w.notAnsweredBySelf(asked, w.history.ops[before:], first)
	}
}

// notAnsweredBySelf returns the nodes that forwarded a read of a key of their own shards. Client
// first+i asked node i.
func (w *Simulation) notAnsweredBySelf(asked []*Node, reads []lin.Operation, first int) (list []*Node) {
	for i, n := range asked {
		if slices.ContainsFunc(reads, func(o lin.Operation) bool {
			return o.Client == first+i && o.Output.Result != "" && o.Node != n.Name && n.hasReplica(w.shardOf(&o))
		}) {
			list = append(list, n)
		}
	}
	return list
}

// runFinalAction runs a client that reads or writes every key, which must succeed.
func (w *Simulation) runFinalAction(oracle, failure string, alive []*Node, action, first string) (good bool) {
	if w.stopped {
		return false
	}
	c := w.startClient(w.clientHost, w.endpoints(alive), "-action", action, "-first", first, "-keys", fmt.Sprint(w.Workload.Keys), "-for", convergenceTime.String())
	w.advance(w.timeline.Now().Add(convergenceTime+maxOperationTime), func() bool { return c.done })
	if good = c.done && c.code == 0; !good {
		w.fail(oracle, fmt.Sprintf("%s within %s: %s", failure, convergenceTime, c.lastOutput()))
	}
	c.machine.Kill()
	return good
}

// disagreement asks all nodes for their states. It returns "" if the running nodes agree and each
// shard has a leader, otherwise an error text.
func (w *Simulation) disagreement(alive []*Node) (wire.ClusterStatus, string) {
	asked := w.timeline.Now() // leaders go on writing entries while keys have a time to live
	c := w.startClient(w.clientHost, w.endpoints(alive), "-action", "status", "-for", "5s")
	w.advance(w.timeline.Now().Add(6*time.Second), func() bool { return c.done })
	c.machine.Kill()
	status, err := w.readDigests(c)
	if err != nil {
		return status, err.Error()
	}
	living := map[string]bool{}
	for _, n := range alive {
		living[n.Name] = true
	}
	for _, shard := range status.Shards {
		if why := disagreementOf(shard, living, w.monitor.tap.CommittedBefore(shard.Shard, asked)); why != "" {
			return status, why
		}
	}
	if want := len(w.shardNumbers()); len(status.Shards) != want {
		return status, fmt.Sprintf("the status has %d shards, want %d", len(status.Shards), want)
	}
	return status, ""
}

// disagreementOf compares the states that the replicas of a shard report, also with the commit
// index that is known from their messages. Otherwise a leader that does not commit would agree with
// its followers.
func disagreementOf(s wire.ShardStatus, living map[string]bool, commit uint64) string {
	if s.Leader == "" {
		return fmt.Sprintf("shard %d has no leader", s.Shard)
	}
	for _, r := range s.Replicas {
		if living[r.ID] && r.Status != nil {
			commit = max(commit, r.Status.CommitIndex)
		}
	}
	digests := map[uint64]string{}
	for _, r := range s.Replicas {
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
