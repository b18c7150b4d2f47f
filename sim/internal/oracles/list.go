package oracles

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// Oracle is a check that reports when a promise of kvorum is broken.
type Oracle struct{ ID, Line string }

// All lists all checks with their descriptions, which kvsim oracles prints.
func All() []Oracle {
	list := []Oracle{
		{
			"exit",
			"no process ends unless a fault is the reason or it was asked to stop, none panics, " +
				"not even in the handler of a request, and none is in a busy loop",
		},
		{"graceful stop", "a node that gets SIGTERM stops in time, with exit code 0 unless --shutdown-grace is short"},
		{
			"operations end",
			"every operation of a client ends within 12 s, which is a little more than the longest timeout",
		},
		{
			"transactions end",
			"after the last fault, no shard keeps a key that a transaction holds, or a decision whose keys " +
				"are not finished",
		},
		{"history", "the clients record their history in the correct format"},
		{
			"convergence",
			"within 30 s after the last fault, without new writes, every running replica has applied all committed " +
				"entries, and replicas with the same applied index have the same state",
		},
		{
			"unfinished-changes",
			"within 90 s after the last fault, every split and every move of a replica has ended, each shard has as " +
				"many replicas as it should, none of them on a node that was lost, spread over the zones, " +
				"one read replica in each zone with non-voting nodes, and its leader in the zone of leaders. " +
				"No node has a directory of a replica that was removed. All nodes are repaired first, " +
				"and must agree again. Only one seed in ten also waits until the leaders are balanced",
		},
		{
			"administration",
			"a split, drain, removal of a node, change of settings, transfer of leadership or snapshot that was " +
				"acknowledged is done. A split, drain, removal or change that was refused is not done",
		},
		{
			"capacity",
			"within 90 s after the last fault, the numbers of replicas follow the quotas of the nodes, " +
				"and no node is more than 80 % full while another has room for one of its shards",
		},
		{
			"automatic split",
			"the cluster splits a shard by itself only if it is large or has been busy for long, up to three shards " +
				"for each node, and not while a voter is down. Size and voters are judged only in runs without " +
				"faults that delay messages. Within 90 s after the last fault, no large shard is left of which " +
				"another node could take a half",
		},
		{
			"expiry is due",
			"after the last fault, without new writes, leaders remove the keys whose time to live ends within 1.5 s. " +
				"Every second seed writes such a key",
		},
		{
			"log compaction",
			"after the last fault, each replica takes the snapshot that --snapshot-threshold asks for, " +
				"and keeps at most --trailing-logs entries before it. Checked only if the schedule sets both flags, " +
				"and --snapshot-interval to at most 1 s. Damaged disks are left out, and so are the old entries of " +
				"nodes that were restarted or disturbed",
		},
		{"final reads", "within 30 s after the last fault, every running replica can read every key"},
		{
			"nearest reads",
			"when all replicas are in place, a node answers reads with its own voter or read replica, " +
				"or else with one in its zone",
		},
		{"final writes", "within 30 s after the last fault, every key can be written"},
		{"step down", "a leader that cannot exchange messages with a majority steps down within 4 s"},
		{"slow leader", "a leader behind a very slow link is replaced within 5 s, if there was no other fault"},
		{
			"linearizability",
			"the results of all operations can be explained by some order in which they ran one after the other, " +
				"and this order respects real time",
		},
		{"porcupine", "the same check as linearizability, with the library porcupine"},
		{
			"replay",
			"the same check with the order in the committed log: no acknowledged write is missing, " +
				"no write is executed twice, and the order respects real time",
		},
		{"methods agree", "the two methods of checking linearizability have the same result"},
		{
			"commit log",
			"each committed entry can be decoded, and each shard is one of the first or was made by a split",
		},
		{
			"model",
			"the store executes each committed log as the reference model does: the same results, the same changes " +
				"for watchers and the same state, also after a snapshot and in the new shard of a split",
		},
		{
			"one decision",
			"a transaction across shards is executed only by its first decision, with all keys prepared and as its " +
				"comparisons say, and each shard writes what this decision says, once and before it is removed",
		},
		{
			"slot-one-owner",
			"each split that a shard executes is one that shard 0 has planned, and the slot table names a new owner " +
				"only if the split was executed",
		},
		{"slot-owned", "each reply to a client is about a key that the shard owned at that log index"},
		{
			"elapsed time",
			"the clock in a shard's replicated state, and the timer of its leader, count no more time than has " +
				"passed by the fastest clock of a node",
		},
		{"digest", "the digest that a replica reports is that of the reference model after the same log entries"},
		{
			"snapshot content",
			"each snapshot that was sent, or was on a disk after a crash, has the state of the reference " +
				"model at its index",
		},
		{
			"recovery",
			"kvorum recover, run on copies of some disks from two moments of the run, changes none of them and " +
				"refuses no intact replica. Each bucket of each slot has all committed entries, or is reported as " +
				"stale or missing. Each key has its committed value, or is reported as uncertain",
		},
		{"stale reads", "a stale or bounded read returns the value at the log index that the replica reports for it"},
		{
			"bounded reads",
			"a bounded read returns no value that was overwritten earlier than its limit of staleness allows",
		},
		{
			"applied index",
			"the applied index that a replica reports to readers never goes down while the process runs (I3)",
		},
		{
			"read index",
			"a replica answers a linearizable read only after it has applied every entry that a leader had reported " +
				"as committed before the read began. For a bounded read, the same holds for the time that " +
				"its limit allows",
		},
		{"one cluster", "once a shard has had a leader, no node creates another cluster"},
		{"damaged record", "a node whose node.json has a wrong bit does not start to serve"},
		{"damaged journal", "a node whose journal is damaged or gone starts no replica, and does not change the file"},
		{
			"disk-readable",
			"after a crash, node.json, the journal, and raft.db and identity.json of each replica can be read",
		},
	}
	list = append(list, shortageOracles()...)
	promises := workload.Promises()
	for _, p := range slices.Sorted(maps.Keys(promises)) {
		list = append(list, Oracle{string(p), promises[p]})
	}
	for _, o := range tap.Oracles() {
		list = append(list, Oracle{o.Name, o.Text})
	}
	for _, o := range nodedisk.Oracles() {
		list = append(list, Oracle{o[0], o[1]})
	}
	return list
}

