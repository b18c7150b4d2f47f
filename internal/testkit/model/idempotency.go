package model

import (
	"bytes"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/kvorum/kvorum/store"
)

const (
	requestBytes = 56        // what one request uses of the capacity Identity.IdempotencyBytes
	maxNumber    = 1<<40 - 1 // highest sequence number of a write
	period       = 10_000    // granularity of a request's age, in ms
)

// RequestID identifies a request by its idempotency key and its slot, because idempotency keys are
// unique only within a slot.
type RequestID struct {
	Slot store.Slot
	Key  string
}

// Request is the remembered write of an idempotency key. This is the first write that used the
// idempotency key or, for writes with sequence numbers, the latest one.
type Request struct {
	command     *store.Command
	fingerprint [32]byte // only for Digest
	result      store.Result
	index, term uint64 // index includes Shard.inherited
	period      uint64
	wallSeconds uint64
}

// share is the quota of the request capacity that is reserved for one class of writes: sequenced,
// batched or single.
type share struct {
	number     byte
	sixteenths uint64
}

func shareOf(c *store.Command) share {
	switch {
	case c.Number > 0:
		return share{2, 2}
	case c.Batched:
		return share{1, 4}
	}
	return share{0, 10}
}

func (s *Shard) requestID(c *store.Command) RequestID {
	return RequestID{slotOf(string(c.Key)), c.IdempotencyKey}
}

// once executes a command, at most once for each idempotency key. Writes with sequence numbers all
// use the same idempotency key. Their numbers must increase, and the write with the number c.After
// must already have been executed.
func (s *Shard) once(c *store.Command, execute func(*store.Command) store.Result) store.Result {
	if c.IdempotencyKey == "" {
		return execute(c)
	}
	if first, isRepeated := s.firstResult(c); isRepeated {
		return first
	}
	id, lastNumber := s.requestID(c), uint64(0)
	last, isKnown := s.Requests[id]
	if isKnown {
		lastNumber = last.command.Number
	}
	switch {
	case c.Number > maxNumber, isKnown && (c.Number == 0 || lastNumber == 0 || c.Number == lastNumber):
		return store.Result{Code: store.IdempotencyMismatch}
	case c.Number < lastNumber:
		return store.Result{Code: store.IdempotencyPassed}
	case c.After > lastNumber:
		return store.Result{Code: store.IdempotencyGap}
	case !isKnown && !s.freeCapacity(id.Slot, shareOf(c)):
		return store.Result{Code: store.IdempotencyFull}
	}
	r := execute(c)
	s.Requests[id] = &Request{
		c, fingerprint(c), r, s.inherited + s.Index, s.Term, s.Elapsed / period, min(s.wallClock/1000, math.MaxUint32),
	}
	return r
}

// firstResult returns the reply to a command that repeats a remembered request.
func (s *Shard) firstResult(c *store.Command) (r store.Result, isRepeated bool) {
	id := s.requestID(c)
	if first := s.Requests[id]; first == nil || !isSameRequest(first.command, c) {
		return r, false
	}
	row := s.IdempotencyRow(id)
	return store.Result{
		Code:        row.Result.Code,
		Revision:    row.Result.Revision,
		Number:      row.Result.Number,
		Replayed:    true,
		ReplayIndex: row.Index,
		ReplayTerm:  row.Term,
	}, true
}

func isSameRequest(a, b *store.Command) bool {
	return requestKind(a) == requestKind(b) && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		a.Condition == b.Condition && a.Revision == b.Revision && a.Number == b.Number &&
		a.TTL == b.TTL && a.Deadline == b.Deadline && a.Step == b.Step && reflect.DeepEqual(a.Bounds, b.Bounds)
}

// requestKind returns the kind by which requests are compared. All commands of a transaction count
// as the same kind.
func requestKind(c *store.Command) store.CommandKind {
	if c.Transaction != nil {
		return store.CommandTransact
	}
	return c.Kind
}

// IdempotencyRow returns what the shard reports about a request, which must be in Requests.
func (s *Shard) IdempotencyRow(id RequestID) store.IdempotencyRow {
	q := s.Requests[id]
	row := store.IdempotencyRow{
		Slot: id.Slot, Time: q.wallSeconds * 1000, Number: q.command.Number,
		Result: store.Result{Slot: id.Slot, Code: q.result.Code, Revision: q.result.Revision, Number: q.result.Number},
	}
	switch {
	case q.result.Code == store.Incremented: // the row of an increment stores the sum instead of a log position
	case q.index <= s.inherited: // the request came from the parent shard, as part of this shard's first state
		row.Index, row.Term = 1, 1
	default:
		row.Index, row.Term = q.index-s.inherited, q.term
	}
	return row
}

// freeCapacity reports whether the slot can store one more request of the given quota. If it
// cannot, freeCapacity first forgets the quota's requests that are older than 10 minutes. If that
// is not enough, it forgets those among the slot's oldest sixteenth that are older than 2 minutes.
func (s *Shard) freeCapacity(slot store.Slot, of share) bool {
	if s.hasCapacity(slot, of) {
		return true
	}
	isOlder := func(q *Request, age uint64) bool {
		return shareOf(q.command) == of && q.period+age/period < s.Elapsed/period
	}
	maps.DeleteFunc(s.Requests, func(_ RequestID, q *Request) bool { return isOlder(q, 10*minute) })
	if periods, _ := s.usage(slot, of); len(periods) > 0 && !s.hasCapacity(slot, of) {
		slices.Sort(periods)
		last := periods[max(len(periods)/16, 1)-1]
		maps.DeleteFunc(s.Requests, func(id RequestID, q *Request) bool {
			return id.Slot == slot && q.period <= last && isOlder(q, 2*minute)
		})
	}
	return s.hasCapacity(slot, of)
}

// hasCapacity reports whether the slot's number of requests in this quota is less than eight times
// the quota's free capacity.
func (s *Shard) hasCapacity(slot store.Slot, of share) bool {
	capacity := int(s.Identity.IdempotencyBytes / requestBytes * of.sixteenths / 16)
	if len(s.Requests) < capacity/2 { // a shortcut that avoids counting
		return true
	}
	periods, total := s.usage(slot, of)
	return len(periods) < 8*(capacity-total)
}

// usage returns the period of each request that belongs to the quota and the slot, and the total
// number of the quota's requests in all slots.
func (s *Shard) usage(slot store.Slot, of share) (periods []uint64, total int) {
	for id, q := range s.Requests {
		if shareOf(q.command) != of {
			continue
		}
		if total++; id.Slot == slot {
			periods = append(periods, q.period)
		}
	}
	return periods, total
}
