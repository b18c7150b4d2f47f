package sim

import (
	"encoding/json"
	"fmt"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/store"
)

// applicationProbes are the successes of the applications. If one never occurs, a promise was not
// checked.
func applicationProbes() []Probe {
	probe := func(s workload.Success, line string) Probe { return Probe{ID: string(s), Line: line} }
	return []Probe{
		probe(workload.Transferred, "a transaction moved money between two accounts"),
		probe(workload.Audited, "a transaction read all accounts, and their total was checked"),
		probe(workload.Incremented, "an increment was answered with its sum"),
		probe(workload.Expired, "a key with a time to live was read until it was gone"),
		probe(workload.DeadlinePassed, "a key with a deadline was found absent"),
		probe(workload.Watched, "a watcher got a change after the present state"),
		probe(workload.Serialized, "a transaction took effect and was part of the checked history"),
		probe(workload.Locked, "a program got a lock with a fencing token"),
		probe(workload.Compared, "a transaction compared two keys and chose its operations"),
		probe(workload.PrefixDeleted, "keys were deleted by their prefix and then read"),
		probe(workload.Leased, "a lease began and got its keys"),
		probe(workload.JobTaken, "a worker took a job from a queue"),
		probe(workload.Elected, "a program became the leader in an election"),
		probe(workload.WatchResumed, "a watcher connected again, at any node, and went on after its last event"),
		probe(workload.LockTakenOver, "a program got a lock that its holder had not released"),
		probe(workload.Modeled, "the only writer of a key checked the result of an operation"),
		probe(workload.TransactionModeled, "the only writer of some keys got the reply to a transaction"),
		probe(workload.ChangeModeled, "a watcher got exactly the next version of a key"),
		probe(workload.Raced, "a transaction and another write were sent together for the same key"),
		probe(workload.Repeated, "a write was sent again later under its idempotency key"),
		probe(workload.Listed, "the only writer of a prefix listed it"),
		probe(workload.ReadByHTTP, "a read with tags or a range was checked"),
		probe(workload.BulkChecked, "more than 1,000 keys were stored, listed or removed"),
		probe(workload.HandedOver, "a waiter got a lock, a leadership or a job"),
		probe(workload.CallAllowed, "a node accepted a call within the rights of its token"),
		probe(workload.CallForbidden, "a node refused a call beyond the rights of its token"),
		probe(workload.TokenRevoked, "a token with a running watch was revoked"),
		probe(workload.WatchGap, "a watcher had to begin anew"),
	}
}

// takeApplicationsReport counts the successes of the applications. A client that has not ended in
// good order has no report; that is a failure already.
func (w *Simulation) takeApplicationsReport(replies []json.RawMessage) {
	for _, reply := range replies {
		var report workload.ApplicationsReport
		if err := json.Unmarshal(reply, &report); err != nil {
			w.fail("history", fmt.Sprintf("the applications printed %q: %v", reply, err))
		}
		for success, n := range report.Successes {
			w.reached[string(success)] += n
		}
		w.checkDeadlines(report.DeadlineReads)
		if report.Undecided != "" {
			w.undecided = "the check of the transactions: " + report.Undecided
		}
	}
}

// reachedByTransactions counts the steps of transactions across shards in a shard's log. Clients
// cannot count them, because a reply does not say which shards took part.
func (w *Simulation) reachedByTransactions(steps []commitlog.Step) {
	for i := range steps {
		for _, c := range steps[i].Commands {
			switch {
			case c.Kind == store.CommandFinish && c.Transaction.Decision != store.Abort:
				w.reach("transaction across shards")
			case c.Kind == store.CommandDecide && c.Transaction.Decision == store.Abort:
				w.reach("transaction resolved after a failure")
			}
		}
	}
}
