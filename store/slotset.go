package store

import (
	"encoding/hex"
	"fmt"
	"math/bits"
)

// SlotSet is a set of slots. Slot s is bit s%8 of byte s/8. The same 32 bytes are its encoding in
// entries and snapshots.
type SlotSet [SlotCount / 8]byte

// SlotsOf returns the set of these slots.
func SlotsOf(slots ...Slot) (set SlotSet) {
	for _, s := range slots {
		set.Add(s)
	}
	return set
}

// AllSlots returns the set of all slots.
func AllSlots() (set SlotSet) {
	for i := range set {
		set[i] = 0xff
	}
	return set
}

// Add adds a slot to the set.
func (set *SlotSet) Add(s Slot) { set[s/8] |= 1 << (s % 8) }

// String returns the set in hexadecimal, for ParseSlotSet.
func (set SlotSet) String() string { return hex.EncodeToString(set[:]) }

// ParseSlotSet reads what String returns.
func ParseSlotSet(text string) (set SlotSet, err error) {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(set) {
		return set, fmt.Errorf("%q is no set of slots", text)
	}
	return SlotSet(raw), nil
}

// MarshalText implements encoding.TextMarshaler.
func (set SlotSet) MarshalText() ([]byte, error) { return []byte(set.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (set *SlotSet) UnmarshalText(text []byte) (err error) {
	*set, err = ParseSlotSet(string(text))
	return err
}

// Has reports whether a slot is in the set.
func (set SlotSet) Has(s Slot) bool { return set[s/8]&(1<<(s%8)) != 0 }

// Without returns the slots of set that are not in other.
func (set SlotSet) Without(other SlotSet) SlotSet {
	for i := range set {
		set[i] &^= other[i]
	}
	return set
}

// Len returns the number of slots in the set.
func (set SlotSet) Len() (n int) {
	for _, b := range set {
		n += bits.OnesCount8(b)
	}
	return n
}

// All is an iterator over the slots in ascending order.
func (set SlotSet) All() func(yield func(Slot) bool) {
	return func(yield func(Slot) bool) {
		for s := range SlotCount {
			if set.Has(Slot(s)) && !yield(Slot(s)) {
				return
			}
		}
	}
}

// CoversAllSlots reports whether each slot is in exactly one of the sets. Otherwise views of
// different shards were taken before and after a split.
func CoversAllSlots(sets []SlotSet) bool {
	var all SlotSet
	count := 0
	for _, set := range sets {
		for slot := range set.All() {
			all.Add(slot)
			count++
		}
	}
	return count == SlotCount && all.Len() == SlotCount
}
