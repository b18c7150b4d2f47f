package replica

import (
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Set has the replicas of one node, at most one of each shard. They may come and go while it is
// used.
type Set struct {
	sorted atomic.Pointer[[]*Replica] // by shard; never changed, only replaced
	mu     sync.Mutex                 // held by those who replace it
}

// All returns the replicas, by shard.
func (s *Set) All() []*Replica {
	if all := s.sorted.Load(); all != nil {
		return *all
	}
	return nil
}

// Get returns the replica of a shard; nil if the node has none.
func (s *Set) Get(shard uint32) *Replica {
	for _, r := range s.All() { // few: a search is not faster
		if uint32(r.shard) == shard {
			return r
		}
	}
	return nil
}

// Add adds a replica. The set must have none of its shard.
func (s *Set) Add(r *Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := append(slices.Clone(s.All()), r)
	slices.SortFunc(all, func(a, b *Replica) int { return int(a.shard) - int(b.shard) })
	s.sorted.Store(&all)
}

// Remove removes a replica. Requests that it has begun go on.
func (s *Set) Remove(r *Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(s.All()), func(other *Replica) bool { return other == r })
	s.sorted.Store(&all)
}

// ServeHTTP is the API between nodes. The header Kvorum-Shard names the replica that a request is
// for.
func (s *Set) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	text := req.Header.Get(wire.HeaderShard)
	shard, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		httpio.Fail(w, wire.Invalid("%s: %s is no number of a shard", wire.HeaderShard, kv.Quote(text)))
		return
	}
	r := s.Get(uint32(shard))
	if r == nil {
		httpio.Fail(w, wire.Errorf(wire.CodeMisdirected, "this node has no replica of shard %d", shard))
		return
	}
	r.handler.ServeHTTP(w, req)
}
