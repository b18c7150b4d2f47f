package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Set holds the replicas of one node, at most one per shard. It is safe for concurrent use.
type Set struct {
	sorted atomic.Pointer[[]*Replica] // sorted by shard; the slice is never modified, only replaced
	mu     sync.Mutex                 // held while sorted is replaced
}

// All returns the replicas, sorted by shard.
func (s *Set) All() []*Replica {
	if all := s.sorted.Load(); all != nil {
		return *all
	}
	return nil
}

// Get returns the replica of a shard; nil if the node has none.
func (s *Set) Get(shard wire.Shard) *Replica {
	for _, r := range s.All() { // a node has so few replicas that a binary search would not be faster
		if r.shard == shard {
			return r
		}
	}
	return nil
}

// Add adds a replica. The set must not already contain a replica of the same shard.
func (s *Set) Add(r *Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := append(slices.Clone(s.All()), r)
	slices.SortFunc(all, func(a, b *Replica) int { return int(a.shard) - int(b.shard) })
	s.sorted.Store(&all)
}

// Remove removes a replica from the set. Requests that the replica is executing continue.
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

// Targets returns the targets of all replicas, sorted by shard.
func (s *Set) Targets() (all []kv.Target) {
	for _, r := range s.All() {
		all = append(all, r.Target())
	}
	return all
}
