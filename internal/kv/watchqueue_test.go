package kv

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/store"
)

func TestQueueTakesOneChangeThatExceedsItsLimit(t *testing.T) {
	q := NewWatchQueue(budget.New(0))
	defer q.Close()
	q.Take()
	large := WatchUpdate{Change: &KeyChange{}}
	large.Change.Value = make([]byte, maxQueuedBytes+1)
	q.Push(large)
	q.Push(WatchUpdate{Position: &store.ShardRevision{}})
	q.Push(large)
	updates := q.Take()
	if len(updates) != 3 || updates[0].Change == nil || updates[1].Position == nil {
		t.Fatalf("got %d updates, and the first has the error %v", len(updates), updates[0].Err)
	}
	if err := updates[2].Err; err == nil || err.Code != wire.CodeWatchSlow {
		t.Errorf("the second change has the error %v", err)
	}
}
