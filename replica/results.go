package replica

import (
	"sync"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Results are the results of a batch that are being sent to the client, in the order of the
// requests. Their values are shared with the store.
type Results struct {
	incomplete bool // some operations were refused that another replica may accept

	requests []*kv.Request
	reply    *slowReply // nil: there are no values

	mu struct {
		sync.Mutex
		left []wire.BatchResult
	}
}

// newResults takes over results whose values are from view or newer ones.
func (r *Replica) newResults(requests []*kv.Request, results []wire.BatchResult, view *store.View) *Results {
	s := &Results{requests: requests}
	s.mu.left = results
	for i := range results {
		s.incomplete = s.incomplete || results[i].IsForAnotherReplica()
	}
	for i := range results {
		if len(results[i].Value) > 0 {
			s.reply = r.slow.begin(&slowReply{view: view, drop: s.drop})
			break
		}
	}
	return s
}

// Incomplete reports whether some operations were refused that another replica may accept: another
// shard has their slots, or this replica does not lead any more.
func (s *Results) Incomplete() bool { return s.incomplete }

// Next gives the next result, or false after the last.
func (s *Results) Next() (wire.BatchResult, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.left) == 0 {
		return wire.BatchResult{}, false
	}
	next := s.mu.left[0]
	s.mu.left[0] = wire.BatchResult{} // keep no value that was handed out
	s.mu.left = s.mu.left[1:]
	return next, true
}

// drop turns the gets that were not sent yet into failures, when the store needs the memory of
// their values. An increment has a value, too, but it was applied and must say so.
func (s *Results) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.mu.left {
		if len(s.mu.left[i].Value) > 0 && s.requests[s.mu.left[i].Index].Operation.Reads() {
			s.mu.left[i] = httpio.FailedResult(s.mu.left[i].Index, errDropped())
		}
	}
}

// Close releases the results. It may be called twice.
func (s *Results) Close() {
	if s.reply != nil {
		s.reply.end()
	}
}
