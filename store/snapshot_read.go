package store

import (
	"bytes"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
)

// Restore replaces the state of the state machine with a snapshot. It builds and verifies the new
// state completely before it replaces the old one, so after an error the state machine is
// unchanged. A snapshot that is older than the state machine is verified but not installed, without
// an error: a late InstallSnapshot can't roll the state machine back (S5). A snapshot of another
// shard or cluster is an error. Errors about the content wrap ErrSnapshot. Restore reads r to its
// end.
func (m *StateMachine) Restore(r io.Reader) error {
	b := &builder{frames: newFrameReader(r), state: new(state), progress: &m.restoring}
	defer m.restoring.Store(0)
	if err := b.build(); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	own, theirs := m.state.identity, b.state.identity
	if own != nil && theirs != nil && *own != *theirs {
		return fmt.Errorf("restore: %w: it belongs to %+v, but this state machine is %+v", ErrSnapshot, *theirs, *own)
	}
	if b.state.index < m.state.index {
		return nil
	}
	b.state.replaced = m.state.replaced + m.state.dataBytes + splitSnapshotBytes(m.state.splitSnapshots)
	m.state = b.state
	m.changes = changeLog{limit: m.changes.limit} // the changes between the old state and the snapshot are unknown
	m.restores++
	for s := range SlotCount {
		m.touch(Slot(s))
	}
	m.publish()
	return nil
}

// builder builds a state from frames and compares it with the totals and digests in them.
type builder struct {
	frames   *frameReader
	state    *state
	progress *atomic.Uint64 // size of everything read so far, bytes
	before   uint64         // size of what was read before this state, bytes
	total    sum            // digest of the slots and split snapshots so far
	lastKey  uint64         // key of the previous idempotency row, to check their order
	dropRows bool           // discard the rows of each slot once they are verified
	header   struct {       // what the header says
		totals
		digest                         sum
		slots, splitSnapshots, writers uint64
	}
}

func (b *builder) build() error {
	if err := b.frames.magic(); err != nil {
		return err
	}
	if err := b.readHeader(); err != nil {
		return err
	}
	if err := b.readState(); err != nil {
		return err
	}
	return b.frames.end()
}

// readState reads what follows a header: a table, writers, slots and split snapshots.
func (b *builder) readState() error {
	if id := b.state.identity; id != nil && id.Shard == 0 {
		if err := b.table(); err != nil {
			return err
		}
	}
	if err := b.fill(frameWriterRows, b.header.writers, b.writerRow); err != nil {
		return err
	}
	b.total = b.total.plus(b.state.writers.digest)
	for n, last := uint64(0), -1; n < b.header.slots; n++ {
		number, err := b.slot(last)
		if err != nil {
			return err
		}
		last = int(number)
		if s := &b.state.slots[number]; b.dropRows {
			*s = slotContent{digest: s.digest}
		}
	}
	for range b.header.splitSnapshots {
		if err := b.child(); err != nil {
			return err
		}
	}
	if b.state.totals != b.header.totals || b.total != b.header.digest {
		return fmt.Errorf("%w: the totals or the digest do not match the rows", ErrSnapshot)
	}
	return nil
}

func (b *builder) readHeader() error {
	c, err := b.frames.frame(frameHeader)
	if err != nil {
		return err
	}
	st := b.state
	if version := c.uvarint(); version != snapshotVersion {
		return fmt.Errorf("%w: version %d is unknown, this program reads %d", ErrSnapshot, version, snapshotVersion)
	}
	st.index, st.term, st.time = c.uvarint(), c.uvarint(), c.uvarint()
	st.stopwatch = Reading{Term: c.uvarint(), Elapsed: c.uvarint()}
	if c.flag() {
		st.identity = decodeIdentity(&c)
	}
	st.epoch, st.inherited = Epoch(c.uvarint()), c.uvarint()
	st.revisions, st.ownership, st.configuration.Index = readRevisions(&c), readOwnership(&c), c.uvarint()
	for _, members := range []*[]string{&st.configuration.Voters, &st.configuration.Learners} {
		for range c.count(1) {
			*members = append(*members, c.string())
		}
	}
	b.header.totals = totals{
		keys:            c.uvarint(),
		dataBytes:       c.uvarint(),
		idempotencyRows: c.uvarint(),
		locks:           c.uvarint(),
	}
	b.header.digest, b.header.slots, b.header.splitSnapshots = c.sum(), c.uvarint(), c.uvarint()
	if st.hiddenUpTo = c.uvarint(); st.hiddenUpTo > maxTime {
		c.fail()
	}
	b.header.writers = c.uvarint()
	if err := c.finish("header"); err != nil {
		return err
	}
	if st.identity == nil {
		if st.ownership.buckets != "" || b.header.slots > 0 || b.header.splitSnapshots > 0 || b.header.writers > 0 {
			return fmt.Errorf("%w: it has slots, but no identity", ErrSnapshot)
		}
		return nil
	}
	if err := st.identity.check(); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return nil
}

