package sim

import (
	"testing"

	"github.com/kvorum/kvorum/sim/schedule"
)

// TestDrawnGrowthIsValid: the sequences name only nodes, shards and events that exist, also in a
// seed without spare nodes.
func TestDrawnGrowthIsValid(t *testing.T) {
	for seed := range uint64(200) {
		s := schedule.Draw(seed, schedule.Defaults{Grow: DrawGrowth, AlwaysGrow: seed%2 == 0, All: true}, DrawFault)
		if err := CheckSchedule(s); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
