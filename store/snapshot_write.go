package store

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
)

// WriteSnapshot writes the view to w. Equal states produce the same bytes, even if one of them was
// restored from a snapshot. It needs memory for one frame (64 KiB plus one row). It fails only if w
// does. Any goroutine may call it.
func (v *View) WriteSnapshot(w io.Writer) error {
	f := &frameWriter{w: w, sha: sha256.New()}
	f.write([]byte(snapshotMagic))
	f.state(v)
	f.begin(frameEnd)
	f.b = f.sha.Sum(f.b)
	f.end()
	if f.err != nil {
		return fmt.Errorf("write snapshot: %w", f.err)
	}
	return nil
}

// frameWriter writes frames. It keeps the first error, so that callers need to check only once.
type frameWriter struct {
	w   io.Writer
	sha hash.Hash
	b   []byte // the current frame
	err error
}

func (f *frameWriter) write(b []byte) {
	if f.err != nil {
		return
	}
	f.sha.Write(b)
	_, f.err = f.w.Write(b)
}

func (f *frameWriter) begin(kind byte) { f.b = append(f.b[:0], kind, 0, 0, 0, 0) }

func (f *frameWriter) end() {
	binary.BigEndian.PutUint32(f.b[1:], uint32(len(f.b)-frameHead))
	f.write(binary.BigEndian.AppendUint32(f.b, checksum(f.b)))
}

func (f *frameWriter) full() bool { return len(f.b)-frameHead >= frameBytes }

func (f *frameWriter) numbers(numbers ...uint64) {
	for _, n := range numbers {
		f.b = binary.AppendUvarint(f.b, n)
	}
}

func (f *frameWriter) flag(is bool) {
	if f.b = append(f.b, 0); is {
		f.b[len(f.b)-1] = 1
	}
}

func (f *frameWriter) buckets(set BucketSet) { f.b = appendBytes(f.b, set) }

// state writes everything between the magic and the end.
func (f *frameWriter) state(v *View) {
	f.header(v)
	if v.table != nil {
		f.table(v.table)
	}
	f.writerRows(&v.writers)
	for s := range SlotCount {
		if c := v.slot(Slot(s)); !c.unused() {
			f.slot(Slot(s), c)
		}
	}
	for _, p := range v.splitSnapshots {
		f.begin(frameSplitSnapshot)
		f.numbers(p.Index, p.Term)
		f.end()
		f.state(p.view)
	}
}

func (f *frameWriter) header(v *View) {
	f.begin(frameHeader)
	f.numbers(snapshotVersion, v.index, v.term, v.time, v.stopwatch.Term, v.stopwatch.Elapsed)
	if v.identity == nil {
		f.b = append(f.b, 0)
	} else {
		f.b = appendIdentity(append(f.b, 1), v.identity)
	}
	f.numbers(uint64(v.epoch), v.inherited)
	f.revisions(&v.revisions)
	f.ownership(v.ownership)
	f.numbers(v.configuration.Index)
	for _, members := range [][]string{v.configuration.Voters, v.configuration.Learners} {
		f.numbers(uint64(len(members)))
		for _, m := range members {
			f.b = appendBytes(f.b, m)
		}
	}
	f.numbers(v.keys, v.dataBytes, v.idempotencyRows, v.locks)
	d := v.Digest()
	f.b = append(f.b, d[:]...)
	f.numbers(v.slotsInUse(), uint64(len(v.splitSnapshots)), v.hiddenUpTo, uint64(v.writers.tree.Len()))
	f.end()
}

func (v *View) slotsInUse() (n uint64) {
	for s := range SlotCount {
		if !v.slot(Slot(s)).unused() {
			n++
		}
	}
	return n
}

func (f *frameWriter) table(t *Table) {
	f.begin(frameTable)
	f.numbers(uint64(t.Epoch), t.Version)
	f.numbers(uint64(t.next()))
	for s := range t.next() {
		f.buckets(t.Buckets[s])
		members, registered := t.Shards[s]
		if !registered {
			f.b = append(f.b, 0)
			continue
		}
		f.b = appendMembers(append(f.b, 1), members)
	}
	f.numbers(uint64(len(t.Splits)))
	for _, s := range t.Splits {
		f.numbers(uint64(s.Parent), uint64(s.NewShard), uint64(s.Epoch))
		f.b = append(f.b, byte(s.State))
		f.buckets(s.Buckets)
	}
	f.b = appendTableOptions(appendTokens(appendNodes(f.b, t), t), t)
	f.end()
}

func (f *frameWriter) slot(s Slot, c *slotContent) {
	f.begin(frameSlot)
	f.b = append(f.b, byte(s))
	f.numbers(uint64(c.revision), uint64(c.rows.Len()), uint64(c.idempotencyRows.Len()), uint64(c.locks.Len()),
		uint64(c.decisions.Len()))
	d := c.digest.digest()
	f.b = append(f.b, d[:]...)
	f.removals(&c.removals)
	f.end()
	f.rows(frameRows, &c.rows)
	f.idempotencyRows(c)
	f.rows(frameLocks, &c.locks)
	f.rows(frameDecisions, &c.decisions)
}

func (f *frameWriter) rows(kind byte, rows *rowTree) {
	f.begin(kind)
	rows.scan(func(r row) bool {
		f.b = appendBytes(f.b, r.key())
		f.b = appendBytes(f.b, r.value())
		f.numbers(uint64(r.revision()), uint64(r.created()), r.modified(), r.expires())
		return f.next(kind)
	})
	f.last()
}

func (f *frameWriter) idempotencyRows(c *slotContent) {
	f.begin(frameIdempotencyRows)
	c.idempotencyRows.scan(func(o idempotencyRow) bool {
		f.b = append(f.b, o...)
		return f.next(frameIdempotencyRows)
	})
	f.last()
}

func (f *frameWriter) writerRows(writers *writerRows) {
	f.begin(frameWriterRows)
	writers.tree.scan(func(r row) bool {
		w := writerRow(r)
		f.b = append(f.b, w.result()...)
		f.numbers(w.number())
		f.b = appendBytes(f.b, w.kept())
		return f.next(frameWriterRows)
	})
	f.last()
}

// next must be called after each row. It starts a new frame if this one is full. It reports false
// after an error.
func (f *frameWriter) next(kind byte) bool {
	if f.full() {
		f.end()
		f.begin(kind)
	}
	return f.err == nil
}

// last writes the current frame unless it is empty.
func (f *frameWriter) last() {
	if len(f.b) > frameHead {
		f.end()
	}
}
