package store

// View is the state of the state machine after one entry. It is immutable (S1), so any number of
// goroutines can read it for as long as they like.
type View struct {
	position
	totals
	revisions
	identity       *Identity
	epoch          Epoch
	ownership      *Ownership
	replaced       uint64
	inherited      uint64
	nextExpiry     uint64 // see state
	nextDeadline   uint64
	hiddenUpTo     uint64
	configuration  Configuration
	splitSnapshots []*SplitSnapshot
	table          *Table
	writers        writerRows
	changes        changeEnd
	restores       uint64 // how many snapshots the state machine has restored
	groups         [groupCount]*slotGroup
}

// The 256 slots are arranged in 16 groups of 16, so that publishing a view after a small entry
// copies only a few pointers.
const (
	groupSize  = 16
	groupCount = SlotCount / groupSize
)

type slotGroup [groupSize]*slotContent

func emptyView() *View {
	var group slotGroup
	empty := new(slotContent)
	for i := range group {
		group[i] = empty
	}
	v := &View{ownership: new(Ownership)}
	for i := range v.groups {
		v.groups[i] = &group
	}
	return v
}

// next returns the view of st. Only the slots in dirty have changed since v.
func (v *View) next(st *state, dirty []Slot) *View {
	n := &View{
		position:       st.position,
		totals:         st.totals,
		revisions:      st.revisions,
		identity:       st.identity,
		epoch:          st.epoch,
		ownership:      st.ownership,
		nextDeadline:   st.nextDeadline,
		hiddenUpTo:     st.hiddenUpTo,
		replaced:       st.replaced,
		inherited:      st.inherited,
		nextExpiry:     st.nextExpiry,
		configuration:  st.configuration,
		splitSnapshots: st.splitSnapshots,
		table:          st.table,
		writers:        st.writers.freeze(),
		groups:         v.groups,
	}
	for _, s := range dirty {
		g := s / groupSize
		if n.groups[g] == v.groups[g] {
			group := *v.groups[g]
			n.groups[g] = &group
		}
		n.groups[g][s%groupSize] = freeze(&st.slots[s])
	}
	return n
}

// freeze returns an immutable copy of a slot, in O(1).
func freeze(s *slotContent) *slotContent {
	return &slotContent{
		revision: s.revision, dataBytes: s.dataBytes, digest: s.digest,
		rows: s.rows.freeze(), expiries: s.expiries.freeze(), idempotencyRows: s.idempotencyRows.freeze(),
		locks: s.locks.freeze(), decisions: s.decisions.freeze(), removals: s.removals,
	}
}

func (v *View) slot(s Slot) *slotContent { return v.groups[s/groupSize][s%groupSize] }

// Index returns the log index of the last applied entry.
func (v *View) Index() uint64 { return v.index }

// Term returns the Raft term of the last applied entry.
func (v *View) Term() uint64 { return v.term }

// Elapsed returns the state machine's time, in ms. It advances only when entries are applied. Only
// differences between two values are meaningful.
func (v *View) Elapsed() uint64 { return v.time }

// Epoch returns the newest epoch of the slot table that this state machine knows; 0 before the
// first init.
func (v *View) Epoch() Epoch { return v.epoch }

// Keys returns the number of keys in all slots.
func (v *View) Keys() uint64 { return v.keys }

// Bytes returns the sum of DataBytes, WriterBytes and IdempotencyBytes.
func (v *View) Bytes() uint64 { return v.dataBytes + v.WriterBytes() + v.IdempotencyBytes() }

// KeptBy returns an upper bound for the extra memory, in bytes, that holding the view older keeps
// alive in addition to v. That memory consists of the rows that were replaced or deleted between
// the two views.
func (v *View) KeptBy(older *View) uint64 {
	return min(v.replaced-older.replaced, older.dataBytes+older.SplitSnapshotBytes())
}

// DataBytes returns the size of the rows, locks and decisions in this shard. Each counts with its
// key, its value and RowOverhead. An expiring row also counts a copy of its key and ExpiryOverhead.
func (v *View) DataBytes() uint64 { return v.dataBytes }

// IdempotencyBytes returns the size of the idempotency rows: IdempotencyRowBytes for each.
func (v *View) IdempotencyBytes() uint64 { return v.idempotencyRows * IdempotencyRowBytes }

// SplitSnapshotBytes returns the size of all split snapshots, see SplitSnapshot.Bytes.
func (v *View) SplitSnapshotBytes() uint64 { return splitSnapshotBytes(v.splitSnapshots) }

// SplitSnapshots returns the initial states that this shard still keeps for shards that were split
// off from it, sorted by shard number. The list is read only.
func (v *View) SplitSnapshots() []*SplitSnapshot { return v.splitSnapshots }

// Configuration returns the members of the shard's Raft group as of Index.
func (v *View) Configuration() Configuration { return v.configuration }

// Identity returns the identity of the state machine. It reports false before the first init.
func (v *View) Identity() (Identity, bool) {
	if v.identity == nil {
		return Identity{}, false
	}
	return *v.identity, true
}

// SlotSize returns the number of keys in a slot, and their size as in DataBytes.
func (v *View) SlotSize(s Slot) (keys, bytes uint64) {
	return uint64(v.slot(s).rows.Len()), v.slot(s).dataBytes
}

// BucketSizes returns the size of the rows in each bucket of a slot, counted as in DataBytes, or
// nil if the slot has no rows. It reads every row of the slot.
func (v *View) BucketSizes(s Slot) (sizes []uint64) {
	if rows := &v.slot(s).rows; rows.Len() > 0 {
		sizes = make([]uint64, BucketsPerSlot)
		rows.scan(func(r row) bool {
			sizes[BucketOf(r.key()).NumberInSlot()] += rowBytes(r)
			return true
		})
	}
	return sizes
}

// Get returns the row of a key. It reports false if the key is absent or this shard does not own
// it.
func (v *View) Get(key []byte) (Row, bool) {
	r := v.slot(SlotOf(key)).rows.get(key)
	if r == nil || v.hides(r) {
		return Row{}, false
	}
	return r.public(), true
}

// IdempotencyRows returns the stored results for an idempotency key, one for each slot that knows
// the idempotency key, in slot order. An empty result does not prove that the request was not
// executed, because old rows are removed.
func (v *View) IdempotencyRows(idempotencyKey string) []IdempotencyRow {
	var found []IdempotencyRow
	key := idempotencyHash(idempotencyKey)
	for s := range SlotCount {
		if o := v.slot(Slot(s)).idempotencyRows.get(key); o != nil {
			found = append(found, o.public(Slot(s), v.inherited))
		}
	}
	return found
}

// SlotRevision returns the revision of the last change in a slot; 0 if there was none.
func (v *View) SlotRevision(s Slot) Revision { return v.slot(s).revision }

// Digest returns the sum of the digests of all slots, writers and split snapshots.
func (v *View) Digest() Digest { return v.total().digest() }

func (v *View) total() sum {
	total := v.writers.digest
	for s := range SlotCount {
		total = total.plus(v.slot(Slot(s)).digest)
	}
	for _, p := range v.splitSnapshots {
		total = total.plus(p.digest())
	}
	return total
}

// Table returns the slot table. It reports false except at shard 0 after the first init.
func (v *View) Table() (Table, bool) {
	if v.table == nil {
		return Table{}, false
	}
	return *v.table, true
}
