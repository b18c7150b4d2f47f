package store

import (
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
)

// IdempotencyRowBytes is the memory that one idempotency row uses, in bytes, including its part of
// the tree. TestSizesMatchTheHeap measures it. It is part of the format, because replicas must
// agree on when the memory for these rows is full.
const IdempotencyRowBytes = 56

// idempotencyRow stores the first result of a request with an idempotency key, in
// idempotencyRowSize bytes:
//
//	key (8) | check (8) | share and code (1) | revision (8) | index (8) |
//	term (4) | period (4) | clock (4)
//
// key is a hash of the idempotency key. check is a hash of the request; for a write with a sequence
// number, it is that number (40 bits) followed by 24 bits of the hash. index is the index of the
// log entry plus state.inherited. For an increment, index holds the counter's new value instead,
// and term is 0. period is the time of the write (see periodOf). clock is the leader's wall clock
// in seconds, for information only. A row is immutable (S1).
type idempotencyRow []byte

const idempotencyRowSize = 45

const (
	quotaShift = 6 // the Quota is stored in the top two bits of the byte that holds the code
	checkBits  = 24
	// MaxNumber is the highest sequence number of a write.
	MaxNumber = 1<<(64-checkBits) - 1
)

// idempotencyHash returns the 64-bit hash under which an idempotency key is stored. If two
// idempotency keys in one slot had the same hash, the second would be refused as already used for
// another request. With a million rows in the slot, the probability of that is 1 in 10^13 for each
// new idempotency key.
func idempotencyHash(idempotencyKey string) uint64 { return xxh3.HashString(idempotencyKey) }

// appendIdempotencyRow appends the row of a write with result r, executed at a position of the log.
func appendIdempotencyRow(b []byte, key, check uint64, of Quota, r *Result, at position, clock uint64) idempotencyRow {
	b = binary.BigEndian.AppendUint64(b, key)
	b = binary.BigEndian.AppendUint64(b, check)
	b = append(b, byte(of)<<quotaShift|byte(r.Code))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Revision))
	b = binary.BigEndian.AppendUint64(b, at.index)
	b = binary.BigEndian.AppendUint32(b, uint32(min(at.term, math.MaxUint32)))
	b = binary.BigEndian.AppendUint32(b, periodOf(at.time))
	return binary.BigEndian.AppendUint32(b, uint32(min(clock/1000, math.MaxUint32)))
}

func (o idempotencyRow) key() uint64        { return binary.BigEndian.Uint64(o) }
func (o idempotencyRow) check() uint64      { return binary.BigEndian.Uint64(o[8:]) }
func (o idempotencyRow) number() uint64     { return o.check() >> checkBits }
func (o idempotencyRow) quota() Quota       { return Quota(o[16] >> quotaShift) }
func (o idempotencyRow) code() Code         { return Code(o[16] & (1<<quotaShift - 1)) }
func (o idempotencyRow) revision() Revision { return Revision(binary.BigEndian.Uint64(o[17:])) }
func (o idempotencyRow) index() uint64      { return binary.BigEndian.Uint64(o[25:]) }
func (o idempotencyRow) term() uint64       { return uint64(binary.BigEndian.Uint32(o[33:])) }
func (o idempotencyRow) period() uint32     { return binary.BigEndian.Uint32(o[37:]) }
func (o idempotencyRow) clock() uint64      { return uint64(binary.BigEndian.Uint32(o[41:])) * 1000 }

// entry returns the index and term of the log entry that created the row. A row inherited from the
// parent shard is part of this shard's initial state, so entry returns index 1 and term 1 for it.
// See state.inherited.
func (o idempotencyRow) entry(inherited uint64) (index, term uint64) {
	if o.index() <= inherited {
		return 1, 1
	}
	return o.index() - inherited, o.term()
}

// valid reports whether a row read from a snapshot could have been written by the state machine.
func (o idempotencyRow) valid() bool {
	known := (o.code() >= Created && o.code() <= PreconditionFailed) ||
		(o.code() >= Incremented && o.code() <= ExecutedElse) || o.code() == ReadsTooMuch
	return known && o.quota() < Quotas && (o.quota() != sequenced || o.number() > 0)
}

// IdempotencyRow is the stored result of the first request with a given idempotency key in one
// slot. For writes with sequence numbers, it is the result of the latest write.
type IdempotencyRow struct {
	Slot   Slot
	Result Result // without Epoch
	// Index and Term identify the log entry that executed the request. Both are 1 if the request
	// was executed by the shard from which this shard was split, and both are 0 for an increment.
	Index, Term uint64
	Time        uint64 // wall clock of the leader, ms since 1970, in whole seconds
	Number      uint64 // the write's sequence number, or 0 if it had none
}

func (o idempotencyRow) public(s Slot, inherited uint64) IdempotencyRow {
	row := IdempotencyRow{Slot: s, Result: Result{Slot: s, Code: o.code(), Revision: o.revision()}, Time: o.clock()}
	if row.Result.Code == Incremented {
		row.Result.Number = int64(o.index())
	} else {
		row.Index, row.Term = o.entry(inherited)
	}
	if o.quota() == sequenced {
		row.Number = o.number()
	}
	return row
}
