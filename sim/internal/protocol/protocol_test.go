package protocol

import (
	"math/rand/v2"
	"testing"
)

// tryAllSequences fails if something breaks within the bounds although all rules are kept.
func tryAllSequences(t *testing.T, from state, within bounds) {
	t.Helper()
	got := run(newProtocol(allRules, within), from, 20_000_000, none)
	t.Logf("%+v: %d states", within, got.states)
	if got.broken != none || !got.complete {
		t.Errorf("%+v: complete %t, %v", within, got.complete, got)
	}
}

func TestWithAllRulesNothingBreaks(t *testing.T) {
	tryAllSequences(t, beforeSplit(), bounds{losses: 1})
	tryAllSequences(t, beforeSplit(), bounds{movesB: 1})
}

// TestRenamedNodesGiveTheSameState fails if the search would visit many states more than once.
func TestRenamedNodesGiveTheSameState(t *testing.T) {
	p := newProtocol(allRules, bounds{losses: 1, movesA: 1, movesB: 1})
	random := rand.New(rand.NewPCG(1, 2))
	s := beforeSplit()
	for range 5000 {
		var following []state
		s.each(p, func(next *state, _ event) { following = append(following, *next) })
		if len(following) == 0 {
			s = beforeSplit()
			continue
		}
		s = following[random.IntN(len(following))]
		renamed := s
		random.Shuffle(nodes, func(i, j int) { renamed.node[i], renamed.node[j] = renamed.node[j], renamed.node[i] })
		renamed.normalize()
		s.normalize()
		if s != renamed {
			t.Fatalf("two forms of one state:\n%+v\n%+v", s, renamed)
		}
	}
}
