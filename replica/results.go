package replica

import (
	"sync"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// results implements kv.ShardResults. The values in it are not copies: they share their memory with
// the store.
type results struct {
	requests   []*kv.Request
	incomplete bool
	reply      *slowReply // nil if no result has a value

	mu struct {
		sync.Mutex
		all  []kv.Result
		next int
	}
}

// newResults takes ownership of all. The values in all must come from view or from newer views.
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
	s.mu.all[s.mu.next].Reply.Value = nil // drop the reference, so that the value can be freed once it is sent
	s.mu.next++
	return next.Reply, next.Err
}

// drop replaces the results of gets that were not sent yet with errors. It is called when the
// memory for their values is needed. The result of an increment also has a value, but is kept,
// because the increment was applied and must be reported as such.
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
