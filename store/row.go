package store

import "encoding/binary"

// RowOverhead is the memory that a row uses in addition to its key and value, in bytes: its other
// fields, its part of the tree, and the allocator's overhead. TestSizesMatchTheHeap measures it.
const RowOverhead = 96

// ExpiryOverhead is the additional memory, in bytes, that an expiring row uses in the expiry tree,
// not counting the copy of its key there.
const ExpiryOverhead = 80

// Row is the data of one key.
type Row struct {
	Value    []byte   // read only, because it points into the state machine's memory
	Revision Revision // of the last write
	Created  Revision // of the write that created the key
	// Modified is the leader's wall clock at the last write, in ms since 1970. It is informational
	// only, and can go backwards.
	Modified uint64
	// Expires is the state machine time (see View.Elapsed) at which the row's time to live ends, or
	// 0 if the row has no time to live.
	Expires uint64
	// Deadline is the wall-clock time at which the row becomes absent, in ms since 1970, or 0 if
	// the row has no deadline. At most one of Expires and Deadline is set.
	Deadline uint64
}

// row is the data of one key in one allocation, without pointers for the garbage collector. It
// never changes once it is in a tree (S1):
//
//	digest | 'r' | length of the key | key | revision | created | modified | value
//
// A row that expires has 'x' instead of 'r', and its expiry between modified and value.
//
// The digest has 16 bytes and covers everything after it. So the layout is part of the format, as
// replicas compare digests.
type row []byte

const (
	rowHead     = 16 + 2 // offset of the key, if the key is shorter than 128 bytes so that its length takes one byte
	rowFields   = 3 * 8
	expiryField = 8
)

// newRow copies key and value (S2). The row has no spare capacity: readers that append to its value
// must not write to the same memory.
func newRow(key, value []byte, revision, created Revision, modified, expires uint64) row {
	if expires > 0 {
		return newRowOf(hashExpiringRow, key, value, revision, created, modified, expires)
	}
	return newRowOf(hashRow, key, value, revision, created, modified, 0)
}

// newRowOf makes a row of the given kind. expires must be 0 unless kind is hashExpiringRow.
func newRowOf(kind byte, key, value []byte, revision, created Revision, modified, expires uint64) row {
	size := rowHead - 1 + numberBytes(uint64(len(key))) + len(key) + rowFields + len(value)
	if expires > 0 {
		size += expiryField
	}
	r := make(row, rowHead-1, size)
	r[rowHead-2] = kind
	r = appendBytes(r[:rowHead-1], key)
	r = binary.BigEndian.AppendUint64(r, uint64(revision))
	r = binary.BigEndian.AppendUint64(r, uint64(created))
	r = binary.BigEndian.AppendUint64(r, modified)
	if expires > 0 {
		r = binary.BigEndian.AppendUint64(r, expires)
	}
	r = append(r, value...)
	rowSum(r[16:]).put(r)
	return r
}

func (r row) key() []byte {
	if n := r[rowHead-1]; n < 0x80 {
		return r[rowHead : rowHead+int(n)]
	}
	return r.longKey()
}

func (r row) longKey() []byte {
	n, size := binary.Uvarint(r[rowHead-1:])
	start := rowHead - 1 + size
	return r[start : start+int(n)]
}

// fields returns the part after the key: rowFields bytes of numbers, then the value.
func (r row) fields() []byte {
	if n := r[rowHead-1]; n < 0x80 {
		return r[rowHead+int(n):]
	}
	n, size := binary.Uvarint(r[rowHead-1:])
	return r[rowHead-1+size+int(n):]
}

func (r row) revision() Revision { return Revision(binary.BigEndian.Uint64(r.fields())) }
func (r row) created() Revision  { return Revision(binary.BigEndian.Uint64(r.fields()[8:])) }
func (r row) modified() uint64   { return binary.BigEndian.Uint64(r.fields()[16:]) }
func (r row) isExpiring() bool   { return r[rowHead-2] == hashExpiringRow }
func (r row) digest() sum        { return toSum(r) }

func (r row) value() []byte {
	if r.isExpiring() {
		return r.fields()[rowFields+expiryField:]
	}
	return r.fields()[rowFields:]
}

// expires returns the row's encoded expiry (see splitExpiry), or 0 if the row does not expire.
func (r row) expires() uint64 {
	if r.isExpiring() {
		return binary.BigEndian.Uint64(r.fields()[rowFields:])
	}
	return 0
}

func (r row) public() Row {
	expires, deadline := splitExpiry(r.expires())
	return Row{
		Value:    r.value(),
		Revision: r.revision(),
		Created:  r.created(),
		Modified: r.modified(),
		Expires:  expires,
		Deadline: deadline,
	}
}

func rowBytes(r row) uint64 {
	n := uint64(len(r.key())) + uint64(len(r.value())) + RowOverhead
	if r.isExpiring() {
		n += uint64(len(r.key())) + ExpiryOverhead
	}
	return n
}

// slotContent is the data that the shard owns in one slot. The state machine changes it in place; a
// View has immutable copies, made in O(1).
type slotContent struct {
	revision        Revision // the shard's revision at the last change in this slot
	dataBytes       uint64   // size of the rows, locks and decisions
	digest          sum      // sum of the digests of all rows, idempotency rows, locks and decisions (S3)
	rows            rowTree
	expiries        rowTree // see expiry.go
	idempotencyRows idempotencyTree
	locks           rowTree // see locks.go
	decisions       rowTree
	removals        removals
}

// unused reports whether nothing has happened in the slot. Snapshots leave such slots out.
func (s *slotContent) unused() bool {
	return s.revision == 0 && s.idempotencyRows.Len()+s.locks.Len()+s.decisions.Len() == 0
}

func (s *slotContent) totals() totals {
	return totals{
		keys:            uint64(s.rows.Len()),
		dataBytes:       s.dataBytes,
		idempotencyRows: uint64(s.idempotencyRows.Len()),
		locks:           uint64(s.locks.Len()),
	}
}