func (b *builder) table() error {
	c, err := b.frames.frame(frameTable)
	if err != nil {
		return err
	}
	t := &Table{Epoch: Epoch(c.uvarint()), Version: c.uvarint(), Shards: map[wire.Shard][]Member{}}
	for s := range wire.Shard(c.count(2)) {
		if t.Buckets = append(t.Buckets, c.buckets()); c.flag() {
			t.Shards[s] = decodeMembers(&c)
		}
	}
	for range c.count(5 + rangeBytes) {
		s := Split{Parent: wire.Shard(c.uvarint32()), NewShard: wire.Shard(c.uvarint32()), Epoch: Epoch(c.uvarint())}
		s.State, s.Buckets = SplitState(c.byte()), c.buckets()
		if t.Splits = append(t.Splits, s); max(s.Parent, s.NewShard) >= t.next() {
			c.fail()
		}
	}
	if t.next() > MaxShards || !CoversAllBuckets(t.Buckets) {
		c.fail()
	}
	decodeNodes(&c, t)
	decodeTokens(&c, t)
	decodeTableOptions(&c, t)
	b.state.table = t
	return c.finish("table")
}

// slot reads the next slot with its rows, and compares their digest with the one in its frame. The
// slots must be in ascending order.
func (b *builder) slot(last int) (Slot, error) {
	c, err := b.frames.frame(frameSlot)
	if err != nil {
		return 0, err
	}
	number := Slot(c.byte())
	s, revision := &b.state.slots[number], Revision(c.uvarint())
	rows, idempotencyRows, locks, decisions := c.uvarint(), c.uvarint(), c.uvarint(), c.uvarint()
	digest := c.sum()
	s.removals = readRemovals(&c, revision)
	if err := c.finish("slot"); err != nil {
		return 0, err
	}
	empty := revision == 0 && rows == 0 && idempotencyRows == 0 && locks == 0 && decisions == 0
	if int(number) <= last || empty || b.state.ownership.buckets.InSlot(number) == "" || revision > b.state.revision {
		return 0, fmt.Errorf("%w: slot %d is malformed or in the wrong order", ErrSnapshot, number)
	}
	s.revision = revision
	if err := b.fill(frameRows, rows, func(c *cursor) bool { return b.row(c, number, s) }); err != nil {
		return 0, err
	}
	if err := b.fill(frameIdempotencyRows, idempotencyRows, func(c *cursor) bool {
		return b.idempotencyRow(c, number, s)
	}); err != nil {
		return 0, err
	}
	if err := b.fill(frameLocks, locks, func(c *cursor) bool { return b.lock(c, number, s) }); err != nil {
		return 0, err
	}
	if err := b.fill(frameDecisions, decisions, func(c *cursor) bool { return b.decision(c, s) }); err != nil {
		return 0, err
	}
	if s.digest != digest {
		return 0, fmt.Errorf("%w: the digest of slot %d does not match its rows", ErrSnapshot, number)
	}
	b.total = b.total.plus(digest)
	return number, nil
}

// fill reads frames of one kind until it has read want rows in total. It refuses frames that do not
// end exactly where the writer would have ended them, because a state has only one encoding (S4).
func (b *builder) fill(kind byte, want uint64, read func(*cursor) bool) error {
	for want > 0 {
		c, err := b.frames.frame(kind)
		if err != nil {
			return err
		}
		size := len(c.b)
		for ; want > 0 && len(c.b) > 0 && size-len(c.b) < frameBytes; want-- {
			if !read(&c) || c.err != nil {
				return fmt.Errorf("%w: a row in frame %q is malformed or in the wrong order", ErrSnapshot, kind)
			}
		}
		b.progress.Store(b.size())
		if len(c.b) > 0 || size == 0 || (want > 0 && size < frameBytes) {
			return fmt.Errorf("%w: frame %q has the wrong length", ErrSnapshot, kind)
		}
	}
	return nil
}

