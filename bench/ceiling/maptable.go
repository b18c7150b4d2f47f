package main

import (
	"iter"
	"maps"
	"sync"
)

// mapTable is the fastest table. It has no order of keys, and reads wait for writes.
type mapTable struct {
	mu    sync.RWMutex
	pairs map[string]pair
}

func newMapTable() table { return &mapTable{pairs: map[string]pair{}} }

func (t *mapTable) put(pairs iter.Seq[pair]) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range pairs {
		t.pairs[p.key()] = p
	}
	return len(t.pairs)
}

func (t *mapTable) get(key string) (p pair, found bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p, found = t.pairs[key]
	return p, found
}

func (t *mapTable) frozen() iter.Seq[pair] { return maps.Values(maps.Clone(t.pairs)) }
