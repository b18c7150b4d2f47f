package store

// A split divides a slot if it hands over only some of the buckets that the shard owns in that
// slot. Dividing takes time proportional to the number of rows, and writes must not wait that long.
// So each replica divides the slot ahead of the split, working from a view in another goroutine.
// The split entry then only has to apply what has changed since that view. The result is the same
// with or without this preparation.

// division is the content of a slot, divided into the part that stays with the shard and the part
// that leaves for the new shard. It is immutable.
type division struct {
	leaving BucketSet    // the buckets of this slot that go to the new shard
	source  *slotContent // the slot's content from which the parts were made
	// The two parts hold only rows, expiries, locks and decisions, with their sizes and digests.
	// complete adds the rest.
	stays, leaves *slotContent
	divided       sum // the digest of the rows, locks and decisions of source
}

// divisions holds the prepared division of each slot, or nil for a slot that has none.
type divisions [SlotCount]*division

// divide divides a slot's content, which must be immutable. If the receiver has a matching division
// of the slot, divide starts from that division, and takes time proportional to the changes since
// it was made. The receiver may be nil.
func (prepared *divisions) divide(slot Slot, content *slotContent, leaving BucketSet) *division {
	empty := new(slotContent)
	old := &division{leaving: leaving, source: empty, stays: empty, leaves: empty}
	if prepared != nil && prepared[slot] != nil && prepared[slot].leaving == leaving {
		old = prepared[slot]
	}
	d := &division{
		leaving: leaving,
		source:  content,
		stays:   new(old.stays.fork()),
		leaves:  new(old.leaves.fork()),
		divided: old.divided,
	}
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.rows }, row.key)
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.locks }, row.key)
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.decisions }, primaryOfDecision)
	compareTrees(&old.source.expiries, &content.expiries, d.followExpiry)
	d.stays, d.leaves = freeze(d.stays), freeze(d.leaves)
	return d
}

// primaryOfDecision returns the primary key of a decision's transaction, or nil if the decision
// lists no keys.
func primaryOfDecision(r row) []byte {
	if _, keys, _ := decodeDecision(r.value()); len(keys) > 0 {
		return keys[0]
	}
	return nil
}

func (d *division) partOf(key []byte) *slotContent {
	if d.leaving.Has(BucketOf(key)) {
		return d.leaves
	}
	return d.stays
}

// follow applies the differences between old and d.source in one tree to the two parts. Each row
// goes to the part that owns the key returned by keyOf, or to both parts if keyOf returns nil.
func (d *division) follow(old *slotContent, tree func(*slotContent) *rowTree, keyOf func(row) []byte) {
	partsOf := func(r row) [2]*slotContent {
		if key := keyOf(r); key != nil {
			return [2]*slotContent{d.partOf(key)}
		}
		return [2]*slotContent{d.stays, d.leaves}
	}
	compareTrees(tree(old), tree(d.source), func(r row, isNew bool) {
		digest, bytes := r.digest(), rowBytes(r)
		if !isNew {
			digest, bytes = sum{}.minus(digest), -bytes
		}
		d.divided = d.divided.plus(digest)
		for _, part := range partsOf(r) {
			if part != nil {
				part.digest, part.dataBytes = part.digest.plus(digest), part.dataBytes+bytes
				tree(part).follow(r, isNew)
			}
		}
	})
}

func (d *division) followExpiry(r row, isNew bool) {
	d.partOf(r.key()[expiryField:]).expiries.follow(r, isNew)
}

// complete turns one of the two parts into the full content of a slot. Idempotency rows and
// removals do not record their bucket, so both parts get all of them. That is harmless, because a
// repeated write is routed to the shard that owns its key, and because removals is allowed to
// include keys that were not removed.
func (d *division) complete(part *slotContent) slotContent {
	whole := *part
	whole.revision = d.source.revision
	whole.idempotencyRows = d.source.idempotencyRows
	whole.removals = d.source.removals
	whole.digest = part.digest.plus(d.source.digest.minus(d.divided))
	return whole.fork()
}

// dividedSlots iterates over the slots that a split of the buckets in leaving would divide. With
// each slot it yields the buckets that leave that slot.
func (o *Ownership) dividedSlots(leaving BucketSet) func(yield func(Slot, BucketSet) bool) {
	return func(yield func(Slot, BucketSet) bool) {
		for slot := range o.buckets.Without(leaving).Slots {
			if part := leaving.InSlot(slot); part != "" && !yield(slot, part) {
				return
			}
		}
	}
}

// PrepareSplit does most of the work of handing over the buckets in leaving in advance, using the
// current view. Its only effect is to make the split entry faster. The first call takes time
// proportional to the number of rows in the divided slots; later calls take time proportional to
// the changes since the previous call. Any goroutine may call it.
func (m *StateMachine) PrepareSplit(leaving BucketSet) {
	v, earlier := m.View(), m.prepared.Load()
	if leaving.Without(v.Buckets()) != "" {
		return // the split has already been applied
	}
	prepared := new(divisions)
	for slot, part := range v.ownership.dividedSlots(leaving) {
		prepared[slot] = earlier.divide(slot, v.slot(slot), part)
	}
	m.prepared.Store(prepared)
	// If the split was applied meanwhile, drop the preparation, because nothing else would free it.
	if m.View().ownership != v.ownership {
		m.prepared.CompareAndSwap(prepared, nil)
	}
}
