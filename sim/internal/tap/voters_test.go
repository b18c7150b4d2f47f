package tap

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/kvorum/kvorum/client/wire"
)

// members is a log entry that makes these replicas the voters, and one more a learner.
func members(t *testing.T, index, term uint64, voters ...string) *logEntry {
	return configurationOf(t, index, term, voters, []string{"learner"})
}

func configurationOf(t *testing.T, index, term uint64, voters, learners []string) *logEntry {
	type server struct {
		Suffrage    int
		ID, Address string
	}
	var c struct{ Servers []server }
	for _, v := range voters {
		c.Servers = append(c.Servers, server{0, v, v})
	}
	for _, l := range learners {
		c.Servers = append(c.Servers, server{1, l, l})
	}
	var b bytes.Buffer
	if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(&c); err != nil {
		t.Fatal(err)
	}
	return &logEntry{Index: index, Term: term, Type: configurationEntry, Data: b.Bytes()}
}

// TestVotersChangeWithTheLog: entries are committed by a majority of the voters in the leader's
// log, and the voters of a shard are those of the newest committed configuration.
func TestVotersChangeWithTheLog(t *testing.T) {
	w := New(Config{
		Fail:   func(oracle, detail string) { t.Errorf("%s: %s", oracle, detail) },
		Voters: map[wire.Shard][]string{0: {"a", "b", "c"}},
	})
	s := w.shards.get(0)
	leader := &termState{
		term:         2,
		leader:       "a",
		log:          map[uint64]uint64{5: 2},
		acknowledged: map[string]uint64{"b": 5, "a~1": 5},
	}
	if have := s.known.majority(leader); have != 5 {
		t.Errorf("two of three voters have entry 5, and up to %d is committed", have)
	}
	s.recordConfiguration(members(t, 5, 2, "a", "b", "c", "a~1", "d"))
	if have := s.known.majority(leader); have != 5 {
		t.Errorf("three of five voters have entry 5, and up to %d is committed", have)
	}
	s.recordConfiguration(members(t, 6, 1, "a")) // of another leader
	delete(leader.acknowledged, "a~1")
	if have := s.known.majority(leader); have != 0 {
		t.Errorf("two of five voters have entry 5, and up to %d is committed", have)
	}
	if got := w.Voters(0); len(got) != 3 {
		t.Errorf("before the change is committed, the voters are %v", got)
	}
	isPossible := func(voters ...string) bool {
		return slices.ContainsFunc(w.PossibleVoters(0), func(set []string) bool { return slices.Equal(set, voters) })
	}
	if !isPossible("a", "b", "c") || !isPossible("a", "b", "c", "a~1", "d") ||
		!isPossible("a", "b", "c", "a~1", "d", "learner") {
		t.Errorf("before the change is committed, the possible voters are %v", w.PossibleVoters(0))
	}
	s.known.committed[5] = committedEntry{2, 2}
	if isPossible("a", "b", "c") {
		t.Error("the voters from before a committed change are still possible")
	}
	if got := w.Voters(0); !slices.Equal(got, []string{"a", "b", "c", "a~1", "d"}) {
		t.Errorf("the voters are %v", got)
	}
}

// TestRemovalOfAVoterCommitsWithoutAReply: two of four voters have entry 5. They are a majority as
// soon as the leader has removed one of the others.
func TestRemovalOfAVoterCommitsWithoutAReply(t *testing.T) {
	s := New(Config{
		Fail:   func(oracle, detail string) { t.Errorf("%s: %s", oracle, detail) },
		Voters: map[wire.Shard][]string{0: {"a", "b", "c", "d"}},
	}).shards.get(0)
	leader := &termState{
		term:         2,
		leader:       "a",
		log:          map[uint64]uint64{5: 2, 6: 2},
		acknowledged: map[string]uint64{"b": 5},
	}
	s.recordConfiguration(members(t, 6, 2, "a", "b", "c"))
	s.checkCommitIndex(&connection{}, leader, &request{from: "a", to: "b", Term: 2, LeaderCommitIndex: 5})
	if s.known.commit != 5 {
		t.Errorf("entries up to %d are committed, want 5", s.known.commit)
	}
}

func TestReadIndexMayFollowARemovalThatWasNotSent(t *testing.T) {
	failures := 0
	s := New(Config{
		Fail:   func(string, string) { failures++ },
		Voters: map[wire.Shard][]string{0: {"a", "b", "c", "d"}},
	}).shards.get(0)
	s.known.terms[2] = &termState{
		term:         2,
		leader:       "a",
		log:          map[uint64]uint64{5: 2, 6: 2},
		acknowledged: map[string]uint64{"b": 5},
	}
	if s.checkReadIndex("a", "b", 2, 5); failures != 0 {
		t.Error("an entry that two of four voters have is refused")
	}
	if s.checkReadIndex("a", "b", 2, 6); failures != 1 {
		t.Error("an entry that only the leader has is accepted")
	}
}