// LeftOut lists checks that other simulators have and this one does not, each with the
// reason.
func LeftOut() []Oracle {
	return []Oracle{
		{
			"goroutines that wait forever or are never ended",
			"a deadlock that matters makes operations end, convergence or graceful stop fail. " +
				"Ordinary tests and a metric check the number of goroutines",
		},
		{
			"a node can start with whatever a crash leaves on its disk",
			"exit, convergence and the disk checks test it after each of the thousands of power losses in a campaign",
		},
		{"an operation that reported a failure had no effect", "linearizability checks it"},
		{
			"log compaction deletes only what a snapshot contains",
			"disk-hole checks that no entry is missing between the newest snapshot and the log",
		},
		{"only one node has a lease", "kvorum has no read leases: a majority confirms each linearizable read"},
		{
			"a new leader is elected within a few election timeouts",
			"convergence allows 30 s; jepsen-lite measures the time",
		},
		{
			"a single fault interrupts the service only for a short time",
			"a run has many faults at the same time; jepsen-lite measures it for single faults",
		},
		{
			"writes succeed whenever a majority is available",
			"each run must have acknowledged writes and converge at the end. In between, modest-progress checks it " +
				"during shortages; during other faults, the simulator cannot tell why a write has failed",
		},
		{
			"measuring how close the system is to a standstill",
			"convergence, final reads and final writes have fixed time limits instead",
		},
		{
			"every damaged bit is detected",
			"a damaged bit in an unused part of a file does no harm. If a node continues, its data must be correct " +
				"(digest, linearizability)",
		},
	}
}
