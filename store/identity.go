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
	Shard        wire.Shard // a number at or above ShardCount means that a split created the shard
	ShardCount   uint32     // number of shards when the cluster was created, 1..MaxShards
	SlotFunction SlotFunction
	// WriterBytes and IdempotencyBytes limit the memory for the results of writes with write ids
	// and with idempotency keys, in bytes as the methods of View with these names count them.
	WriterBytes, IdempotencyBytes uint64
}

// Check returns an error unless id is valid for a shard of a new cluster. The state machine answers
// IdentityMismatch to a CommandInit with an invalid identity.
func (id Identity) Check() error {
	if err := id.check(); err != nil {
		return err
	}
	if uint32(id.Shard) >= id.ShardCount {
		return fmt.Errorf("shard %d is not below the shard count %d", id.Shard, id.ShardCount)
	}
	return nil
}

// check is like Check, but also accepts a shard that was created by a split.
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
