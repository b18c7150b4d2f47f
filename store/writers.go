package store

import (
	"encoding/binary"
	"slices"
)

// WriterRowBytes is the memory that the row of one writer uses, in bytes, including its part of the
// tree but not the results of a transaction. TestSizesMatchTheHeap measures it. It is part of the
// format, because replicas must agree on when the memory for these rows is full.
const WriterRowBytes = 120

// executeWithWriteID is executeOnce for a write with a write id. If the account has used up its
// share of the memory, only new writers are refused.
func (m *StateMachine) executeWithWriteID(c *Command, r Result) Result {
	st := m.state
	last, account, budget := st.writers.get(c.WriteID.Writer), c.Account, st.identity.WriterBytes
	if answer, isAnswered := last.answer(c, r, st.inherited); isAnswered {
		return answer
	}
	switch {
	case c.After > last.number():
		r.Code = WriteIDGap
		return r
	case last != nil:
		account = last.result().account() // otherwise the row could move to an account that has no space for it
		st.writers.subtract(last)
	case !st.writers.shares.fits(account, WriterRowBytes, budget):
		r.Code = WritersFull
		return r
	}
	m.execute(c, &r)
	kept := appendKeptResults(nil, keptResultsOf(c, &r))
	if len(kept) > 0 && !st.writers.shares.fits(account, WriterRowBytes+uint64(len(kept)), budget) {
		kept = nil
	}
	result := m.appendIdempotencyRow(m.rowBuffer[:0], c.WriteID.Writer, account, c, &r)
	st.writers.set(newWriterRow(result, c.WriteID.Number, kept))
	return r
}

// writerRow stores the number and the result of the last write of a writer. It begins like a row
// whose key is the writer, so that a rowTree can hold it:
//
//	digest (16) | 'w' | length of the key (1) | idempotencyRow | number (8) | kept results
//
// The key of the idempotencyRow is the writer. Only a transaction has kept results. A row is
// immutable (S1).
type writerRow row

const (
	writerSize     = 8
	writerRowFixed = rowHead + idempotencyRowSize + 8 // the size without kept results
)

// newWriterRow copies its arguments (S2).
func newWriterRow(result idempotencyRow, number uint64, kept []byte) writerRow {
	w := make([]byte, rowHead, writerRowFixed+len(kept))
	w[rowHead-2], w[rowHead-1] = hashWriterRow, writerSize
	w = append(binary.BigEndian.AppendUint64(append(w, result...), number), kept...)
	rowSum(w[16:]).put(w)
	return w
}

func (w writerRow) result() idempotencyRow {
	return idempotencyRow(w[rowHead : rowHead+idempotencyRowSize])
}
func (w writerRow) kept() []byte  { return w[writerRowFixed:] }
func (w writerRow) bytes() uint64 { return WriterRowBytes + uint64(len(w.kept())) }

// number returns the number of the writer's last write, or 0 if w is nil.
func (w writerRow) number() uint64 {
	if w == nil {
		return 0
	}
	return binary.BigEndian.Uint64(w[rowHead+idempotencyRowSize:])
}

// answer returns the result of a write whose writer has the row w, which may be nil. It reports
// false if the number of the write is new, because the write must then be executed.
func (w writerRow) answer(c *Command, r Result, inherited uint64) (Result, bool) {
	switch {
	case c.WriteID.Number > w.number():
		return r, false
	case c.WriteID.Number < w.number():
		r.Code = WriteIDPassed
	case w.result().check() != fingerprint(c):
		r.Code = WriteIDReused
	default:
		r = w.result().replay(r, inherited)
		if len(w.kept()) > 0 {
			r.Kept = &KeptTransaction{Results: decodeKeptResults(&cursor{b: w.kept()})}
		}
	}
	return r, true
}

// writerRows holds the rows of all writers of a shard. They belong to no slot, because a writer may
// write any key. A split copies them to the new shard.
type writerRows struct {
	tree   rowTree
	digest sum    // of all rows (S3)
	shares shares // in a view, only the total is set
}

// get returns the row of a writer, or nil if there is none.
func (t *writerRows) get(writer uint64) writerRow {
	var key [writerSize]byte
	binary.BigEndian.PutUint64(key[:], writer)
	return writerRow(t.tree.get(key[:]))
}

// set stores a row. If the writer has a row already, the caller must have passed it to subtract.
func (t *writerRows) set(w writerRow) {
	*t.tree.locate(row(w).key()) = row(w)
	t.digest = t.digest.plus(row(w).digest())
	t.shares.add(w.result().account(), w.bytes())
}

// subtract takes a row out of the digest and the shares, before it is replaced or deleted.
func (t *writerRows) subtract(w writerRow) {
	t.digest = t.digest.minus(row(w).digest())
	t.shares.subtract(w.result().account(), w.bytes())
}

// expire removes the rows that were written in periods before end.
func (t *writerRows) expire(end uint32) {
	var old []row
	t.tree.scan(func(r row) bool {
		if writerRow(r).result().period() < end {
			old = append(old, r)
		}
		return true
	})
	for _, r := range old {
		t.subtract(writerRow(r))
		t.tree.delete(r.key())
	}
}

// freeze returns an immutable copy for a view, in O(1).
func (t *writerRows) freeze() writerRows {
	return writerRows{tree: t.tree.freeze(), digest: t.digest, shares: shares{total: t.shares.total}}
}

// fork returns a copy that another state machine can change. t must be the result of freeze, and
// accounts must be the shares of its rows.
func (t writerRows) fork(accounts []share) writerRows {
	return writerRows{tree: t.tree.fork(), digest: t.digest, shares: shares{t.shares.total, slices.Clone(accounts)}}
}

// WriterBytes returns the size of the rows of all writers; see WriterRowBytes.
func (v *View) WriterBytes() uint64 { return v.writers.shares.total }
