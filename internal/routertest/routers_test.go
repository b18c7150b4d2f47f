package routertest

import (
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/randomtest"
)

// unjudged counts the scenarios whose history cannot be checked, because the witness had a gap.
const unjudged = "scenario without a witness"

func TestRandomRouters(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // saves a tenth of the CPU time
	covered := &coverage{counts: map[string]int{}}
	counts := randomtest.Counts{Short: 4, Long: 200}
	randomtest.Run(t, counts, rapid.Custom(drawScenario), func(t *testing.T, s scenario) error {
		return runScenario(t, s, covered)
	})
	for _, name := range slices.Sorted(maps.Keys(covered.counts)) {
		t.Logf("%8d %s", covered.counts[name], name)
	}
	covered.check(t)
}

// coverage counts what has happened in all scenarios. It is safe for concurrent use.
type coverage struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *coverage) add(name string, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[name] += count
}

// check fails the test if the scenarios no longer reach what they are meant to test.
func (c *coverage) check(t *testing.T) {
	t.Helper()
	scenarios := c.counts["scenario"]
	if c.counts[unjudged] > 4+scenarios/10 {
		t.Errorf("the witness had a gap in %d of %d scenarios", c.counts[unjudged], scenarios)
	}
	// For each number of scenarios, what all but certainly happens in so many scenarios.
	expected := map[int][]string{
		1: {"operation"},
		40: {
			"single", "transaction", "replay", "snapshot listing", "watch event",
			"batch", "concurrent", "listing without the client", "split", "outcome unknown", "disturbed finish",
		},
		200: {
			"largest value", "refusal value-too-large", "refusal overloaded", "refusal no-leader",
			"refusal too-many-writers", "refusal idempotency-store-full", "numbered batch", "refusal write-id-gap",
			"transfer", "disturbed prepare", "disturbed commit", "disturbed decide", "disturbed table",
			"disturbed key-stream",
		},
		1000: {
			"request timeout", "leader wait", "refusal watch-too-slow", "repetition after the lifetime",
			"probe largest value", "probe largest batch", "probe largest transaction", "probe watch history",
			"probe watch in pages", "disturbed resolve", "disturbed forget", "disturbed transact", "disturbed inspect",
			"disturbed batch", "disturbed scan", "disturbed recheck", "disturbed hold-for-listing",
			"disturbed delete-prefix", "disturbed watch",
		},
	}
	for enough, names := range expected {
		for _, name := range names {
			if scenarios >= enough && c.counts[name] == 0 {
				t.Errorf("%q has not happened in %d scenarios", name, scenarios)
			}
		}
	}
}
