package store

import "encoding/binary"

// RowOverhead is the memory of a row, in bytes, without those of its key and value: other fields,
// its share of the tree, and what the allocator adds. TestSizesMatchTheHeap measures it.
const RowOverhead = 96

// ExpiryOverhead is the further memory of a row that expires, besides the bytes of its key.
const ExpiryOverhead = 80

// Row is the data of one key.
type Row struct {
	Value    []byte   // read only: it is the memory of the state machine
	Revision Revision // of the last write
	Created  Revision // of the write that created the key
	// Modified is the wall clock of the leader at the last write, ms since 1970. It is information
	// only and can go back.
	Modified uint64
	// Expires is the time of the state machine from which on the row is removed, see View.Elapsed;
	// 0: it has no time to live.
	Expires uint64
	// Deadline is the time of the wall clock from which on the row is absent, ms since 1970; 0: it
	// has none. A row has at most one of Expires and Deadline.
	Deadline uint64
}

// row is the data of one key in one allocation, without pointers for the garbage collector. It
// never changes once it is in a tree (S1):
//
//	digest | 'r' | length of the key | key | revision | created | modified | value
//
// A row that expires has 'x' in place of 'r', and its expiry between modified and value.
//
// The digest has 16 bytes and covers everything after it. So the layout is part of the format, as
// replicas compare digests.
type row []byte

const (
	rowHead     = 16 + 2 // if the key is shorter than 128 bytes, so that its length takes one byte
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

// newRowOf makes a row of the given kind. Only one of hashExpiringRow has an expiry.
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

// expires is 0 if the row does not expire. See splitExpiry.
func (r row) expires() uint64 {
	if r.isExpiring() {
		return binary.BigEndian.Uint64(r.fields()[rowFields:])
	}
	return 0
}

func (r row) public() Row {
	expires, deadline := splitExpiry(r.expires())
	return Row{Value: r.value(), Revision: r.revision(), Created: r.created(), Modified: r.modified(), Expires: expires, Deadline: deadline}
}

func rowBytes(r row) uint64 {
	n := uint64(len(r.key())) + uint64(len(r.value())) + RowOverhead
	if r.isExpiring() {
		n += uint64(len(r.key())) + ExpiryOverhead
	}
	return n
}

// slotContent is the data of one slot, as far as the shard owns it. The state machine changes it; a
// View has immutable copies, made in O(1).
type slotContent struct {
	revision        Revision // of the shard at the last change in this slot
	dataBytes       uint64   // of the rows
	digest          sum      // S3: of rows and idempotency rows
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
	return totals{keys: uint64(s.rows.Len()), dataBytes: s.dataBytes, idempotencyRows: uint64(s.idempotencyRows.Len()), locks: uint64(s.locks.Len())}
}
