package raftguard

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestContactsCountForOneTerm: what a follower answered to the leader of another term, or long ago,
// holds no heartbeat back.
func TestContactsCountForOneTerm(t *testing.T) {
	c := newContacts(time.Hour)
	holds := func(id raft.ServerID, term uint64) bool { return c.untilHeartbeat(id, term) != 0 }
	now := time.Now()
	if holds("a", 0) || holds("a", 7) {
		t.Error("held before anything was answered")
	}
	c.answered("a", &raft.AppendEntriesRequest{Term: 7}, now)
	c.answered("a", &raft.AppendEntriesRequest{Term: 6}, now.Add(time.Minute)) // late
	if !holds("a", 7) || holds("a", 6) || holds("a", 8) || holds("b", 7) {
		t.Errorf("after an answer in term 7: %+v", c.last)
	}
	c.answered("a", &raft.AppendEntriesRequest{Term: 8}, now.Add(-24*time.Minute))
	if holds("a", 7) || holds("a", 8) {
		t.Errorf("24 minutes are 4/10 of the lease, and yet held: %+v", c.last)
	}
}

func TestOnlyWhatFollowerKnowsIsARepetition(t *testing.T) {
	c := newContacts(time.Hour)
	told := raft.AppendEntriesRequest{Term: 7, LeaderCommitIndex: 10}
	if c.repeats("a", &told) {
		t.Error("a repetition before anything was answered")
	}
	c.answered("a", &told, time.Now())
	if !c.repeats("a", &told) {
		t.Error("the same message is no repetition")
	}
	for name, args := range map[string]raft.AppendEntriesRequest{
		"a new commit": {Term: 7, LeaderCommitIndex: 11},
		"another term": {Term: 8, LeaderCommitIndex: 10},
		"entries":      {Term: 7, LeaderCommitIndex: 10, Entries: []*raft.Log{{Index: 11, Term: 7}}},
	} {
		if c.repeats("a", &args) {
			t.Errorf("%s: a repetition", name)
		}
	}
	if c.repeats("b", &told) {
		t.Error("a repetition for another follower")
	}
}

// TestVoteRequestIsRepeatedAfterQuickFailure: once for each kept connection that may have died, and
// once more; not after a success.
func TestVoteRequestIsRepeatedAfterQuickFailure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, _, _ := newFollower(t)
		transport := s.handle.Instance().transport
		for failures, want := range map[int]struct {
			asked int
			err   bool
		}{
			0:                   {1, false},
			1:                   {2, false},
			keptConnections:     {keptConnections + 1, false},
			keptConnections + 5: {keptConnections + 1, true},
		} {
			asked := 0
			err := transport.requestVoteWithRetry(func() error {
				if asked++; asked <= failures {
					return errors.New("connection died")
				}
				return nil
			})
			if asked != want.asked || (err != nil) != want.err {
				t.Errorf("%d failures: asked %d times, %v", failures, asked, err)
			}
		}
	})
}

// TestLongMessageIsShortened: a replication message has at most messageBytes, or one entry.
func TestLongMessageIsShortened(t *testing.T) {
	for _, c := range []struct{ size, entries, want int }{
		{0, 0, 0},
		{10, 64, 64},
		{messageBytes / 2, 64, 2},
		{messageBytes/2 + 1, 64, 1},
		{messageBytes + 1, 1, 1},
		{messageBytes + 1, 3, 1},
	} {
		args := &raft.AppendEntriesRequest{}
		for i := range c.entries {
			args.Entries = append(args.Entries, &raft.Log{Index: uint64(i), Data: make([]byte, c.size)})
		}
		if shorten(args); len(args.Entries) != c.want {
			t.Errorf("%d entries of %d bytes: %d are sent, want %d", c.entries, c.size, len(args.Entries), c.want)
		}
	}
}
