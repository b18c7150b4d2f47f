package raftstore

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// EntryOverhead is roughly how many bytes an entry takes in memory or in the file, in addition to
// its data.
const EntryOverhead = 128

// logCache keeps the newest stored entries, without gaps, up to a limit in bytes. We do not use
// raft.LogCache because it limits the number of entries, and an entry can have a hundred bytes or a
// megabyte.
type logCache struct {
	limit func() uint64 // returns the limit in bytes; called on each write, because the limit can change

	mu struct {
		sync.RWMutex
		entries []*raft.Log // entries[head+i].Index == entries[head].Index + i; nil before head
		head    int
	}
	bytes atomic.Uint64 // of the entries; changed under mu
}

func newLogCache(limit func() uint64) *logCache { return &logCache{limit: limit} }

// add caches entries that are durable. If they do not directly follow the cached entries, the cache
// is cleared first.
func (c *logCache) add(logs []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if n := len(c.mu.entries); n > c.mu.head && c.mu.entries[n-1].Index+1 != l.Index {
			c.reset()
		}
		// Copy the entry. On a leader, l points into raft's future, so keeping l would also keep
		// the results of all its writes in memory.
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

func (c *logCache) reset() {
	c.mu.entries, c.mu.head = nil, 0
	c.bytes.Store(0)
}

func (c *logCache) size() uint64 { return c.bytes.Load() }

// cost returns the memory that an entry takes. It counts capacity rather than length, because a
// leader encodes an entry into a buffer that may be twice as large as needed.
func cost(l *raft.Log) uint64 { return uint64(cap(l.Data)+cap(l.Extensions)) + EntryOverhead }
