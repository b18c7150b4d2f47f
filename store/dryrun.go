package store

import "slices"

// DryRun returns the result of a command that would change nothing if it were applied next. It is
// the result that the state machine would give. It reports false if the command would change
// something, or if the view can't tell. A refused write with a new idempotency key does change
// something: the refusal is stored with the key. Otherwise a delayed copy of the request could be
// executed after its sender got the refusal.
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
		return v.ownership.notOwner(PlaceOf(c.Key), v.epoch), true
	}
	r := Result{Slot: SlotOf(c.Key), Epoch: v.epoch}
	slot := v.slot(r.Slot)
	if slot.isLocked(c.Key) || v.HasHiddenRows() && v.hides(slot.rows.get(c.Key)) {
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
	present := slot.rows.get(c.Key)
	switch {
	case !c.holds(present):
		r.Code = PreconditionFailed
		if present != nil {
			r.Revision = present.revision()
		}
	case c.Kind == CommandIncrement:
		if _, r.Code = c.sum(present); r.Code == Incremented {
			return Result{}, false
		}
		if present != nil {
			r.Revision = present.revision()
		}
	case c.Kind != CommandPut && present == nil:
		r.Code = NotFound
	default:
		return Result{}, false
	}
	return r, true
}

// dryRunRepetition handles writes whose idempotency key is known and which are refused. It
// leaves two cases to the state machine: IdempotencyGap, as the missing write may still arrive, and
// the repetition of a write that was applied, as it is rare.
func (s *slotContent) dryRunRepetition(c *Command, r Result, inherited uint64) (Result, bool) {
	first := s.idempotencyRows.get(idempotencyHash(c.IdempotencyKey))
	if first == nil || c.Number > MaxNumber {
		return Result{}, false
	}
	check := newHasher().fingerprint(c)
	if c.Number > 0 {
		check = c.Number<<checkBits | check>>(64-checkBits)
	}
	if first.check() == check && (first.share() == sequenced) == (c.Number > 0) {
		return first.replay(r, inherited), !first.code().Applied()
	}
	r.Code = c.checkNumber(first)
	return r, r.Code == IdempotencyMismatch || r.Code == IdempotencyPassed
}

// Remembers reports whether there is a row for the idempotency key of a write.
func (v *View) Remembers(c *Command) bool {
	return v.slot(SlotOf(c.Key)).idempotencyRows.get(idempotencyHash(c.IdempotencyKey)) != nil
}

// IsRepetition reports whether a write would not be executed, because its idempotency key and its
// number were used before.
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
		present, known := v.table.Shards[c.Shard]
		return r, known && slices.Equal(present, c.Members)
	}
	return r, true
}
