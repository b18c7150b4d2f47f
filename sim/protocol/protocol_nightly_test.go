//go:build nightly

package protocol

import "testing"

func TestNothingBreaksWithinWiderBounds(t *testing.T) {
	tryAllSequences(t, beforeSplit(), bounds{losses: 2})
	tryAllSequences(t, beforeSplit(), bounds{losses: 1, movesA: 1, movesB: 1})
	tryAllSequences(t, afterSplit(), bounds{losses: 2, movesB: 2})
}
