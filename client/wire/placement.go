package wire

import "time"

// PlacementPlan is the reply of GET /v1/cluster/plan: where replicas are, and how they and leaders
// will move.
type PlacementPlan struct {
	Nodes  []PlacementNode  `json:"nodes"`
	Shards []PlacementShard `json:"shards"` // all shards; a shard without a leader has no size or load
	Steps  []PlacementStep  `json:"steps"`
	// Blocked holds human-readable messages about what the cluster cannot fix on its own, and what
	// would help.
	Blocked []string      `json:"blocked,omitempty"`
	Bytes   int64         `json:"bytes"`            // the amount of data that the steps will copy between nodes
	Copies  []ReplicaCopy `json:"copies,omitempty"` // the replicas that are being copied now
	// AutomaticSplits lists the automatic splits of the last few minutes that the current leader of
	// shard 0 knows about.
	AutomaticSplits []AutomaticSplit `json:"automatic_splits,omitempty"`
}

// ReplicaCopy is a new replica that does not vote yet. It gets a snapshot, unless the leader still
// has the whole log, and then the log entries that it lacks.
type ReplicaCopy struct {
	Shard Shard  `json:"shard"`
	Node  string `json:"node"`
	// Both are 0 unless a snapshot is being sent or loaded.
	SnapshotSentBytes int64 `json:"snapshot_sent_bytes,omitempty"`
	SnapshotBytes     int64 `json:"snapshot_bytes,omitempty"`
	// EntriesBehind is the number of committed log entries that the replica has not applied. It is
	// nil if the replica does not answer.
	EntriesBehind *uint64 `json:"entries_behind,omitempty"`
}

// PlacementNode is a node in a PlacementPlan.
type PlacementNode struct {
	Name               string     `json:"name"`
	Zone               string     `json:"zone,omitempty"`
	Replicas           int        `json:"replicas"`
	Leads              int        `json:"leads"` // the number of shards that the node leads
	Draining           bool       `json:"draining,omitempty"`
	UnreachableSeconds float64    `json:"silent_seconds,omitempty"` // 0 if the node answers
	Version            string     `json:"version,omitempty"`        // version of the kvorum binary
	Started            *time.Time `json:"started,omitempty"`
	// CapacityBytes is the amount of data that the node's memory and disk can hold. It is 0 if the
	// node does not answer.
	CapacityBytes int64 `json:"capacity_bytes,omitempty"`
	// MayNotStop says why a shard would lose its majority if the node stopped now, and what to do
	// first. It is "" if the node may be stopped.
	MayNotStop string `json:"may_not_stop,omitempty"`
	// StaleJoin lists the addresses in the node's --join flag that belong to founding nodes which
	// have since left the cluster.
	StaleJoin []string `json:"stale_join,omitempty"`
	LacksJoin bool     `json:"lacks_join,omitempty"` // its --join names no other node
}

// PlacementShard is a shard in a PlacementPlan.
type PlacementShard struct {
	Shard Shard `json:"shard"`
	Bytes int64 `json:"bytes"`
	// OperationsPerSecond is the leader's rate of reads and writes, averaged over about a minute.
	OperationsPerSecond int64 `json:"operations_per_second"`
}

// PlacementStep is one step of a PlacementPlan.
type PlacementStep struct {
	Step   string `json:"step"`
	Shard  Shard  `json:"shard"`
	Node   string `json:"node"`
	Bytes  int64  `json:"bytes"`
	Reason string `json:"reason"`
}

// AutomaticSplit is a split that the cluster has started automatically, or has decided against
// because it would not have helped.
type AutomaticSplit struct {
	Shard    Shard   `json:"shard"`
	NewShard Shard   `json:"new_shard,omitempty"` // 0 if Refusal is set
	Reason   string  `json:"reason"`              // the condition that triggered the split
	Refusal  string  `json:"refusal,omitempty"`   // why the split would not have helped
	Seconds  float64 `json:"seconds"`             // how long ago the decision was made
}
