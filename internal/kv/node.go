package kv

import (
	"context"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Node has the calls to a node itself, not to one of its replicas. Errors are as for Replica.
type Node interface {
	NodeRouting
	NodeManager
}

// NodeRouting has the calls that a node's router answers.
type NodeRouting interface {
	// Table returns the slot table that the node uses, or ErrNoTable.
	Table(ctx context.Context) (wire.Table, error)
	// Contact exchanges addresses, to find nodes that have moved.
	Contact(ctx context.Context, caller Contact) (Contact, error)
}

// NodeManager has the calls that a node's cluster manager answers.
type NodeManager interface {
	// Report describes the node and its replicas.
	Report(ctx context.Context) (wire.NodeReport, error)
	Details(ctx context.Context) (NodeDetails, error)
	// Plan returns the placement changes that the node would make if it were the leader of shard 0.
	Plan(ctx context.Context) (wire.PlacementPlan, error)
	// AddReplica makes a replica on the node and returns its Raft id. It may be repeated.
	AddReplica(ctx context.Context, wanted wire.NewReplica) (id string, err error)
}

// NodeDetails is what the console needs of a node besides its report.
type NodeDetails struct {
	Name  string      `json:"name"`
	Slots []SlotUsage `json:"slots"`
	// FindingSeconds holds, by finding ID, how many seconds ago the node began to observe each
	// finding.
	FindingSeconds map[string]float64 `json:"finding_seconds"`
	History        []Sample           `json:"history"` // the oldest first
}

// Sample holds a server's metrics for the interval since the previous sample.
type Sample struct {
	AgeMillis int64   `json:"age_ms"`           // an age rather than a timestamp, because the clocks of nodes differ
	Rate      float64 `json:"rate"`             // operations per second that clients have sent to this server
	P99Micros int64   `json:"p99_us,omitempty"` // 99th percentile latency of these operations; 0 if there were none
	Bytes     uint64  `json:"bytes"`            // as the memory quota counts them
}

// SlotUsage describes how much data one replica holds in a slot, and how many operations it has
// served there.
type SlotUsage struct {
	Shard wire.Shard `json:"shard"`
	Index uint64     `json:"index"` // of the last entry that the replica has applied
	Slot  store.Slot `json:"slot"`
	Keys  uint64     `json:"keys"`
	Bytes uint64     `json:"bytes"`
	// Operations are the reads and writes that the replica has answered since it was opened.
	Operations uint64 `json:"operations"`
}

// Contact is what a node tells another in a search for addresses.
type Contact struct {
	Node         wire.Node `json:"node"`
	TableVersion uint64    `json:"table_version"`
	// NeedsOthers is true if a replica of the node has no leader, or if the node has not registered
	// its new address.
	NeedsOthers bool     `json:"needs_others"`
	Addresses   []string `json:"addresses"` // all peer addresses that the node knows
	SourceHost  string   `json:"-"`         // where the call came from; set by the server
}

// ErrNoCluster refuses a request that needs the id of the cluster before it is known.
var ErrNoCluster = wire.Errorf(wire.CodeNotReady, "this server does not belong to a cluster yet")