func (b *builder) row(c *cursor, number Slot, s *slotContent) bool {
	key, value := c.bytes(), c.bytes()
	revision, created, modified := Revision(c.uvarint()), Revision(c.uvarint()), c.uvarint()
	expires := c.uvarint()
	last := s.rows.last()
	if (last != nil && bytes.Compare(key, last.key()) <= 0) || !b.belongsTo(number, key) {
		return false
	}
	if created < 1 || created > revision || revision > s.revision {
		return false
	}
	r := newRow(key, value, revision, created, modified, expires) // copies key and value out of the frame's buffer (S2)
	*s.rows.locate(key) = r
	b.state.add(s, r)
	return true
}

func (b *builder) belongsTo(slot Slot, key []byte) bool {
	return SlotOf(key) == slot && b.state.ownership.owns(key)
}

// transactionRow reads the fields of a lock or decision.
func (b *builder) transactionRow(c *cursor, kind byte, tree *rowTree) row {
	key, value := c.bytes(), c.bytes()
	revision, created, since, expires := c.uvarint(), c.uvarint(), c.uvarint(), c.uvarint()
	last := tree.last()
	if c.err != nil || revision+created+expires > 0 || since > b.state.time ||
		(last != nil && bytes.Compare(key, last.key()) <= 0) {
		return nil
	}
	return newRowOf(kind, key, value, 0, 0, since, 0) // copies key and value out of the frame's buffer (S2)
}

func (b *builder) lock(c *cursor, number Slot, s *slotContent) bool {
	r := b.transactionRow(c, hashLock, &s.locks)
	if r == nil || !b.belongsTo(number, r.key()) {
		return false
	}
	if l, err := decodeLock(r.value()); err != nil || !bytes.Equal(l.encode(), r.value()) {
		return false
	}
	b.state.addTo(&s.locks, s, r)
	b.state.locks++
	if present := s.rows.get(r.key()); present != nil && present.isExpiring() {
		s.removeExpiry(present)
	}
	return true
}

func (b *builder) decision(c *cursor, s *slotContent) bool {
	r := b.transactionRow(c, hashDecision, &s.decisions)
	if r == nil || len(r.key()) != len(TransactionID{}) {
		return false
	}
	if _, _, err := decodeDecision(r.value()); err != nil {
		return false
	}
	b.state.addTo(&s.decisions, s, r)
	return true
}

func (b *builder) idempotencyRow(c *cursor, number Slot, s *slotContent) bool {
	o := idempotencyRow(c.take(idempotencyRowSize))
	if c.err != nil || !o.valid() || (s.idempotencyRows.Len() > 0 && o.key() <= b.lastKey) {
		return false
	}
	b.lastKey = o.key()
	s.idempotencyRows.set(o)
	b.state.addIdempotencyRow(number, o)
	return true
}

func (b *builder) writerRow(c *cursor) bool {
	result, number, kept := idempotencyRow(c.take(idempotencyRowSize)), c.uvarint(), c.bytes()
	if c.err != nil || !result.valid() || number == 0 {
		return false
	}
	if last := b.state.writers.tree.last(); last != nil && result.key() <= writerRow(last).result().key() {
		return false
	}
	results := cursor{b: kept}
	if decodeKeptResults(&results); results.err != nil {
		return false
	}
	b.state.writers.set(newWriterRow(result, number, kept))
	return true
}

func (c *cursor) sum() sum {
	b := c.take(16)
	if c.err != nil {
		return sum{}
	}
	return toSum(b)
}

// finish returns an error if the frame was too short or has unread bytes.
func (c *cursor) finish(what string) error {
	if c.err == nil && len(c.b) > 0 {
		c.err = fmt.Errorf("%d bytes too many", len(c.b))
	}
	if c.err != nil {
		return fmt.Errorf("%w: %s: %w", ErrSnapshot, what, c.err)
	}
	return nil
}
