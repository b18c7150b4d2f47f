package raftguard

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

type emptySnapshot struct{}

func (emptySnapshot) Persist(raft.SnapshotSink) error { return nil }
func (emptySnapshot) Release()                        {}

func TestG24RestoreWaitsUntilOwnSnapshotIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		order, restored := NewSnapshotOrder(), make(chan bool, 1)
		own := order.Guard(emptySnapshot{})
		must(t, own.Persist(nil))
		go func() {
			order.Restored()
			restored <- true
		}()
		synctest.Wait()
		if len(restored) > 0 {
			t.Error("the restore has ended before raft has recorded the older snapshot")
		}
		own.Release()
		<-restored
		must(t, order.Guard(emptySnapshot{}).Persist(nil))
	})
}
