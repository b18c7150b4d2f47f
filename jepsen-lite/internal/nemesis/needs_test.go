package nemesis

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func names(all []Nemesis) (list []string) {
	for _, n := range all {
		list = append(list, n.Name)
	}
	return list
}

func TestNemesesAreNamedAfterTheirFamily(t *testing.T) {
	seen := map[string]bool{}
	for _, n := range List() {
		if seen[n.Name] || n.Does == "" || n.Scope == "" || n.Inject == nil || n.Lasts <= 0 {
			t.Errorf("%s: named twice, or not whole", n.Name)
		}
		seen[n.Name] = true
		if !slices.Contains(Families(), n.Family) {
			t.Errorf("%s: family %s is not listed", n.Name, n.Family)
		}
	}
}

func TestSelectReadsNamesAndFamilies(t *testing.T) {
	place := Environment{}
	for list, want := range map[string]string{
		"kill-one":         "kill-one",
		"kill":             "kill-one kill-leader kill-majority kill-all",
		"restart,kill-one": "kill-one restart-leader restart-rolling",
		"none":             "",
	} {
		chosen, leftOut, err := place.Select(list)
		if got := strings.Join(names(chosen), " "); got != want || err != nil || len(leftOut) > 0 {
			t.Errorf("%s: %q, left out %v, %v", list, got, leftOut, err)
		}
	}
	for list, want := range map[string]string{
		"nonsense":      "jepsen-lite nemeses",
		"kill,nonsense": "nonsense",
		"all,nonsense":  "nonsense",
		"":              "no nemesis",
		"clock":         "simulator",
		"proxy-kill":    "--through haproxy",
		"mixture":       "can't be done here",
	} {
		chosen, _, err := place.Select(list)
		if err == nil || (!strings.Contains(err.Error(), want) && !strings.Contains(err.Error(), "not installed")) {
			t.Errorf("%q: %v, %v, want an error with %q", list, names(chosen), err, want)
		}
	}
}

// TestNemesisForMoreNodesIsRefused checks that a nemesis that needs more nodes is refused if
// the user names it. The error must give this reason even if other requirements are missing too.
func TestNemesisForMoreNodesIsRefused(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // no tool for anything
	for _, place := range []Environment{{Nodes: 3}, {Nodes: 3, Containers: true}} {
		chosen, _, err := place.Select("partition-ring")
		if err == nil ||
			!strings.Contains(err.Error(), "partition-ring can't be done here: it needs at least 4 nodes") {
			t.Errorf("a ring of three: %v, %v", names(chosen), err)
		}
	}
}

// TestFamilyLeavesOutNemesisForMoreNodes checks that the other members of the family are
// selected.
func TestFamilyLeavesOutNemesisForMoreNodes(t *testing.T) {
	place := Environment{Nodes: 3, Containers: true, Rules: func() error { return nil }}
	chosen, leftOut, err := place.Select("partition")
	if err != nil || len(chosen) != 6 || slices.Contains(names(chosen), "partition-ring") ||
		!strings.Contains(leftOut["partition-ring"], "4 nodes") {
		t.Errorf("%v, left out %v, %v", names(chosen), leftOut, err)
	}
}

// TestAllLeavesOutWithAReason checks a run without HAProxy: "all" leaves out the nemeses that need
// it, with the reason.
func TestAllLeavesOutWithAReason(t *testing.T) {
	chosen, leftOut, err := Environment{}.Select("all")
	if leftOut["disk-lying-power-cut"] == "" {
		t.Error("all has what is beyond Raft")
	}
	if err != nil || len(chosen)+len(leftOut) != len(List()) || leftOut["proxy-kill"] == "" ||
		leftOut["kill-one"] != "" {
		t.Errorf("%v, left out %v, %v", names(chosen), leftOut, err)
	}
}

// TestContainersHaveNoDiskFaults also checks that faults which need fast signals are impossible
// with containers, and that only containers can be disconnected from their network.
func TestContainersHaveNoDiskFaults(t *testing.T) {
	for _, rules := range []error{nil, errors.New("no rules here")} {
		place := Environment{Containers: true, ThroughProxy: true, Nodes: 3, Rules: func() error { return rules }}
		chosen, leftOut, err := place.Select("all")
		for _, n := range List() {
			possible := !slices.Contains(n.Needs, FUSE) && !slices.Contains(n.Needs, Process) && n.Nodes <= 3
			if slices.Contains(n.Needs, OwnNetwork) && rules != nil {
				possible = false
			}
			if slices.Contains(names(chosen), n.Name) != possible || (leftOut[n.Name] == "") != possible {
				t.Errorf("%s: left out %q", n.Name, leftOut[n.Name])
			}
		}
		if err != nil || !slices.Contains(names(chosen), "unplug-one") ||
			!slices.Contains(names(chosen), "proxy-reload") {
			t.Errorf("%v, %v", names(chosen), err)
		}
	}
	if _, _, err := (Environment{}).Select("unplug"); err == nil || !strings.Contains(err.Error(), "--target compose") {
		t.Errorf("of processes: %v", err)
	}
}
