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
	tryAllSequences(t, beforeSplit(), bounds{losses: 1, movesA: 1})
	tryAllSequences(t, beforeSplit(), bounds{losses: 1, movesB: 1})
}

// TestEachRuleIsNeeded looks for the shortest sequence that breaks something without a rule. With
// -v it prints them.
func TestEachRuleIsNeeded(t *testing.T) {
	for _, left := range []struct {
		out    rule
		breaks violation
		bounds bounds
	}{
		{splitNamesMembers, noMajority, bounds{losses: 1, movesA: 1}},
		{membersAreInEntry, twoLeaders, bounds{losses: 1}},
		{onlyNamedParents, lostEntry, bounds{losses: 1}},
		{manifestIsRead, removedVotes | twoOwners, bounds{movesB: 1}},
		{manifestComesFirst, twoOwners, bounds{movesB: 1}},
		{votesStay, lostEntry, bounds{}},
		{partWaitsForAll, noMajority, bounds{losses: 1}},
		{partWaitsForAll, stuck, bounds{}},
		{parentsStay, noMajority, bounds{losses: 1, movesA: 1}},

		{numbersChecked, lostEntry, bounds{losses: 1}},
		{learnersCatchUp, oneSilent, bounds{movesB: 1}},
		{oneChange, twoOwners, bounds{movesB: 1}},
		{stepsNameTheirPlan, noMajority, bounds{losses: 1, movesB: 1}},
		{deletedWhenCommitted, noMajority, bounds{losses: 1, movesB: 1}},
		{removalIsRead, noMajority, bounds{losses: 1, movesB: 1}},
		{madeWhenCommitted, noMajority, bounds{losses: 1, movesB: 2}},
		{leadersStay, noMajority, bounds{losses: 1, movesB: 1}},
		{learnersGrantAll, noMajority, bounds{losses: 1, movesB: 1}},
		{unknownGetVotes, noMajority, bounds{losses: 1, movesB: 1}},
	} {
		got := run(newProtocol(left.out, left.bounds), beforeSplit(), 1_000_000, left.breaks)
		t.Logf("without the rule %q: %d states, %v", left.out, got.states, got)
		if got.broken&left.breaks != left.breaks {
			t.Errorf("without the rule %q: %v, want %v", left.out, got.broken, left.breaks)
		}
	}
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
