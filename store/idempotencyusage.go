package store

import (
	"cmp"
	"math"
	"slices"
)

// How long idempotency rows are kept, in ms of elapsed time. Rows older than IdempotencyLifetime
// are removed when their space is needed. If that is not enough, rows of the slot that are older
// than IdempotencyFloor are removed, too; younger rows never are. All this is part of the format:
// replicas must remove the same rows.
const (
	IdempotencyLifetime = 10 * 60 * 1000
	IdempotencyFloor    = 2 * 60 * 1000
)

// Share is a part of the memory for idempotency rows. Each kind of writes has its own share, so
// that many writes of one kind do not block the others. The numbers are part of the format.
type Share uint8

const (
	single    Share = 0 // writes that were sent alone
	batched   Share = 1 // writes that were sent with others in one request; these can be much faster
	sequenced Share = 2 // one row for all writes under one key
	// Shares is the number of shares.
	Shares = 3
)

// Share returns the share that holds the row of a write with an idempotency key.
func (c *Command) Share() Share {
	switch {
	case c.Number > 0:
		return sequenced
	case c.Batched:
		return batched
	}
	return single
}

// limit is the maximum number of rows of a share, for all slots of a shard together.
func (of Share) limit(bytes uint64) uint64 {
	return bytes / IdempotencyRowBytes * [Shares]uint64{single: 10, batched: 4, sequenced: 2}[of] / 16
}

// period is the resolution of the age of a row, in elapsed time. Rows of one period are removed
// together.
const period = 10 * 1000 // ms

func periodOf(time uint64) uint32 { return uint32(min(time/period, math.MaxUint32)) }

// before returns the first period whose rows have not all reached an age, in ms.
func before(now uint32, age uint32) uint32 { return now - min(now, age/period) }

// idempotencyUsage counts the idempotency rows. Snapshots do not contain it, as it follows from the
// rows.
type idempotencyUsage struct {
	rows  [Shares]uint64 // of all slots
	slots [SlotCount][Shares]slotUsage
}

type slotUsage struct {
	rows uint64
	ages []periodCount // the oldest first; no count is 0
}

type periodCount struct{ period, rows uint32 }

// copy takes over the counts of a slot from another shard.
func (r *idempotencyUsage) copy(s Slot, from *idempotencyUsage) {
	for of, counts := range from.slots[s] {
		r.rows[of] += counts.rows
		r.slots[s][of] = slotUsage{counts.rows, slices.Clone(counts.ages)}
	}
}

// clear drops the counts of a slot.
func (r *idempotencyUsage) clear(s Slot) {
	for of, counts := range r.slots[s] {
		r.rows[of] -= counts.rows
	}
	r.slots[s] = [Shares]slotUsage{}
}

func (r *idempotencyUsage) clone() idempotencyUsage {
	c := *r
	for s := range c.slots {
		for of := range c.slots[s] {
			c.slots[s][of].ages = slices.Clone(c.slots[s][of].ages)
		}
	}
	return c
}

func (a periodCount) compare(period uint32) int { return cmp.Compare(a.period, period) }

func (r *idempotencyUsage) add(s Slot, o idempotencyRow) {
	r.rows[o.share()]++
	in := &r.slots[s][o.share()]
	in.rows++
	i, found := slices.BinarySearchFunc(in.ages, o.period(), periodCount.compare)
	if !found {
		in.ages = slices.Insert(in.ages, i, periodCount{period: o.period()})
	}
	in.ages[i].rows++
}

func (r *idempotencyUsage) take(s Slot, o idempotencyRow) {
	r.rows[o.share()]--
	in := &r.slots[s][o.share()]
	in.rows--
	i, _ := slices.BinarySearchFunc(in.ages, o.period(), periodCount.compare)
	if in.ages[i].rows--; in.ages[i].rows == 0 {
		in.ages = slices.Delete(in.ages, i, i+1)
	}
}

// forget subtracts all rows of the periods before end and returns their number.
func (r *idempotencyUsage) forget(s Slot, of Share, end uint32) (gone uint64) {
	in := &r.slots[s][of]
	n := 0
	for ; n < len(in.ages) && in.ages[n].period < end; n++ {
		gone += uint64(in.ages[n].rows)
	}
	in.ages = slices.Delete(in.ages, 0, n)
	in.rows -= gone
	r.rows[of] -= gone
	return gone
}

// slotThreshold limits the rows of one slot to so many times the number of free rows.
const slotThreshold = 8

// fits reports whether a slot can have one more row. The limit of a slot is proportional to the
// free space of all: many writes to a few slots can use most of the space, but never all of it, so
// writes to other slots continue. The method comes from shared buffers of network switches
// (Choudhury and Hahne, Dynamic Queue Length Thresholds, 1998).
func (r *idempotencyUsage) fits(s Slot, of Share, limit uint64) bool {
	free := limit - min(limit, r.rows[of])
	return r.slots[s][of].rows < slotThreshold*free
}

// oldest returns the end of the periods with the oldest sixteenth of a slot's rows.
func (r *idempotencyUsage) oldest(s Slot, of Share) (end uint32) {
	in, sum := &r.slots[s][of], uint64(0)
	for _, a := range in.ages {
		if end, sum = a.period+1, sum+uint64(a.rows); sum >= in.rows/16 {
			break
		}
	}
	return end
}

// makeSpace reports whether a slot can have one more row of a share. If necessary it removes rows:
// first those of all slots that are older than IdempotencyLifetime, then the oldest of this slot.
func (m *StateMachine) makeSpace(s Slot, of Share) bool {
	r, now := &m.state.usage, periodOf(m.state.time)
	limit := of.limit(m.state.identity.IdempotencyBytes)
	if r.fits(s, of, limit) {
		return true
	}
	for t := range SlotCount {
		m.forget(Slot(t), of, before(now, IdempotencyLifetime))
	}
	if !r.fits(s, of, limit) {
		m.forget(s, of, min(before(now, IdempotencyFloor), r.oldest(s, of)))
	}
	return r.fits(s, of, limit)
}

// forget removes the rows of a slot and share from all periods before end. It reads every row of
// the slot, about 50 ns each. This happens at most once in a period for expired rows, and otherwise
// once for a sixteenth of the rows.
func (m *StateMachine) forget(s Slot, of Share, end uint32) {
	gone := m.state.usage.forget(s, of, end)
	if gone == 0 {
		return
	}
	slot, digests := m.touch(s), sum{}
	slot.idempotencyRows.remove(func(o idempotencyRow) bool {
		if o.share() != of || o.period() >= end {
			return false
		}
		digests = digests.plus(idempotencyRowSum(s, o))
		return true
	})
	slot.digest = slot.digest.minus(digests)
	m.state.idempotencyRows -= gone
}
