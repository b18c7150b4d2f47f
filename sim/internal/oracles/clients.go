package oracles

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

// maxOperationTime is the maximum duration of an operation: a little more than the longest timeout
// of a client.
const maxOperationTime = 12 * time.Second

// EndHistoryClients waits for the last operations of the clients that record the history, and
// checks that no operation took longer than maxOperationTime. Call it when the faults have ended.
func (ch *Checker) EndHistoryClients(clients *cluster.Client) {
	ch.AwaitClient(clients, maxOperationTime)
	for i := range ch.History.Ops {
		if o := &ch.History.Ops[i]; o.Return != lin.NoReturn && o.Return-o.Call > int64(maxOperationTime) {
			ch.Journal.Fail("operations end", fmt.Sprintf("it took %s: %s", time.Duration(o.Return-o.Call), o))
		}
	}
	clients.VM.HashMemory(ch.Journal.MemoryHash) // the memory of a VM that has exited was already hashed at its exit
	clients.VM.Kill()
}

// CatchUpTime is the time allowed for the cluster to recover and for clients to give up connections
// that no longer respond.
const CatchUpTime = convergenceTime + 15*time.Second

// EndApplications waits for a, the VM that runs the clients of the features, and reads its report.
// The clients get CatchUpTime for each of three phases: achieving the successes that the faults
// prevented, finishing their last writes, and receiving the last events of their watches.
func (ch *Checker) EndApplications(a *cluster.Client) {
	if a == nil {
		return
	}
	ch.AwaitClient(a, 3*(CatchUpTime+maxOperationTime))
	ch.takeApplicationsReport(a.Replies)
	a.VM.Kill()
}

// A run is vacuous unless its history has at least MinWrites acknowledged writes, of which at least
// MinWritesWithFaults were acknowledged before the faults ended.
const (
	MinWrites           = 50
	MinWritesWithFaults = 5
)

// takeApplicationsReport counts the successes that the features' clients report. A client VM that
// did not exit cleanly has no report, but that has already been recorded as a failure.
func (ch *Checker) takeApplicationsReport(replies []json.RawMessage) {
	for _, reply := range replies {
		var report workload.ApplicationsReport
		if err := json.Unmarshal(reply, &report); err != nil {
			ch.Journal.Fail("history", fmt.Sprintf("the applications printed %q: %v", reply, err))
		}
		for success, n := range report.Successes {
			ch.Journal.Reached[string(success)] += n
		}
		ch.checkDeadlines(report.DeadlineReads)
		if report.Undecided != "" {
			ch.Undecided = "the check of the transactions: " + report.Undecided
		}
	}
}

// checkDeadlines is the oracle "deadline".
func (ch *Checker) checkDeadlines(reads []workload.DeadlineRead) {
	for _, r := range reads {
		if err := r.Check(ch.Topology.WallClockErrors); err != nil {
			ch.Journal.FailSince(vm.TimeOf(r.Return), string(workload.DeadlineKept), err.Error())
			return
		}
	}
}
