package raftstore

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// EntryOverhead is what an entry takes in memory or file besides its data, in bytes.
const EntryOverhead = 128

// logCache keeps the newest stored entries, without gaps, within a limit in bytes. raft.LogCache
// has a limit in entries, which may have a hundred bytes or a megabyte.
type logCache struct {
	limit func() uint64 // is asked at each write

	mu struct {
		sync.RWMutex
		entries []*raft.Log // entries[head+i].Index == entries[head].Index + i; nil before head
		head    int
	}
	bytes atomic.Uint64 // of the entries; changed under mu
}

func newLogCache(limit func() uint64) *logCache { return &logCache{limit: limit} }

// add adds entries that are durable. Entries that do not follow the cached ones replace them.
func (c *logCache) add(logs []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if n := len(c.mu.entries); n > c.mu.head && c.mu.entries[n-1].Index+1 != l.Index {
			c.reset()
		}
		// On a leader l is a field of raft's future, which also has the results of all writes.
		own := *l
		c.mu.entries = append(c.mu.entries, &own)
		c.bytes.Add(cost(l))
	}
	for limit := c.limit(); c.bytes.Load() > limit && c.mu.head < len(c.mu.entries); {
		c.bytes.Add(-cost(c.mu.entries[c.mu.head]))
		c.mu.entries[c.mu.head] = nil
		c.mu.head++
	}
	if c.mu.head > len(c.mu.entries)/2 { // amortised: each entry is moved at most once
		n := copy(c.mu.entries, c.mu.entries[c.mu.head:])
		clear(c.mu.entries[n:])
		c.mu.entries, c.mu.head = c.mu.entries[:n], 0
	}
}

func (c *logCache) get(index uint64, out *raft.Log) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	live := c.mu.entries[c.mu.head:]
	if len(live) == 0 || index < live[0].Index || index > live[len(live)-1].Index {
		return false
	}
	*out = *live[index-live[0].Index]
	return true
}

func (c *logCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reset()
}

func (c *logCache) reset() { c.mu.entries, c.mu.head = nil, 0; c.bytes.Store(0) }

func (c *logCache) size() uint64 { return c.bytes.Load() }

// cost counts capacity: a leader encodes an entry into a buffer that may be twice as large.
func cost(l *raft.Log) uint64 { return uint64(cap(l.Data)+cap(l.Extensions)) + EntryOverhead }
