package controller

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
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
