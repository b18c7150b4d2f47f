package controller

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// How long a member with a slow link is avoided as a leader. The time doubles when it is found slow
// again: some links are slow only under the load of a leader.
const (
	firstAvoidTime = time.Minute
	lastAvoidTime  = 16 * time.Minute
)

// slowMembers are the members whose links this replica has found slow. The zero value has none.
type slowMembers struct {
	mu   sync.Mutex
	byID map[string]avoidance
}

type avoidance struct {
	until  time.Time
	length time.Duration
}

func (s *slowMembers) add(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[string]avoidance{}
	}
	maps.DeleteFunc(s.byID, func(_ string, a avoidance) bool { return time.Since(a.until) > lastAvoidTime })
	a, now := s.byID[id], time.Now()
	if !now.Before(a.until) {
		a.length = min(max(2*a.length, firstAvoidTime), lastAvoidTime)
	}
	a.until = now.Add(a.length)
	s.byID[id] = a
}

func (s *slowMembers) has(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.byID[id].until)
}

// nodes returns the names of their nodes, sorted.
func (s *slowMembers) nodes() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, a := range s.byID {
		if time.Now().Before(a.until) {
			names = append(names, NodeOf(id))
		}
	}
	slices.Sort(names)
	return names
}
