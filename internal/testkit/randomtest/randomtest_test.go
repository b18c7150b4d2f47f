package randomtest

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestEachOrderOfMagnitudeIsDrawnEquallyOften(t *testing.T) {
	const draws = 4000
	var counts [4]int
	for seed := range draws {
		duration := Duration(time.Millisecond, 10*time.Second).Example(seed)
		counts[min(int(math.Log10(float64(duration/time.Millisecond))), 3)]++
	}
	if slices.Min(counts[:]) < draws/5 {
		t.Errorf("the four orders of magnitude were drawn %v times", counts)
	}
}

func TestSeedDeterminesScenarios(t *testing.T) {
	drawFrom := func(seed string) (drawn []int) {
		t.Run(seed, func(t *testing.T) {
			t.Setenv(TimeVariable, "")
			setFlag(t, "rapid.seed", seed)
			Run(t, Counts{Short: 5, Long: 100}, Size(1, 1<<30), func(_ *testing.T, size int) error {
				drawn = append(drawn, size)
				return nil
			})
		})
		return drawn
	}
	first, again, other := drawFrom("1"), drawFrom("1"), drawFrom("1000")
	if len(first) != 5 || !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("seed 1 gave %v and %v, and seed 1000 gave %v", first, again, other)
	}
}

func TestLongRunHasEnoughScenariosHoweverShortItsTime(t *testing.T) {
	t.Setenv(TimeVariable, "1ns")
	count := 0
	Run(t, Counts{Short: 5, Long: 12}, Size(1, 1<<30), func(*testing.T, int) error {
		count++
		return nil
	})
	if count != 15 {
		t.Errorf("%d scenarios have run, want three rounds of five", count)
	}
}
