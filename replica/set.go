package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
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
func (s *Set) Get(shard wire.Shard) *Replica {
	for _, r := range s.All() { // few: a search is not faster
		if r.shard == shard {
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

// Target returns the replica of a shard, if the node has one.
func (s *Set) Target(shard wire.Shard) (kv.Target, bool) {
	if r := s.Get(shard); r != nil {
		return r.Target(), true
	}
	return kv.Target{}, false
}

// Targets returns all replicas, by shard.
func (s *Set) Targets() (all []kv.Target) {
	for _, r := range s.All() {
		all = append(all, r.Target())
	}
	return all
}
