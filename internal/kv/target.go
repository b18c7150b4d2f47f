package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Target is a replica to send calls to. Targets can be compared.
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

// Attempt carries a request out at one replica. It returns nil, or the error of its call unchanged:
// that decides whether another attempt may follow.
type Attempt = func(ctx context.Context, to Target) error

// LocalReplicas are the replicas in this process. They may come and go.
type LocalReplicas interface {
	Target(shard wire.Shard) (Target, bool)
	// Targets returns all of them, by shard.
	Targets() []Target
}

// Peers reaches the other nodes of one cluster. No method blocks: calls open the connections.
type Peers interface {
	Replica(shard wire.Shard, node, address string) Target
	// Node returns the node at a peer address. With the name "" it is whichever node is there.
	Node(name, address string) Node
	// ClusterID is "" while the cluster is not known.
	ClusterID() string
	// AdoptCluster sets the id unless one is known. It reports false for that of another cluster.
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

// FinalError turns the error of a last attempt into what the client gets: a replica's refusal as it
// is, a missing reply as an unknown outcome if the request was sent.
func FinalError(err error) error {
	var noReply *TransportError
	if !errors.As(err, &noReply) {
		return err
	}
	if !noReply.Sent {
		return wire.Errorf(wire.CodeUnreachable, "%v: try again", noReply)
	}
	return wire.Errorf(wire.CodeUnknownOutcome, "%v: the write may or may not take effect; read the key, or repeat the write under its Idempotency-Key", noReply)
}

// ReadError is FinalError for a read. That changes nothing, so a lost reply does not make its
// outcome unknown.
func ReadError(err error) *wire.Error {
	var noReply *TransportError
	if errors.As(err, &noReply) {
		return wire.Errorf(wire.CodeUnreachable, "%v: try again", noReply)
	}
	return wire.AsError(err)
}
