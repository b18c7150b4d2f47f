package lab

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/schedule"
)

// fields decodes what a last line would say.
func fields(t *testing.T, v any) map[string]any {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var f map[string]any
	if err := json.Unmarshal(b, &f); err != nil {
		t.Fatal(err)
	}
	return f
}

// has says which of the fields of every last line are missing, or null.
func has(t *testing.T, v any, more ...string) {
	t.Helper()
	f := fields(t, v)
	for _, name := range append(more, "trace", "memory", "operations", "faults", "oracles", "verdict",
		"virtual_seconds", "wall_seconds") {
		if f[name] == nil {
			t.Errorf("%q is not there, or null, in %v", name, slices.Sorted(maps.Keys(f)))
		}
	}
}

// TestLastLineHasAllFields: the JSON of a run, a campaign and a hunt always has the documented
// fields, and they are never null.
func TestLastLineHasAllFields(t *testing.T) {
	good := &sim.Result{Seed: 3, Verdict: sim.Good, Fired: map[string]int{}, Outcomes: map[lin.Outcome]int{}}
	has(t, NewRecord(good, nil), "seed", "failures")
	has(t, Summarize(nil, time.Second), "seeds", "failing", "missing")
	has(t, Summarize([]*sim.Result{good}, time.Second), "seeds", "from", "to", "failing")
	alive, _ := hunt(t.Context(), func(*schedule.Schedule) *sim.Result { return good }, nil, Campaign{From: 3, To: 3})
	has(t, alive, "patch", "killed", "seeds", "from", "to")
	bad := failing(3)
	has(t, NewRecord(bad, PatchOf("x.patch", nil)), "patch")
	killed, _ := hunt(t.Context(), func(*schedule.Schedule) *sim.Result { return bad },
		func(*schedule.Schedule) (bool, error) { return true, nil }, Campaign{From: 3, To: 3})
	has(t, killed, "seed")
	if killed.Trace != bad.Trace || killed.Memory != bad.Memory {
		t.Errorf("a kill has the hashes %s, %s, its run %s, %s", killed.Trace, killed.Memory, bad.Trace, bad.Memory)
	}
	want := []string{"digest", "replay"}
	if !slices.Equal(killed.Oracles, want) || !slices.Equal(Summarize([]*sim.Result{good, bad}, 0).Oracles, want) {
		t.Errorf("oracles %v", killed.Oracles)
	}
}

// TestCampaignHashCombinesRunsInSeedOrder: the hash of a campaign is the one that sha256sum gives
// for the hashes of its runs, sorted by seed.
func TestCampaignHashCombinesRunsInSeedOrder(t *testing.T) {
	sum := func(text string) string {
		b := sha256.Sum256([]byte(text))
		return hex.EncodeToString(b[:])
	}
	one := &sim.Result{Trace: "aa", Memory: "bb", Outcomes: map[lin.Outcome]int{lin.Applied: 2}}
	two := &sim.Result{Trace: "cc", Memory: "dd", Outcomes: map[lin.Outcome]int{lin.Applied: 3, lin.Unknown: 1}}
	all := combinedHash([]*sim.Result{one, two})
	if all.Trace != sum("aa\ncc\n") || all.Memory != sum("bb\ndd\n") {
		t.Errorf("trace %s, memory %s", all.Trace, all.Memory)
	}
	if all.Outcomes[lin.Applied] != 5 || all.Outcomes[lin.Unknown] != 1 {
		t.Errorf("outcomes %v", all.Outcomes)
	}
}

func TestLargeCampaignListsMissingFaults(t *testing.T) {
	never := func(_ int, r *sim.Result) { delete(r.Fired, "bit-flip") }
	for n, want := range map[int]string{judged - 1: "", judged: "fault bit-flip"} {
		if got := strings.Join(Summarize(results(n, never), time.Second).Missing, ", "); got != want {
			t.Errorf("%d seeds: %q, want %q", n, got, want)
		}
	}
}

// TestSeedsDrawEveryClass also checks that schedules with shortages are valid, and that some faults
// last only for milliseconds.
func TestSeedsDrawEveryClass(t *testing.T) {
	drawn, cutsOfLength := map[string]bool{}, map[int]int{} // by the number of digits of the milliseconds
	count := func(s *schedule.Schedule) {
		for _, f := range s.Faults {
			if drawn[f.ID] = true; f.ID == "isolate" {
				cutsOfLength[len(fmt.Sprint(time.Duration(f.For).Milliseconds()))]++
			}
		}
	}
	for seed := range uint64(600) {
		count(Draw(seed, schedule.Defaults{}))
	}
	for seed := range uint64(100) {
		s := Draw(seed, schedule.Defaults{Shortage: true})
		if err := faults.CheckSchedule(s); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		count(s)
	}
	for _, c := range faults.Classes() {
		if !drawn[c.ID] && c.Tier != faults.Beyond {
			t.Errorf("no seed has the fault %s", c.ID)
		}
	}
	if min(cutsOfLength[1], cutsOfLength[2], cutsOfLength[3], cutsOfLength[4]) < 5 {
		t.Errorf("cuts by the number of digits of their milliseconds: %v", cutsOfLength)
	}
}

// TestGoodRunsBeyondRaftAreCountedApart: good runs with faults that Raft does not tolerate are
// counted separately.
func TestGoodRunsBeyondRaftAreCountedApart(t *testing.T) {
	lucky := &sim.Result{Seed: 4, Verdict: sim.Good, Beyond: []string{"lying-sync"}}
	s := Summarize([]*sim.Result{{Seed: 3, Verdict: sim.Good}, lucky, failing(5)}, time.Second)
	if s.GoodBeyondRaft != 1 || s.Verdicts[sim.Good] != 2 {
		t.Errorf("%d of %v", s.GoodBeyondRaft, s.Verdicts)
	}
}
