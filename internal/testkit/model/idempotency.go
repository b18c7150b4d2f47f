package model

import (
	"bytes"
	"maps"
	"math"
	"reflect"

	"github.com/kvorum/kvorum/store"
)

const (
	requestBytes = 60     // what one request uses of the capacity Identity.IdempotencyBytes
	period       = 10_000 // granularity of a request's age, in ms
)

// RequestID identifies a request by its idempotency key and its slot, because idempotency keys are
// unique only within a slot.
type RequestID struct {
	Slot store.Slot
	Key  string
}

// Request is a remembered write: the first write with an idempotency key, or the last write of a
// writer.
type Request struct {
	command     *store.Command
	account     store.Account
	result      store.Result
	kept        []store.KeptResult // of a transaction with a write id
	index, term uint64             // index includes Shard.inherited
	period      uint64
	wallSeconds uint64
}

func (s *Shard) requestID(c *store.Command) RequestID {
	return RequestID{slotOf(string(c.Key)), c.IdempotencyKey}
}

// once executes a command, at most once for each write id or idempotency key.
func (s *Shard) once(c *store.Command, execute func(*store.Command) store.Result) store.Result {
	if first, isRepeated := s.firstResult(c); isRepeated {
		return first
	}
	switch {
	case c.WriteID.Number > 0:
		return s.executeForWriter(c, execute)
	case c.IdempotencyKey == "":
		return execute(c)
	case s.Requests[s.requestID(c)] != nil:
		return store.Result{Code: store.IdempotencyMismatch}
	case !hasShare(s.Requests, c.Account, requestBytes, s.Identity.IdempotencyBytes, func(*Request) int {
		return requestBytes
	}):
		return store.Result{Code: store.IdempotencyFull}
	}
	r := execute(c)
	s.Requests[s.requestID(c)] = s.newRequest(c, r)
	return r
}

func (s *Shard) newRequest(c *store.Command, r store.Result) *Request {
	return &Request{
		command:     c,
		account:     c.Account,
		result:      r,
		index:       s.inherited + s.Index,
		term:        s.Term,
		period:      s.Elapsed / period,
		wallSeconds: min(s.wallClock/1000, math.MaxUint32),
	}
}

// firstResult returns the reply to a command that repeats a remembered request.
func (s *Shard) firstResult(c *store.Command) (r store.Result, isRepeated bool) {
	first := s.Requests[s.requestID(c)]
	if c.WriteID.Number > 0 {
		first = s.Writers[c.WriteID.Writer]
	}
	if first == nil || !isSameRequest(first.command, c) {
		return r, false
	}
	r = store.Result{
		Code:     first.result.Code,
		Revision: first.result.Revision,
		Number:   first.result.Number,
		Replayed: true,
	}
	r.ReplayIndex, r.ReplayTerm = s.entryOf(first)
	if len(first.kept) > 0 {
		r.Kept = &store.KeptTransaction{Results: first.kept}
	}
	return r, true
}

func isSameRequest(a, b *store.Command) bool {
	return requestKind(a) == requestKind(b) && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		a.Condition == b.Condition && a.Revision == b.Revision && a.WriteID == b.WriteID &&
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

// entryOf returns the position of the log entry that the shard reports for a request.
func (s *Shard) entryOf(q *Request) (index, term uint64) {
	switch {
	case q.result.Code == store.Incremented: // the row of an increment stores the sum instead of a log position
		return 0, 0
	case q.index <= s.inherited: // the request came from the parent shard, as part of this shard's first state
		return 1, 1
	}
	return q.index - s.inherited, q.term
}

// IdempotencyRow returns what the shard reports about a request, which must be in Requests.
func (s *Shard) IdempotencyRow(id RequestID) store.IdempotencyRow {
	q := s.Requests[id]
	row := store.IdempotencyRow{
		Slot: id.Slot, Time: q.wallSeconds * 1000,
		Result: store.Result{Slot: id.Slot, Code: q.result.Code, Revision: q.result.Revision, Number: q.result.Number},
	}
	row.Index, row.Term = s.entryOf(q)
	return row
}

// forgetOldRequests forgets writers after 2 minutes, and idempotency keys after 10 minutes. Ages
// are rounded down to whole periods, so that nothing is forgotten early.
func (s *Shard) forgetOldRequests() {
	isOlder := func(q *Request, age uint64) bool { return q.period+age/period < s.Elapsed/period }
	maps.DeleteFunc(s.Writers, func(_ uint64, q *Request) bool { return isOlder(q, 2*minute) })
	maps.DeleteFunc(s.Requests, func(_ RequestID, q *Request) bool { return isOlder(q, 10*minute) })
}

// hasShare reports whether an account may use more bytes of a capacity. Afterwards, half of what
// the account uses must not exceed what is free. sizeOf returns the bytes of a request.
func hasShare[K comparable](
	requests map[K]*Request, account store.Account, more int, capacity uint64, sizeOf func(*Request) int,
) bool {
	const largest = 4096                                // no request has more bytes
	if uint64(2*(len(requests)+1)*largest) < capacity { // a shortcut that avoids counting
		return true
	}
	own, total := more, more
	for _, q := range requests {
		if total += sizeOf(q); q.account == account {
			own += sizeOf(q)
		}
	}
	return uint64(own/2+total) <= capacity
}
