package sim

import (
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// Probe is a rare situation that a campaign should reach. A large campaign lists the probes that it
// has not reached.
type Probe struct {
	ID, Line string
}

// Probes lists all situations with their descriptions, which kvsim probes prints.
func Probes() []Probe {
	list := []Probe{
		{ID: cluster.ProbeLeader, Line: "a shard got another leader"},
		{ID: cluster.ProbeLoss, Line: "a node lost its power and data that was not synced"},
		{ID: "write torn", Line: "a power loss left a write half done"},
		{ID: "crash with a wrapped journal", Line: "a node crashed after its journal had used space again"},
		{ID: "journal frame torn", Line: "a crash left a frame with a valid header and incomplete records"},
		{
			ID:   "journal damaged",
			Line: "a fault hit a needed part of the journal, so the node had to refuse it",
		},
		{ID: "splits and moves have ended", Line: "the check unfinished-changes ran, and nothing was left to do"},
		{ID: "automatic split", Line: "the cluster split a shard by itself"},
		{ID: "slot divided", Line: "a split handed over only some of the keys with one last byte"},
		{
			ID:   "slot divided during a transaction",
			Line: "the same, and the new shard got locks or decisions",
		},
		{
			ID:   "lost node replaced",
			Line: "a node died for good, and at the end all shards had their replicas on other nodes",
		},
		{
			ID: "a node stays broken for good",
			Line: "a node was cut off, stopped or had a full disk after the last fault, so the others had to " +
				"recover without it",
		},
		{ID: "recovered from a majority", Line: "kvorum recover said that a shard has all acknowledged writes"},
		{ID: "recovered from a minority", Line: "kvorum recover said that a shard may lack acknowledged writes"},
		{
			ID:   "recovered with an open transaction",
			Line: "kvorum recover found keys that a transaction held",
		},
		{ID: "crash in recovery", Line: "a node lost its power while it was starting after a crash"},
		{ID: "damage refused", Line: "a node found that its disk was damaged and refused to serve"},
		{
			ID:   "foreign disk refused",
			Line: "a node found that it had another node's disk and refused to serve",
		},
		{ID: "exit after a disk error", Line: "a node stopped because its disk failed"},
		{
			ID:   "log compacted past a follower",
			Line: "the leader deleted log entries that a follower still needed, so the follower needs a snapshot",
		},
		{ID: "stopped in good order", Line: "a node got SIGTERM and stopped in time"},
		{ID: "stop cut short", Line: "a node exited because --shutdown-grace was over before it had stopped"},
		{ID: "read at a deposed leader", Line: "a node answered a read as leader although another node already led"},
		{
			ID:   "linearizable read at a follower",
			Line: "a follower asked the leader for the commit index and then answered the read",
		},
		{ID: "bounded read answered", Line: "a replica answered a read that may be stale up to a given limit"},
		{
			ID:   "write repeated under its idempotency key",
			Line: "a client sent a write twice; it was executed once and answered twice",
		},
		{ID: "retry under a key after failover", Line: "the same, with a new leader between the two requests"},
		{
			ID:   "write of unknown outcome executed",
			Line: "the client did not learn the result, and the write was executed",
		},
		{
			ID:   "write of unknown outcome not executed",
			Line: "the client did not learn the result, and the write was not executed",
		},
		{ID: "several operations sent in one request", Line: "a client sent a batch"},
		{ID: "write refused for certain", Line: "the client learnt that the write was not executed, and that is true"},
		{ID: "write whose condition failed", Line: "the key had another revision, existed already or did not exist"},
		{
			ID:   "transaction across shards",
			Line: "a shard executed its part of a transaction that had keys in several shards",
		},
		{
			ID:   "transaction resolved after a failure",
			Line: "a transaction left locks or lost a reply, so a node had to ask for its decision or abort it",
		},
	}
	list = append(list, applicationProbes()...)
	list = append(list, stepProbes()...)
	for _, p := range tap.Probes() {
		list = append(list, Probe{ID: p.Name, Line: p.Text})
	}
	return list
}

// applicationProbes lists a probe for each kind of success of the features' clients. If a success
// never occurs, the corresponding promise was not checked.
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
		probe(workload.CallAllowed, "a node accepted a call within the permissions of its token"),
		probe(workload.CallForbidden, "a node refused a call beyond the permissions of its token"),
		probe(workload.TokenRevoked, "a token with a running watch was revoked"),
		probe(workload.WatchGap, "a watcher had to begin anew"),
	}
}

func stepProbes() (list []Probe) {
	for _, s := range steps.All() {
		list = append(list, Probe{
			ID:   faults.FaultAt(s.Name),
			Line: "a fault began at this step of the protocol, or hit its message",
		})
	}
	return list
}