// TestCommitMayFollowAChangeThatWasNotSent: the leader a and one more replica have entry 5.
func TestCommitMayFollowAChangeThatWasNotSent(t *testing.T) {
	for name, c := range map[string]struct {
		voters    []string
		other     string
		isAllowed bool
	}{
		"one of four voters is removed":      {[]string{"a", "b", "c", "d"}, "b", true},
		"a learner becomes the third voter":  {[]string{"a", "b"}, "learner", true},
		"a learner becomes the fourth voter": {[]string{"a", "b", "c"}, "learner", false},
		"a learner becomes the fifth voter":  {[]string{"a", "b", "c", "d"}, "learner", false},
	} {
		for index := uint64(5); index <= 6; index++ {
			var failed []string
			s := New(Config{
				Fail:   func(oracle, _ string) { failed = append(failed, oracle) },
				Voters: map[wire.Shard][]string{0: c.voters},
			}).shards.get(0)
			leader := &termState{
				term:         2,
				leader:       "a",
				log:          map[uint64]uint64{5: 2, 6: 2},
				acknowledged: map[string]uint64{c.other: 5},
			}
			s.known.terms[2] = leader
			s.checkCommitIndex(&connection{}, leader, &request{from: "a", to: "b", Term: 2, LeaderCommitIndex: index})
			s.install(&request{from: "a", to: "b", Term: 2, LastLogIndex: index, LastLogTerm: 2})
			want := []string{"raft-commit", "raft-snapshot"}
			if c.isAllowed && index == 5 {
				want = nil
			}
			if !slices.Equal(failed, want) {
				t.Errorf("%s, entry %d: %v failed, want %v", name, index, failed, want)
			}
		}
	}
}

// TestCommitIndexMayComeFromAnEarlierTerm: the leader of term 2 and b have entry 5. Then a leads in
// term 3.
func TestCommitIndexMayComeFromAnEarlierTerm(t *testing.T) {
	for name, c := range map[string]struct {
		voters           []string
		earlierLeader    string
		index, entryTerm uint64
		isAllowed        bool
	}{
		"it has removed one of four voters": {[]string{"a", "b", "c", "d"}, "a", 5, 2, true},
		"only it has the entry":             {[]string{"a", "b", "c", "d"}, "a", 6, 2, false},
		"the entry is of an older term":     {[]string{"a", "b", "c", "d"}, "a", 5, 1, false},
		"another one has led":               {[]string{"a", "b", "c", "d"}, "c", 5, 2, false},
		"two of five voters":                {[]string{"a", "b", "c", "d", "e"}, "a", 5, 2, false},
	} {
		var failed []string
		s := New(Config{
			Fail:   func(oracle, _ string) { failed = append(failed, oracle) },
			Voters: map[wire.Shard][]string{0: c.voters},
		}).shards.get(0)
		s.known.terms[2] = &termState{
			term:         2,
			leader:       c.earlierLeader,
			log:          map[uint64]uint64{5: c.entryTerm, 6: 2},
			acknowledged: map[string]uint64{"b": 5},
		}
		s.known.terms[3] = &termState{term: 3, leader: "a", log: map[uint64]uint64{}, acknowledged: map[string]uint64{}}
		s.checkCommitIndex(&connection{}, s.known.terms[3], &request{
			from:              "a",
			to:                "b",
			Term:              3,
			LeaderCommitIndex: c.index,
		})
		s.install(&request{from: "a", to: "b", Term: 3, LastLogIndex: c.index, LastLogTerm: c.entryTerm})
		want := []string{"raft-commit", "raft-snapshot"}
		if c.isAllowed {
			want = nil
		}
		if !slices.Equal(failed, want) {
			t.Errorf("%s: %v failed, want %v", name, failed, want)
		}
	}
}

// TestLostReplicaIsNotTheNewOne: after an empty disk, a node may get a new replica, but the old one
// must not come back.
func TestLostReplicaIsNotTheNewOne(t *testing.T) {
	w := New(Config{Fail: func(string, string) {}, Voters: map[wire.Shard][]string{0: {"a", "b", "c"}}})
	w.SetWrongDisk(0, "a", true)
	s := w.shards.get(0)
	if old := s.known.wrongDisk(&request{from: "b", to: "a"}); old != "a" {
		t.Errorf("the old replica is not reported: %q", old)
	}
	if fresh := s.known.wrongDisk(&request{from: "b", to: "a~1"}); fresh != "" {
		t.Errorf("%q has a wrong disk", fresh)
	}
	w.Started(0, "a")
	if s.known.node("a~1").starts != 1 {
		t.Error("a start of the node is not one of its new replica")
	}
}

// TestElectionMayFollowAChangeThatWasNotSent: the candidate a has the votes of some replicas.
func TestElectionMayFollowAChangeThatWasNotSent(t *testing.T) {
	for name, c := range map[string]struct {
		voters, votes []string
		lastLeader    string
		isElected     bool
	}{
		"it has removed one of four voters": {[]string{"a", "b", "c", "d"}, []string{"a", "b"}, "a", true},
		"it has never led":                  {[]string{"a", "b", "c", "d"}, []string{"a", "b"}, "b", false},
		"one of four votes":                 {[]string{"a", "b", "c", "d"}, []string{"a"}, "a", false},
		"one of three votes":                {[]string{"a", "b", "c"}, []string{"a"}, "a", false},
	} {
		s := New(Config{Voters: map[wire.Shard][]string{0: c.voters}}).shards.get(0)
		s.known.terms[2] = &termState{term: 2, leader: c.lastLeader}
		for _, voter := range c.votes {
			s.known.votes[voteGiven{3, voter, "a"}] = true
		}
		if got := s.known.hasElected("a", 3); got != c.isElected {
			t.Errorf("%s: elected: %t", name, got)
		}
	}
}
