package store

import (
	"cmp"
	"math"
	"slices"
)

// These constants say how long idempotency rows are kept, in ms of elapsed time. Rows older than
// IdempotencyLifetime are removed when their space is needed. If that frees too little, the slot
// being written also loses its oldest rows that are older than IdempotencyFloor. Younger rows are
// never removed. The values are part of the format, because all replicas must remove the same rows.
const (
	IdempotencyLifetime = 10 * 60 * 1000
	IdempotencyFloor    = 2 * 60 * 1000
)

// Quota identifies one of the quotas into which the memory for idempotency rows is divided. Each
// kind of write has its own quota, so that many writes of one kind cannot block the other kinds.
// The numbers are part of the format.
type Quota uint8

const (
	single    Quota = 0 // writes that were sent alone
	batched   Quota = 1 // writes sent together in one request, which can arrive at a much higher rate
	sequenced Quota = 2 // writes with sequence numbers, which need only one row per idempotency key
	// Quotas is the number of quotas.
	Quotas = 3
)

// Quota returns the quota against which the idempotency row of this write is counted.
func (c *Command) Quota() Quota {
	switch {
	case c.Number > 0:
		return sequenced
	case c.Batched:
		return batched
	}
	return single
}

// limit returns the maximum number of rows in this quota, over all slots of a shard that has the
// given number of bytes for idempotency rows.
func (of Quota) limit(bytes uint64) uint64 {
	return bytes / IdempotencyRowBytes * [Quotas]uint64{single: 10, batched: 4, sequenced: 2}[of] / 16
}

// period is the resolution of the age of a row, in elapsed time. Rows of one period are removed
// together.
const period = 10 * 1000 // ms

func periodOf(time uint64) uint32 { return uint32(min(time/period, math.MaxUint32)) }

// before returns the earliest period that may contain rows younger than age, in ms. All rows of
// earlier periods are at least that old.
func before(now uint32, age uint32) uint32 { return now - min(now, age/period) }

// idempotencyUsage counts the idempotency rows. Snapshots do not contain it, as it follows from the
// rows.
type idempotencyUsage struct {
	rows  [Quotas]uint64 // of all slots
	slots [SlotCount][Quotas]slotUsage
}

type slotUsage struct {
	rows uint64
	ages []periodCount // the oldest first; no count is 0
}

type periodCount struct{ period, rows uint32 }

// copy copies the counts of slot s from another shard.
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
	r.slots[s] = [Quotas]slotUsage{}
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
	r.rows[o.quota()]++
	in := &r.slots[s][o.quota()]
	in.rows++
	i, found := slices.BinarySearchFunc(in.ages, o.period(), periodCount.compare)
	if !found {
		in.ages = slices.Insert(in.ages, i, periodCount{period: o.period()})
	}
	in.ages[i].rows++
}

func (r *idempotencyUsage) take(s Slot, o idempotencyRow) {
	r.rows[o.quota()]--
	in := &r.slots[s][o.quota()]
	in.rows--
	i, _ := slices.BinarySearchFunc(in.ages, o.period(), periodCount.compare)
	if in.ages[i].rows--; in.ages[i].rows == 0 {
		in.ages = slices.Delete(in.ages, i, i+1)
	}
}

// forget subtracts all rows of the periods before end and returns their number.
func (r *idempotencyUsage) forget(s Slot, of Quota, end uint32) (gone uint64) {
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

// slotThreshold limits the rows of one slot to this multiple of the number of rows that are still
// free.
const slotThreshold = 8

// fits reports whether a slot may have one more row. A slot's limit is proportional to the free
// space in the whole quota. So heavy writing to a few slots can use most of the space but never all
// of it, and writes to other slots continue. The method comes from the shared buffers of network
// switches (Choudhury and Hahne, Dynamic Queue Length Thresholds, 1998).
func (r *idempotencyUsage) fits(s Slot, of Quota, limit uint64) bool {
	free := limit - min(limit, r.rows[of])
	return r.slots[s][of].rows < slotThreshold*free
}

// oldest returns the first period such that the periods before it contain at least a sixteenth of
// the slot's rows in the given quota.
func (r *idempotencyUsage) oldest(s Slot, of Quota) (end uint32) {
	in, sum := &r.slots[s][of], uint64(0)
	for _, a := range in.ages {
		if end, sum = a.period+1, sum+uint64(a.rows); sum >= in.rows/16 {
			break
		}
	}
	return end
}

// makeSpace reports whether slot s may have one more row in the given quota, and removes old rows
// if necessary. It first removes the rows of all slots that are older than IdempotencyLifetime, and
// then the oldest rows of s, if they are older than IdempotencyFloor.
func (m *StateMachine) makeSpace(s Slot, of Quota) bool {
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

// forget removes the idempotency rows of one slot and quota that were written in periods before
// end. It has to read every idempotency row of the slot, at about 50 ns each. That cost is
// amortized: rows past their lifetime are removed at most once per period, and younger rows are
// removed a sixteenth at a time.
func (m *StateMachine) forget(s Slot, of Quota, end uint32) {
	gone := m.state.usage.forget(s, of, end)
	if gone == 0 {
		return
	}
	slot, digests := m.touch(s), sum{}
	slot.idempotencyRows.remove(func(o idempotencyRow) bool {
		if o.quota() != of || o.period() >= end {
			return false
		}
		digests = digests.plus(idempotencyRowSum(s, o))
		return true
	})
	slot.digest = slot.digest.minus(digests)
	m.state.idempotencyRows -= gone
}
