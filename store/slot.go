package store

import (
	"crypto/sha256"
	"fmt"
)

// SlotCount is the number of slots. It never changes: slots can move between shards, but are never
// split.
const SlotCount = 256

// Slot is a part of the key space. Each slot belongs to one shard. The slot function maps keys to
// slots.
type Slot uint8

// Shard is the number of a replica group, from 0.
type Shard uint32

// Epoch is the version of the assignment of slots to shards, from 1; 0 before the first. Each split
// has its own.
type Epoch uint64

// Revision is the number of writes that changed a slot. A key has the revision of its last write; 0
// means that it is absent. The count moves with the slot.
type Revision uint64

// SlotFunction maps keys to slots. It is chosen when the cluster is created and never changes. The
// numbers are part of the format.
type SlotFunction uint8

const (
	// LastByte takes the last byte of the key: slot = key[len(key)-1].
	LastByte SlotFunction = 1
	// Hash takes the first byte of the SHA-256 of the key: slot = sha256(key)[0]. In HAProxy the
	// converters sha2(256),bytes(0,1) compute the same.
	Hash SlotFunction = 2
)

// ParseSlotFunction returns the slot function with the name "last-byte" or "hash".
func ParseSlotFunction(s string) (SlotFunction, error) {
	switch s {
	case "last-byte":
		return LastByte, nil
	case "hash":
		return Hash, nil
	}
	return 0, fmt.Errorf("unknown slot function %q: use last-byte or hash", s)
}

// String returns the name for ParseSlotFunction.
func (f SlotFunction) String() string {
	switch f {
	case LastByte:
		return "last-byte"
	case Hash:
		return "hash"
	}
	return fmt.Sprintf("slot-function-%d", uint8(f))
}

// Slot returns the slot of a key. With LastByte the empty key is in slot 0; the API refuses it. An
// unknown function maps every key to slot 0; Identity.Check refuses it.
func (f SlotFunction) Slot(key []byte) Slot {
	switch {
	case f == Hash:
		sum := sha256.Sum256(key)
		return Slot(sum[0])
	case f == LastByte && len(key) > 0:
		return Slot(key[len(key)-1])
	}
	return 0
}

// Ownership says whether a state machine owns a slot: only then it reads and writes its keys.
type Ownership struct {
	Owned bool
	// Epoch since which it is so; 0 if the shard never owned the slot.
	Epoch Epoch
	// MovedTo is the shard that got the slot from this one; 0 if there is none. It may have handed
	// the slot to yet another shard since.
	MovedTo Shard
}
