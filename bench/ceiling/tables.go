package main

import (
	"iter"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/google/btree"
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

// treeTable does what kvorum's design demands besides that: keys are in order, and writes make a
// snapshot from which reads are served. Like kvorum it has one B-tree for each last byte of a key,
// which is copied on write. It shares no code with kvorum.
type treeTable struct {
	trees trees
	keys  int
	view  atomic.Pointer[trees]
}

type trees [256]*btree.BTreeG[pair]

// treeDegree gives nodes of up to 15 pairs, like kvorum's.
const treeDegree = 8

func newTreeTable() table {
	t, view := new(treeTable), new(trees)
	for slot := range t.trees {
		t.trees[slot] = btree.NewG(treeDegree, func(a, b pair) bool { return a.key() < b.key() })
		view[slot] = t.trees[slot].Clone()
	}
	t.view.Store(view)
	return t
}

func slotOf(key string) byte { return key[len(key)-1] }

func (t *treeTable) put(pairs iter.Seq[pair]) int {
	view := *t.view.Load()
	for p := range pairs {
		slot := slotOf(p.key())
		if _, replaced := t.trees[slot].ReplaceOrInsert(p); !replaced {
			t.keys++
		}
		view[slot] = nil
	}
	for slot := range view {
		if view[slot] == nil {
			view[slot] = t.trees[slot].Clone()
		}
	}
	t.view.Store(&view)
	return t.keys
}

func (t *treeTable) get(key string) (pair, bool) {
	return t.view.Load()[slotOf(key)].Get(pair(appendPair(make([]byte, 0, 64), []byte(key), nil)))
}

func (t *treeTable) frozen() iter.Seq[pair] {
	view := t.view.Load()
	return func(yield func(pair) bool) {
		goesOn := true
		for slot := 0; slot < len(view) && goesOn; slot++ {
			view[slot].Ascend(func(p pair) bool {
				goesOn = yield(p)
				return goesOn
			})
		}
	}
}
