package raftguard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// withPending gives n2 an entry whose write has not begun, or has failed.
func (s *follower) withPending(term, index uint64) *earlyLog {
	log := s.handle.Instance().transport.early
	log.addPending([]*raft.Log{noop(term, index)})
	return log
}

func TestR4DeletedEntryIsNotWrittenLater(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		log := s.withPending(term, last+1)
		must(t, log.DeleteRange(last+1, last+1))
		must(t, log.sync(allEntries))
		if end := s.stores.Log.Stored(); end != last {
			t.Errorf("the log ends at %d, want %d", end, last)
		}
	})
}

func TestR4NothingIsWrittenAfterClose(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.log.takes = time.Second
		log := s.withPending(term, last+1)
		go log.sync(last + 1) // like a pipeline, for which raft does not wait
		synctest.Wait()
		s.withPending(term, last+2)
		must(t, s.handle.Instance().Close(t.Context()))
		if end := s.stores.Log.Stored(); log.sync(allEntries) == nil || end != last+1 {
			t.Errorf("the log ended at %d after Close, and now at %d", end, s.stores.Log.Stored())
		}
	})
}

func TestR6PendingEntryIsNotMissing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.mustAppend(term, last, noop(term, last+1))
		must(t, s.stores.Log.DeleteRange(last+1, last+1))
		s.withPending(term, last+1)
		s.halfTruncated()
		if time.Sleep(3 * s.cfg.DiskStallTimeout); s.halfTruncated() {
			t.Error("raft would be replaced")
		}
	})
}

func TestR6EntriesAfterPendingOnesAreSent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.withPending(term, last+1)
		must(t, s.handle.Instance().transport.checkOldEntries(&raft.AppendEntriesRequest{
			Term:         term,
			PrevLogEntry: last + 1,
		}))
	})
}
