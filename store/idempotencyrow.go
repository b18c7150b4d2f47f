package store

import (
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
)

// IdempotencyRowBytes is the memory that one idempotency row uses, in bytes, including its part of
// the tree. TestSizesMatchTheHeap measures it. It is part of the format, because replicas must
// agree on when the memory for these rows is full.
const IdempotencyRowBytes = 60

// idempotencyRow stores the first result of a request with an idempotency key, in
// idempotencyRowSize bytes. It is also a part of each writerRow.
//
//	key (8) | check (8) | code (1) | revision (8) | index (8) |
//	term (4) | period (4) | clock (4) | account (4)
//
// key is a hash of the idempotency key, and check is the fingerprint of the request. index is the
// index of the log entry plus state.inherited. For an increment, index holds the counter's new
// value instead, and term is 0. period is the time of the write (see periodOf). clock is the
// leader's wall clock in seconds, for information only. A row is immutable (S1).
type idempotencyRow []byte

const idempotencyRowSize = 49

// idempotencyHash returns the 64-bit hash under which an idempotency key is stored. If two
// idempotency keys in one slot had the same hash, the second would be refused as already used for
// another request. With a million rows in the slot, the probability of that is 1 in 10^13 for each
// new idempotency key.
func idempotencyHash(idempotencyKey string) uint64 { return xxh3.HashString(idempotencyKey) }

// appendIdempotencyRow appends the row of a write that the current entry has executed with result
// r.
func (m *StateMachine) appendIdempotencyRow(b []byte, key uint64, of Account, c *Command, r *Result) idempotencyRow {
	index, term := m.state.inherited+m.state.index, m.state.term
	if r.Code == Incremented {
		index, term = uint64(r.Number), 0
	}
	b = binary.BigEndian.AppendUint64(b, key)
	b = binary.BigEndian.AppendUint64(b, fingerprint(c))
	b = append(b, byte(r.Code))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Revision))
	b = binary.BigEndian.AppendUint64(b, index)
	b = binary.BigEndian.AppendUint32(b, uint32(min(term, math.MaxUint32)))
	b = binary.BigEndian.AppendUint32(b, periodOf(m.state.time))
	b = binary.BigEndian.AppendUint32(b, uint32(min(m.clock/1000, math.MaxUint32)))
	return binary.BigEndian.AppendUint32(b, uint32(of))
}

func (o idempotencyRow) key() uint64        { return binary.BigEndian.Uint64(o) }
func (o idempotencyRow) check() uint64      { return binary.BigEndian.Uint64(o[8:]) }
func (o idempotencyRow) code() Code         { return Code(o[16]) }
func (o idempotencyRow) revision() Revision { return Revision(binary.BigEndian.Uint64(o[17:])) }
func (o idempotencyRow) index() uint64      { return binary.BigEndian.Uint64(o[25:]) }
func (o idempotencyRow) term() uint64       { return uint64(binary.BigEndian.Uint32(o[33:])) }
func (o idempotencyRow) period() uint32     { return binary.BigEndian.Uint32(o[37:]) }
func (o idempotencyRow) clock() uint64      { return uint64(binary.BigEndian.Uint32(o[41:])) * 1000 }
func (o idempotencyRow) account() Account   { return Account(binary.BigEndian.Uint32(o[45:])) }

// replay fills in r, the result of a repeated write, from the stored result of the first execution.
func (o idempotencyRow) replay(r Result, inherited uint64) Result {
	r.Code, r.Revision, r.Replayed = o.code(), o.revision(), true
	if r.Code == Incremented {
		r.Number = int64(o.index())
		return r
	}
	r.ReplayIndex, r.ReplayTerm = o.entry(inherited)
	return r
}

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
	return (o.code() >= Created && o.code() <= PreconditionFailed) ||
		(o.code() >= Incremented && o.code() <= ExecutedElse) || o.code() == ReadsTooMuch
}

// IdempotencyRow is the stored result of the first request with a given idempotency key in one
// slot.
type IdempotencyRow struct {
	Slot   Slot
	Result Result // without Epoch
	// Index and Term identify the log entry that executed the request. Both are 1 if the request
	// was executed by the shard from which this shard was split, and both are 0 for an increment.
	Index, Term uint64
	Time        uint64 // wall clock of the leader, ms since 1970, in whole seconds
}

func (o idempotencyRow) public(s Slot, inherited uint64) IdempotencyRow {
	row := IdempotencyRow{Slot: s, Result: Result{Slot: s, Code: o.code(), Revision: o.revision()}, Time: o.clock()}
	if row.Result.Code == Incremented {
		row.Result.Number = int64(o.index())
	} else {
		row.Index, row.Term = o.entry(inherited)
	}
	return row
}
