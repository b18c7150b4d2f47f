package store

import "slices"

// DryRun returns the result that the state machine would give for c, provided that applying c next
// would change nothing. It reports false if c would change something, or if the view cannot tell.
//
// A refused write with a new idempotency key does change the state, because the refusal is stored
// under the idempotency key. Otherwise a delayed copy of the request could be executed after its
// sender was told that it was refused.
func (v *View) DryRun(c *Command) (Result, bool) {
	switch {
	case c.Kind.writesKey():
		return v.dryRunWrite(c)
	case c.Kind == CommandPrepareRestore:
		return v.dryRunPreparation(c.BaseRevision)
	case c.Kind == CommandRegisterShard:
		return v.dryRunRegistration(c)
	}
	return Result{}, false
}

func (v *View) dryRunWrite(c *Command) (Result, bool) {
	if v.identity == nil {
		return Result{Code: Uninitialised}, true
	}
	if !v.Owns(c.Key) {
		return v.ownership.notOwner(BucketOf(c.Key), v.epoch), true
	}
	r := Result{Slot: SlotOf(c.Key), Epoch: v.epoch}
	slot := v.slot(r.Slot)
	if slot.isLocked(c.Key) || (v.HasHiddenRows() && v.hides(slot.rows.get(c.Key))) {
		return Result{}, false
	}
	if c.Kind == CommandRestore {
		return c.dryRunRestore(v.restore, slot, r)
	}
	if c.IdempotencyKey != "" {
		return slot.dryRunRepetition(c, r, v.inherited)
	}
	if c.Kind == CommandPut && c.Condition == Always {
		return Result{}, false
	}
	current := slot.rows.get(c.Key)
	switch {
	case !c.holds(current):
		r.Code = PreconditionFailed
		if current != nil {
			r.Revision = current.revision()
		}
	case c.Kind == CommandIncrement:
		if _, r.Code = c.sum(current); r.Code == Incremented {
			return Result{}, false
		}
		if current != nil {
			r.Revision = current.revision()
		}
	case c.Kind != CommandPut && current == nil:
		r.Code = NotFound
	default:
		return Result{}, false
	}
	return r, true
}

// dryRunRepetition is DryRun for a write with an idempotency key. It has a result only if the
// idempotency key is known and the write is refused. Two cases are left to the state machine:
// IdempotencyGap, because the missing write may still arrive, and the repetition of an applied
// write, because it is rare.
func (s *slotContent) dryRunRepetition(c *Command, r Result, inherited uint64) (Result, bool) {
	first := s.idempotencyRows.get(idempotencyHash(c.IdempotencyKey))
	if first == nil || c.Number > MaxNumber {
		return Result{}, false
	}
	check := newHasher().fingerprint(c)
	if c.Number > 0 {
		check = c.Number<<checkBits | check>>(64-checkBits)
	}
	if first.check() == check && (first.quota() == sequenced) == (c.Number > 0) {
		return first.replay(r, inherited), !first.code().Applied()
	}
	r.Code = c.checkNumber(first)
	return r, r.Code == IdempotencyMismatch || r.Code == IdempotencyPassed
}

// Remembers reports whether there is a row for the idempotency key of a write.
func (v *View) Remembers(c *Command) bool {
	return v.slot(SlotOf(c.Key)).idempotencyRows.get(idempotencyHash(c.IdempotencyKey)) != nil
}

// IsRepetition reports whether a write would be skipped because its idempotency key was used
// before. For a write with a sequence number, that requires that the same or a higher number was
// executed.
func (v *View) IsRepetition(c *Command) bool {
	if c.IdempotencyKey == "" {
		return false
	}
	first := v.slot(SlotOf(c.Key)).idempotencyRows.get(idempotencyHash(c.IdempotencyKey))
	return first != nil && (c.Number == 0 || c.Number <= first.number())
}

func (v *View) dryRunRegistration(c *Command) (Result, bool) {
	r := Result{Code: OK, Epoch: v.epoch}
	switch {
	case v.identity == nil:
		return Result{Code: Uninitialised}, true
	case v.table == nil:
		r.Code = NotOwner
	case c.Shard >= v.table.next():
		r.Code = IdentityMismatch
	default:
		current, known := v.table.Shards[c.Shard]
		return r, known && slices.Equal(current, c.Members)
	}
	return r, true
}
