package results

import "testing"

func TestKillRateEndsAtTheLatestKill(t *testing.T) {
	c := checkout(t)
	for _, step := range []struct {
		commit, flags, oracle string
		runs                  int
		want                  KillRate
	}{
		{"a", "", "", 2, KillRate{}},
		{"a", "--grow", "exit", 1, KillRate{}},
		{"a", "", "exit", 5, KillRate{1, 5}}, // continued with a greater budget
		{"a", "", "exit", 4, KillRate{1, 5}},
		{"b", "", "", 60, KillRate{1, 5}},
		{"c", "", "exit", 1, KillRate{2, 66}},
	} {
		err := c.AddMutant(Mutant{
			Name:   "bug",
			Origin: Origin{Commit: step.commit, Flags: step.flags},
			Oracle: step.oracle,
			Tried:  step.runs,
		})
		if err != nil {
			t.Fatal(err)
		}
		if rates, err := c.KillRates(); rates["bug"] != step.want || err != nil {
			t.Errorf("after %v: %v (%v)", step, rates, err)
		}
	}
}
