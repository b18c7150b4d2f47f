package sim

import "github.com/kvorum/kvorum/sim/internal/tap"

// Probe is a rare situation that a campaign must have reached. If it did not, its seeds did not
// test enough.
type Probe struct {
	ID, Line string
	Rare     bool // it needs a fault that few seeds have
}

// Probes that campaigns are judged by.
const (
	ProbeLeader  = "another leader"
	ProbeInstall = "InstallSnapshot sent"
	ProbeLoss    = "unsynced data lost"
)

// Probes lists all situations with their descriptions, which kvsim probes prints.
func Probes() []Probe {
	list := []Probe{
		{ID: ProbeLeader, Line: "a shard got another leader"},
		{ID: ProbeLoss, Line: "a node lost its power and data that was not synced"},
		{ID: "write torn", Line: "a power loss left a write half done"},
		{ID: "splits and moves have ended", Line: "the check unfinished-changes ran, and nothing was left to do"},
		{ID: "lost node replaced", Line: "a node died for good, and at the end all shards had their replicas on other nodes", Rare: true},
		{ID: "a node stays broken for good", Line: "a node was cut off, stopped or had a full disk after the last fault, so the others had to recover without it"},
		{ID: "recovered from a majority", Line: "kvorum recover said that a shard has all acknowledged writes"},
		{ID: "recovered from a minority", Line: "kvorum recover said that a shard may lack acknowledged writes"},
		{ID: "recovered with an open transaction", Line: "kvorum recover found keys that a transaction held", Rare: true},
		{ID: "crash in recovery", Line: "a node lost its power while it was starting after a crash"},
		{ID: "damage refused", Line: "a node found that its disk was damaged and refused to serve", Rare: true},
		{ID: "foreign disk refused", Line: "a node found that it had another node's disk and refused to serve", Rare: true},
		{ID: "exit after a disk error", Line: "a node stopped because its disk failed"},
		{ID: "log compacted past a follower", Line: "the leader deleted log entries that a follower still needed, so the follower needs a snapshot"},
		{ID: "stopped in good order", Line: "a node got SIGTERM and stopped in time"},
		{ID: "read at a deposed leader", Line: "a node answered a read as leader although another node already led"},
		{ID: "linearizable read at a follower", Line: "a follower asked the leader for the commit index and then answered the read"},
		{ID: "bounded read answered", Line: "a replica answered a read that may be stale up to a given limit"},
		{ID: "write repeated under its idempotency key", Line: "a client sent a write twice; it was executed once and answered twice"},
		{ID: "retry under a key after failover", Line: "the same, with a new leader between the two requests"},
		{ID: "write of unknown outcome executed", Line: "the client did not learn the result, and the write was executed"},
		{ID: "write of unknown outcome not executed", Line: "the client did not learn the result, and the write was not executed"},
		{ID: "several operations sent in one request", Line: "a client sent a batch"},
		{ID: "write refused for certain", Line: "the client learnt that the write was not executed, and that is true"},
		{ID: "write whose condition failed", Line: "the key had another revision, existed already or did not exist"},
		{ID: "transaction across shards", Line: "a shard executed its part of a transaction that had keys in several shards"},
		{ID: "transaction resolved after a failure", Line: "a transaction left locks or lost a reply, so a node had to ask for its decision or abort it"},
	}
	list = append(list, applicationProbes()...)
	list = append(list, stepProbes()...)
	for _, p := range tap.Probes() {
		list = append(list, Probe{ID: p.Name, Line: p.Text})
	}
	return list
}
