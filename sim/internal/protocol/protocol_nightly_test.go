//go:build nightly

package protocol

import "testing"

func TestNothingBreaksWithinWiderBounds(t *testing.T) {
	tryAllSequences(t, beforeSplit(), bounds{losses: 2})
	tryAllSequences(t, beforeSplit(), bounds{losses: 1, movesA: 1, movesB: 1})
	tryAllSequences(t, afterSplit(), bounds{losses: 2, movesB: 2})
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
		{learnersCatchUp, oneUnreachable, bounds{movesB: 1}},
		{oneChange, twoOwners, bounds{movesB: 1}},
		{stepsNameTheirPlan, noMajority, bounds{losses: 1, movesB: 1}},
		{deletedWhenCommitted, noMajority, bounds{losses: 1, movesB: 1}},
		{removalIsRead, noMajority, bounds{losses: 1, movesB: 1}},
		{madeWhenCommitted, noMajority, bounds{losses: 1, movesB: 2}},
		{leadersStay, noMajority, bounds{losses: 1, movesB: 1}},
		{removalIsHeld, oneUnreachable, bounds{movesB: 1}},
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
