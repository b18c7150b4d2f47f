package tap

import (
	"slices"
	"strings"
	"testing"
)

// move is an invented run in which a leads term 2 and changes the members.
type move struct {
	*play
	last uint64 // index in the log of a
}

// change sends a configuration to b, which does not answer. The names are separated by spaces.
func (m *move) change(voters, learners string) { m.changeAt("b", voters, learners) }

func (m *move) changeAt(to, voters, learners string) {
	e := configurationOf(m.t, m.last+1, 2, strings.Fields(voters), strings.Fields(learners))
	m.ask("a", to, appendEntries, request{
		Term:              2,
		PrevLogEntry:      m.last,
		PrevLogTerm:       2,
		Entries:           []*logEntry{e},
		LeaderCommitIndex: 4,
	})
	m.last++
}

// addLearner adds f when 4 entries are committed. The first message to f does not fit its log.
func (m *move) addLearner() {
	m.change("a b c d e", "f")
	m.send("a", "f", 2, 4, 2, 4)
}

func (m *move) promoteLearner() { m.change("a b c d e f", "") }

func (m *move) leaveThreeVoters() {
	m.change("a b c d", "")
	m.change("a b c", "")
}

func checkMove(t *testing.T, name string, steps func(m *move), want ...string) {
	t.Helper()
	m := &move{newPlay(t, nil), 4}
	m.begin()
	if steps(m); !slices.Equal(m.oracles(), want) {
		t.Errorf("%s: found %q, want %q", name, m.found, want)
	}
}

func TestLearnerVotesOnlyWhenItHasCaughtUp(t *testing.T) {
	checkMove(t, "a committed entry is missing", func(m *move) {
		m.addLearner()
		m.send("a", "f", 2, 0, 0, 4, 1, 2, 2)
		m.promoteLearner()
	}, "move-caught-up")
	checkMove(t, "no reply, and later entries are missing", func(m *move) {
		m.addLearner()
		m.send("a", "f", 2, 0, 0, 4, 1, 2)
		m.send("a", "f", 2, 2, 2, 4, 2, 2)
		m.hangUp("a", "f")
		m.promoteLearner()
	})
	checkMove(t, "a snapshot", func(m *move) {
		m.addLearner()
		m.ask("a", "f", installSnapshot, request{Term: 2, LastLogIndex: 4, LastLogTerm: 2})
		m.promoteLearner()
	})
}

func TestMoveKeepsThreeVoters(t *testing.T) {
	checkMove(t, "three are left", (*move).leaveThreeVoters)
	checkMove(t, "two and a learner are left", func(m *move) {
		m.leaveThreeVoters()
		m.change("a b c", "f")
		m.tap.Forget(0, "d")
		m.change("a b", "f")
	}, "move-keeps-voters")
	checkMove(t, "the third has lost its disk", func(m *move) {
		m.leaveThreeVoters()
		m.tap.Forget(1, "c") // in any shard
		m.change("a b", "")
		m.change("a b", "f")
		m.change("a b", "")
	})
	checkMove(t, "the change before it was not sent yet", func(m *move) {
		m.leaveThreeVoters()
		m.last++
		m.change("a b", "")
	})
}

func TestRemovedReplicaIsNotAddedAgain(t *testing.T) {
	checkMove(t, "the same id", func(m *move) {
		m.leaveThreeVoters()
		m.change("a b c", "e")
	}, "raft-removed")
	checkMove(t, "another id on the same node", func(m *move) {
		m.leaveThreeVoters()
		m.change("a b c", "e~1")
	})
	checkMove(t, "a new leader replaces the entry that removed it", func(m *move) {
		m.change("a b c d", "")
		m.elect("c", "d", "e", 3, 4, 2)
		e := configurationOf(t, 6, 3, strings.Fields("a b c d e"), []string{"f"})
		m.ask("c", "d", appendEntries, request{
			Term:         3,
			PrevLogEntry: 4,
			PrevLogTerm:  2,
			Entries:      append(entries(4, 3), e),
		})
	})
}

func TestMoveKeepsAsManyVotersAsWereAskedFor(t *testing.T) {
	checkMove(t, "five were asked for", func(m *move) {
		m.tap.report.fewestVoters = 5
		m.change("a b c d", "")
	}, "move-keeps-voters")
	checkMove(t, "five, and then three", func(m *move) {
		m.tap.report.fewestVoters = 5
		m.tap.AllowVoters(3)
		m.leaveThreeVoters()
	})
}
