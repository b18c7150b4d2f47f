package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Target is a replica to send calls to. Targets can be compared with ==.
type Target struct {
	Shard   wire.Shard
	Node    string
	Address string // of the node's peer port; may be "" for a local replica
	Replica Replica
	Admin   ReplicaAdmin
	Local   LocalReplica // nil for a replica at another node
}

// IsLocal reports whether the replica is in this process.
func (t Target) IsLocal() bool { return t.Local != nil }

// String names the node, for error texts.
func (t Target) String() string {
	if t.Node == "" {
		return "the node at " + t.Address
	}
	return "node " + t.Node
}

// Attempt executes a request at one replica. It must return the error of its call unchanged,
// because the caller uses that error to decide whether it may retry.
type Attempt = func(ctx context.Context, to Target) error

// LocalReplicas are the replicas in this process. They may come and go.
type LocalReplicas interface {
	Target(shard wire.Shard) (Target, bool)
	// Targets returns all of them, by shard.
	Targets() []Target
}

// Peers provides handles for calling the other nodes of one cluster. No method blocks, because
// connections are opened only when a handle is used.
type Peers interface {
	Replica(shard wire.Shard, node, address string) Target
	// Node returns a handle for the node at a peer address. If name is "", any node at that address
	// is accepted.
	Node(name, address string) Node
	// ClusterID is "" while the cluster is not known.
	ClusterID() string
	// AdoptCluster sets the cluster ID if none is known yet. It reports false if a different ID is
	// already set.
	AdoptCluster(id string) bool
}

// TransportError is the error of a request without a reply. If it was not sent, it has certainly
// had no effect.
type TransportError struct {
	To   string // see Target.String
	Sent bool   // a byte of the request may have left this node
	Err  error
}

func (e *TransportError) Error() string {
	if e.Sent {
		return fmt.Sprintf("%s did not answer: %v", e.To, e.Err)
	}
	return fmt.Sprintf("%s could not be reached: %v", e.To, e.Err)
}

func (e *TransportError) Unwrap() error { return e.Err }

// FinalError converts the error of the last attempt into the error for the client. A replica's
// refusal is returned unchanged. A missing reply becomes "unknown outcome" if the request was sent,
// and "unreachable" if not.
func FinalError(err error) error {
	var noReply *TransportError
	if !errors.As(err, &noReply) {
		return err
	}
	if !noReply.Sent {
		return wire.Errorf(wire.CodeUnreachable, "%v: try again", noReply)
	}
	return wire.Errorf(wire.CodeUnknownOutcome,
		"%v: the write may or may not take effect; read the key, or repeat the write under its Idempotency-Key",
		noReply)
}

// ReadError is like FinalError, for a read. A read changes nothing, so a lost reply does not make
// its outcome unknown.
func ReadError(err error) *wire.Error {
	var noReply *TransportError
	if errors.As(err, &noReply) {
		return wire.Errorf(wire.CodeUnreachable, "%v: try again", noReply)
	}
	return wire.AsError(err)
}
