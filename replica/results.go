package replica

import (
	"sync"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// results implements kv.ShardResults. Its values are shared with the store.
type results struct {
	requests   []*kv.Request
	incomplete bool
	reply      *slowReply // nil: there are no values

	mu struct {
		sync.Mutex
		all  []kv.Result
		next int
	}
}

// newResults takes over results whose values are from view or newer ones.
func newResults(requests []*kv.Request, all []kv.Result, slow *slowReplies, view *store.View) *results {
	s, hasValues := &results{requests: requests}, false
	s.mu.all = all
	for i := range all {
		if reply := &all[i].Reply; all[i].Err == nil {
			hasValues = hasValues || len(reply.Value) > 0
		}
		s.incomplete = s.incomplete || kv.IsForAnotherReplica(all[i].Err)
	}
	if hasValues {
		s.reply = slow.begin(&slowReply{view: view, drop: s.drop})
	}
	return s
}

func (s *results) Incomplete() bool { return s.incomplete }

func (s *results) Next() (kv.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.mu.all[s.mu.next]
	s.mu.all[s.mu.next].Reply.Value = nil // keep no value that was handed out
	s.mu.next++
	return next.Reply, next.Err
}

// drop turns the gets that were not sent yet into failures, when the store needs the memory of
// their values. An increment has a value, too, but it was applied and must say so.
func (s *results) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, req := range s.requests {
		if len(s.mu.all[i].Reply.Value) > 0 && req.Operation.Reads() {
			s.mu.all[i] = kv.Result{Err: errDropped()}
		}
	}
}

func (s *results) Close() {
	if s.reply != nil {
		s.reply.end()
	}
}
