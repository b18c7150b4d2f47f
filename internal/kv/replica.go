package kv

import (
	"github.com/kvorum/kvorum/wire"
)

// Replica has the data calls of one replica, in this process or at another node. It never repeats
// or forwards a call. An error is a *wire.Error if the replica has answered, and a *TransportError
// if not.
type Replica interface {
}

// LocalReplica is what only a replica in this process can say. No method blocks.
type LocalReplica interface {
	// Leader is the node that leads the shard; "" if none is known.
	Leader() string
	// LeaderChanged is closed when Leader changes.
	LeaderChanged() <-chan struct{}
	// HasCaughtUp reports whether the replica has caught up with the log since its start.
	HasCaughtUp() bool
	// IsMember reports whether the replica belongs to its shard, as far as it knows.
	IsMember() bool
	Members() []wire.Member
	// NotReady returns the reasons why the replica should get no requests.
	NotReady() []string
}
