package wire

import "time"

// PlacementPlan is the reply of GET /v1/cluster/plan: where replicas are, and how they and leaders
// will move.
type PlacementPlan struct {
	Nodes   []PlacementNode  `json:"nodes"`
	Shards  []PlacementShard `json:"shards"` // those that have a leader
	Steps   []PlacementStep  `json:"steps"`
	Blocked []string         `json:"blocked,omitempty"` // what is not as it should be, and would help
	Bytes   int64            `json:"bytes"`             // to be copied between nodes
	Copies  []ReplicaCopy    `json:"copies,omitempty"`  // that are under way
	// AutomaticSplits are those of the last minutes, as far as the present leader of shard 0 knows.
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
	// EntriesBehind counts the committed log entries that it has not applied; nil: no answer.
	EntriesBehind *uint64 `json:"entries_behind,omitempty"`
}

// PlacementNode is a node in a PlacementPlan.
type PlacementNode struct {
	Name               string     `json:"name"`
	Zone               string     `json:"zone,omitempty"`
	Replicas           int        `json:"replicas"`
	Leads              int        `json:"leads"` // shards
	Draining           bool       `json:"draining,omitempty"`
	UnreachableSeconds float64    `json:"silent_seconds,omitempty"` // 0: it answers
	Version            string     `json:"version,omitempty"`        // of its program
	Started            *time.Time `json:"started,omitempty"`
	// CapacityBytes is how much data its memory and its disk are made for; 0: it does not answer.
	CapacityBytes int64 `json:"capacity_bytes,omitempty"`
	// MayNotStop says why a shard would lose its majority if the node stopped now, and what to do
	// first; "": it may stop.
	MayNotStop string `json:"may_not_stop,omitempty"`
	// StaleJoin are the addresses in its --join of first nodes that have left the cluster.
	StaleJoin []string `json:"stale_join,omitempty"`
	LacksJoin bool     `json:"lacks_join,omitempty"` // its --join names no other node
}

// PlacementShard is a shard in a PlacementPlan.
type PlacementShard struct {
	Shard Shard `json:"shard"`
	Bytes int64 `json:"bytes"`
	// OperationsPerSecond is what the leader did, on average over about a minute.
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

// AutomaticSplit is a split that the cluster has begun by itself, or has left out because it would
// not have helped.
type AutomaticSplit struct {
	Shard    Shard   `json:"shard"`
	NewShard Shard   `json:"new_shard,omitempty"` // 0 with a Refusal
	Reason   string  `json:"reason"`              // what called for it at that time
	Refusal  string  `json:"refusal,omitempty"`   // why it would not have helped
	Seconds  float64 `json:"seconds"`             // since then
}
