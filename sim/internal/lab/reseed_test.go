package lab

import (
	"fmt"
	"hash/fnv"
	"reflect"
	"slices"
	"testing"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// coincidence simulates a program with a rare bug. It fails only with a certain fault, and after
// any change of the schedule only with one seed in five. The failure is found at the end of the
// run.
func coincidence(original *schedule.Schedule) func(s *schedule.Schedule) *sim.Result {
	return func(s *schedule.Schedule) *sim.Result {
		operations := int(time.Duration(s.Duration-s.Workload.Begin).Seconds() * s.Workload.Rate)
		if s.Workload.Operations > 0 {
			operations = min(operations, s.Workload.Operations)
		}
		r := &sim.Result{Seed: s.Seed, Verdict: sim.Good, Outcomes: map[lin.Outcome]int{lin.Applied: operations}}
		hasFault := slices.ContainsFunc(s.Faults, func(f schedule.Fault) bool { return f.ID == "needed" })
		h := fnv.New64a()
		fmt.Fprint(h, s.Seed, s.Duration, s.Workload, len(s.Faults))
		if hasFault && operations >= 10 && (h.Sum64()%5 == 0 || (len(s.Faults) == len(original.Faults) &&
			reflect.DeepEqual(s.Workload, original.Workload) && s.Duration == original.Duration)) {
			r.Verdict = sim.Failed
			r.Failures = []cluster.Failure{{Oracle: "linearizability", At: time.Duration(s.Duration).Seconds()}}
		}
		return r
	}
}

// TestShorterScheduleWithAnotherSeedIsFound: a failure that needs a coincidence is found in a
// shorter schedule with another seed.
func TestShorterScheduleWithAnotherSeedIsFound(t *testing.T) {
	var faults []schedule.Fault
	for i := range 24 {
		f := schedule.Fault{
			ID:  fmt.Sprint("other", i),
			At:  schedule.Duration(2*time.Second + time.Duration(i)*2*time.Second),
			For: schedule.Duration(time.Second),
		}
		if i == 17 {
			f.ID = "needed"
		}
		faults = append(faults, f)
	}
	s := &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     7,
		Shards:   1,
		Nodes:    3,
		Duration: schedule.Duration(time.Minute),
		Workload: schedule.Workload{Clients: 8, Keys: 3, Rate: 50},
		Faults:   faults,
	}
	how := Shrinking{Oracle: "linearizability"}
	got := shrink(t.Context(), s, how, coincidence(s))
	if len(got.Schedule.Faults) > fewFaults || got.Operations > fewOperations {
		t.Errorf("after %d runs: %d faults, %d operations", got.Runs, len(got.Schedule.Faults), got.Operations)
	}
	if r := coincidence(s)(got.Schedule); r.Verdict != sim.Failed {
		t.Error("what is left does not fail")
	}
	asked := map[bool]int{} // by whether it was about the seed that was known to pass
	how.Passes = func(small *schedule.Schedule) bool {
		asked[small.Seed == s.Seed]++
		return false
	}
	if got := shrink(t.Context(), s, how, coincidence(s)); got.Schedule.Seed != s.Seed || asked[false] == 0 {
		t.Errorf("seed %d fails without the bug, too, and is what is left; asked %v", got.Schedule.Seed, asked)
	} else if !got.Unrepeatable || asked[true] != 1 {
		t.Errorf("what is left fails without the bug; asked %d times, told %t", asked[true], got.Unrepeatable)
	}
}

// TestShrinkingTerminates: also if the history has more operations than the limit for the clients.
func TestShrinkingTerminates(t *testing.T) {
	s := &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     7,
		Shards:   1,
		Nodes:    3,
		Duration: schedule.Duration(time.Minute),
		Workload: schedule.Workload{Clients: 8, Keys: 3, Rate: 50},
	}
	always := func(s *schedule.Schedule) *sim.Result {
		return &sim.Result{
			Seed:     s.Seed,
			Verdict:  sim.Failed,
			Outcomes: map[lin.Outcome]int{lin.Applied: 2*fewOperations + s.Workload.Operations},
			Failures: []cluster.Failure{{Oracle: "final writes", At: 99}},
		}
	}
	const most = 1000
	got := shrink(t.Context(), s, Shrinking{Oracle: "final writes", Runs: most}, always)
	if got.Runs == most || got.Schedule.Workload.Operations > 5 {
		t.Errorf("after %d runs: %+v", got.Runs, got.Schedule.Workload)
	}
}
