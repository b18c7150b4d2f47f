package oracles

import (
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/store"
)

// reachedByTransactions counts the steps of transactions across shards in a shard's log. Clients
// cannot count them, because a reply does not say which shards took part.
func (lc *LogChecker) reachedByTransactions(steps []commitlog.Step) {
	for i := range steps {
		for _, c := range steps[i].Commands {
			switch {
			case c.Kind == store.CommandFinish && c.Transaction.Decision != store.Abort:
				lc.Journal.Reach("transaction across shards")
			case c.Kind == store.CommandDecide && c.Transaction.Decision == store.Abort:
				lc.Journal.Reach("transaction resolved after a failure")
			}
		}
	}
}

func (lc *LogChecker) reachedBySplits(log CommittedLog) {
	for _, step := range log.Steps {
		for _, split := range step.SplitSnapshots {
			if split.Divides {
				lc.Journal.Reach("slot divided")
			}
			if split.Divides && len(split.First.UnfinishedKeys()) > 0 {
				lc.Journal.Reach("slot divided during a transaction")
			}
		}
	}
}

// reachedByCommits counts the probes that the committed log of a shard shows.
func (lc *LogChecker) reachedByCommits(commits []lin.Commit, log CommittedLog) {
	// term in which a write was executed, by key and idempotency key
	first := map[string]uint64{}
	for i := range commits {
		c := &commits[i]
		if c.Input.IdempotencyKey == "" {
			continue
		}
		name := c.Key + "\x00" + c.Input.IdempotencyKey
		switch {
		case !c.Replayed:
			first[name] = log.Entry(c.Index).Term
		case log.Entry(c.Index).Term > first[name]:
			lc.Journal.Reach("retry under a key after failover")
			fallthrough
		default:
			lc.Journal.Reach("write repeated under its idempotency key")
		}
	}
}

// reachedByOutcomes counts how many writes with an unknown outcome were executed, and how many were
// not.
func (ch *Checker) reachedByOutcomes(commits []lin.Commit) {
	executed := map[string]bool{} // by value and idempotency key, which clients use only once
	for i := range commits {
		executed[commits[i].Input.Value+"\x00"+commits[i].Input.IdempotencyKey] = true
		executed[commits[i].Input.Value+"\x00"] = true // the history does not have the write ids of the Go client
	}
	for i := range ch.History.Ops {
		o := &ch.History.Ops[i]
		name := o.Input.Value + "\x00" + o.Input.IdempotencyKey
		switch {
		case o.Outcome != lin.Unknown || o.Kind == lin.Get || o.Kind == lin.List || name == "\x00":
		case executed[name]:
			ch.Journal.Reach("write of unknown outcome executed")
		default:
			ch.Journal.Reach("write of unknown outcome not executed")
		}
	}
}

// reachedByJournal counts the states in which a crash has left the journal of a node.
func (m *diskChecker) reachedByJournal(n *cluster.Node) {
	j, err := nodedisk.ReadJournal(n.Disk.Durable()[cluster.JournalPath])
	if err == nil && j.HasWrapped() {
		m.Journal.Reach("crash with a wrapped journal")
	}
	if err == nil && j.Torn {
		m.Journal.Reach("journal frame torn")
	}
}
