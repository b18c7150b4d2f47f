package kv

import (
	"context"

	"github.com/kvorum/kvorum/wire"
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
}

// Contact is what a node tells another in a search for addresses.
type Contact struct {
	Node         wire.Node `json:"node"`
	TableVersion uint64    `json:"table_version"`
	NeedsOthers  bool      `json:"needs_others"` // it lacks a leader, or could not register
	Addresses    []string  `json:"addresses"`    // where it would look for nodes
	SourceHost   string    `json:"-"`            // where the call came from; set by the server
}

// ErrNoCluster refuses a request that needs the id of the cluster before it is known.
var ErrNoCluster = wire.Errorf(wire.CodeNotReady, "this server does not belong to a cluster yet")
