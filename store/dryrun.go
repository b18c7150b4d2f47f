package store

import "slices"

// DryRun returns the result that the state machine would give for c, provided that applying c next
// would change nothing. It reports false if c would change something, or if the view cannot tell.
//
// A refused write with a new write id or idempotency key does change the state, because the refusal
// is stored; see executeOnce.
func (v *View) DryRun(c *Command) (Result, bool) {
	switch {
	case c.Kind.writesKey():
		return v.dryRunWrite(c)
	case c.Kind == CommandPrepareRestore:
		return v.dryRunPreparation(c.BaseRevision)
	case c.Kind == CommandRegisterShard:
		return c.dryRunRegistration(v)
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
	if c.IsRepeatable() {
		return c.dryRunRepetition(v, r)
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

// dryRunRepetition is DryRun for a write with a write id or an idempotency key. It has a result
// only if a stored result answers the write, and the write is refused. Two cases are left to the
// state machine: WriteIDGap, because the missing write may still arrive, and the repetition of an
// applied write, because it is rare.
func (c *Command) dryRunRepetition(v *View, r Result) (Result, bool) {
	var isAnswered bool
	if c.hasWriteID() {
		r, isAnswered = v.writers.get(c.WriteID.Writer).answer(c, r, v.inherited)
	} else {
		r, isAnswered = v.slot(r.Slot).idempotencyRowOf(c).answer(c, r, v.inherited)
	}
	return r, isAnswered && !r.Code.Applied()
}

func (c *Command) dryRunRegistration(v *View) (Result, bool) {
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
