package store

import (
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Member is one replica of a shard. Addresses are host:port.
type Member struct{ ID, PeerAddress, APIAddress string }

// Identity says to which shard of which cluster a state machine belongs. The first init sets it,
// and it never changes.
type Identity struct {
	Cluster      string
	Shard        wire.Shard // at or above ShardCount: made by a split
	ShardCount   uint32     // when the cluster was created, 1..MaxShards
	SlotFunction SlotFunction
	// IdempotencyBytes limits the memory of the idempotency rows, in bytes as View.IdempotencyBytes
	// counts them. With 0 every write with an idempotency key gets IdempotencyFull.
	IdempotencyBytes uint64
}

// Check returns an error for an identity that no new cluster can have. A state machine answers
// IdentityMismatch to an init with one.
func (id Identity) Check() error {
	if err := id.check(); err != nil {
		return err
	}
	if uint32(id.Shard) >= id.ShardCount {
		return fmt.Errorf("shard %d is not below the shard count %d", id.Shard, id.ShardCount)
	}
	return nil
}

// check is Check for any shard, also for one that was made by a split.
func (id Identity) check() error {
	switch {
	case id.Cluster == "":
		return errors.New("cluster name is empty")
	case id.ShardCount < 1 || id.ShardCount > MaxShards:
		return fmt.Errorf("shard count %d is not in 1..%d", id.ShardCount, MaxShards)
	case id.SlotFunction != LastByte && id.SlotFunction != Hash:
		return fmt.Errorf("slot function %d is unknown", id.SlotFunction)
	}
	return nil
}
