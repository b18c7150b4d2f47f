package sim

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/schedule"
)

func TestSeedsAimAtEveryStepAndRole(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(2000) {
		s := schedule.Draw(seed, schedule.Defaults{Common: CommonClasses(), Topology: DrawTopology, Aimed: DrawAimed}, DrawFault)
		for _, f := range s.Faults {
			for _, name := range slices.Concat(f.Nodes, s.Workload.Features, []string{f.ID, f.Mode}) {
				drawn[name] = true
			}
			if f.On != nil {
				drawn[f.On.Match] = true
			}
		}
	}
	for _, p := range steps.Protocols() {
		names := slices.Concat(p.UsedBy, p.Roles())
		for _, step := range p.Steps {
			names = append(names, step.Name)
		}
		if missing := slices.DeleteFunc(names, func(name string) bool { return drawn[name] }); len(missing) > 0 {
			t.Errorf("%s: no seed has %q", p.Name, missing)
		}
	}
}
