package schedule

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// TestEachFeatureIsInTheFirstSeeds: a search of five CPU minutes has about 100 seeds.
func TestEachFeatureIsInTheFirstSeeds(t *testing.T) {
	seeds := map[string]int{}
	for seed := range uint64(100) {
		for _, name := range Draw(seed, Defaults{}, someFault).Workload.Features {
			seeds[name]++
		}
	}
	for _, f := range workload.Features() {
		if n := seeds[f.Name]; n == 0 || n > 50 {
			t.Errorf("%s is in %d of 100 seeds", f.Name, n)
		}
	}
}

func TestGivenFeaturesAreInEverySeed(t *testing.T) {
	want := []string{"locks", "restore"}
	for seed := range uint64(20) {
		if got := Draw(seed, Defaults{Features: want}, someFault).Workload.Features; !slices.Equal(got, want) {
			t.Errorf("seed %d has %q, want %q", seed, got, want)
		}
	}
}
