package store

// A split divides a slot if it hands over only some of the shard's buckets in it. That takes time
// in proportion to the rows, and writes must not wait for it. So a replica divides the slot before
// the split, from a view and in another goroutine. The split entry then only adds what has changed
// since. The result is the same without any preparation.

// division has the content of a slot in two parts. It is immutable.
type division struct {
	leaving PlaceSet     // in this slot
	source  *slotContent // as it was when the parts were made
	// The parts have rows, expiries, locks and decisions, with their bytes and digests.
	stays, leaves *slotContent
	divided       sum // the digest of all that in source
}

// divisions are by slot; nil: none.
type divisions [SlotCount]*division

// divide returns the division of a slot's content, which must be immutable. It takes time in
// proportion to what has changed since prepared, which may be nil.
func (prepared *divisions) divide(slot Slot, content *slotContent, leaving PlaceSet) *division {
	empty := new(slotContent)
	old := &division{leaving: leaving, source: empty, stays: empty, leaves: empty}
	if prepared != nil && prepared[slot] != nil && prepared[slot].leaving == leaving {
		old = prepared[slot]
	}
	d := &division{leaving: leaving, source: content, stays: new(old.stays.fork()), leaves: new(old.leaves.fork()), divided: old.divided}
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.rows }, row.key)
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.locks }, row.key)
	d.follow(old.source, func(s *slotContent) *rowTree { return &s.decisions }, primaryOfDecision)
	compareTrees(&old.source.expiries, &content.expiries, d.followExpiry)
	d.stays, d.leaves = freeze(d.stays), freeze(d.leaves)
	return d
}

// primaryOfDecision returns nil for a decision without keys.
func primaryOfDecision(r row) []byte {
	if _, keys, _ := decodeDecision(r.value()); len(keys) > 0 {
		return keys[0]
	}
	return nil
}

func (d *division) partOf(key []byte) *slotContent {
	if d.leaving.Has(PlaceOf(key)) {
		return d.leaves
	}
	return d.stays
}

// follow carries the changes of one tree since old over to the parts. A row belongs to the part of
// the key that keyOf returns; with nil, to both.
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

// complete returns one of the parts as the content of a slot. Idempotency rows and removals do not
// say which bucket they are about, so both parts get all of them. That is harmless: a repetition
// goes to the owner of its key, and removals may name too many keys.
func (d *division) complete(part *slotContent) slotContent {
	whole := *part
	whole.revision, whole.idempotencyRows, whole.removals = d.source.revision, d.source.idempotencyRows, d.source.removals
	whole.digest = part.digest.plus(d.source.digest.minus(d.divided))
	return whole.fork()
}

// dividedSlots is an iterator over the slots that a split of these places divides, each with what
// leaves it.
func (o *Ownership) dividedSlots(leaving PlaceSet) func(yield func(Slot, PlaceSet) bool) {
	return func(yield func(Slot, PlaceSet) bool) {
		for slot := range o.places.Without(leaving).Slots {
			if part := leaving.InSlot(slot); part != "" && !yield(slot, part) {
				return
			}
		}
	}
}

// PrepareSplit does the work of a split of these places in advance, as of the present view. It has
// no other effect than that the split is faster. The first call takes time in proportion to the
// rows in the slots that are divided, a further one to the changes since. Any goroutine may call
// it.
func (m *StateMachine) PrepareSplit(leaving PlaceSet) {
	v, earlier := m.View(), m.prepared.Load()
	if leaving.Without(v.Places()) != "" {
		return // the split has been executed
	}
	prepared := new(divisions)
	for slot, part := range v.ownership.dividedSlots(leaving) {
		prepared[slot] = earlier.divide(slot, v.slot(slot), part)
	}
	m.prepared.Store(prepared)
	if m.View().ownership != v.ownership { // too late, and nothing else would free the memory
		m.prepared.CompareAndSwap(prepared, nil)
	}
}
