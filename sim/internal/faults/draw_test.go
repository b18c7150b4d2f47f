package faults

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// drawnEvents returns the events that faults wait for, from many seeds.
func drawnEvents() map[schedule.Event]bool {
	events := map[schedule.Event]bool{}
	draw := rand.New(rand.NewPCG(1, 1))
	for range 3000 {
		for id, class := range classes() {
			if class.draw == nil {
				continue
			}
			s := &schedule.Schedule{Version: schedule.Version, Shards: 1, Nodes: 3}
			f := class.draw(&schedule.Drawer{Rand: draw, Schedule: s})
			f.ID = id
			for e := f.On; e != nil; e = e.Then {
				events[schedule.Event{Kind: e.Kind, Match: e.Match}] = true
			}
		}
	}
	return events
}

// sources returns all Go files in the directories, without tests, as one text.
func sources(t *testing.T, directories ...string) []byte {
	var all bytes.Buffer
	for _, directory := range directories {
		err := filepath.WalkDir(directory, func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := os.ReadFile(name)
			all.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.Bytes()
}

// TestEventsOfFaultsExist: every log line and system call that faults wait for exists. Otherwise
// the fault would never happen, and nobody would notice.
func TestEventsOfFaultsExist(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}",
		"github.com/hashicorp/raft").Output()
	if err != nil {
		t.Fatal(err)
	}
	text := sources(t, strings.TrimSpace(string(out)), "../../../replica")
	lines, calls := 0, 0
	for e := range drawnEvents() {
		if err := checkEvent(&e); err != nil {
			t.Errorf("%+v: %v", e, err)
		}
		switch {
		case e.Kind == cluster.OnLog:
			lines++
			if !bytes.Contains(text, []byte(e.Match)) {
				t.Errorf("neither raft nor the node writes %q into its log", e.Match)
			}
		case vm.IsFunction(e.Kind):
			calls++
		}
	}
	if lines < 8 || calls != len(hostCalls()) {
		t.Errorf("%d lines of the log are waited for, and %d host calls of %d", lines, calls, len(hostCalls()))
	}
}

func TestSeedsAimAtEveryStepAndRole(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(4000) {
		s := schedule.Draw(seed, schedule.Defaults{
			Common:   CommonClasses(),
			Topology: DrawTopology,
			Aimed:    DrawAimed,
		}, DrawFault)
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

// A step with an outdated path would never occur, and its faults would do nothing.
func TestPathsOfStepsExist(t *testing.T) {
	text := sources(t, "../../../replica", "../../../client/wire", "../../../internal/membership")
	path := regexp.MustCompile(`/v1/(shard|node)\S*`)
	for _, step := range steps.All() {
		if p := path.FindString(step.Signal); p != "" && !bytes.Contains(text, []byte(p+`"`)) {
			t.Errorf("%s: the peer API has no path %s", step.Name, p)
		}
	}
}

// In seeds 25769 and 26312, a chain of faults kept the nodes from ever creating their cluster.
func TestOtherFaultsWaitForADelayedCreation(t *testing.T) {
	const second = schedule.Duration(time.Second)
	delayed := map[string]int{}
	for seed := range uint64(2000) {
		s := schedule.Draw(seed, schedule.Defaults{
			Classes:  ClassesOf(Tolerated),
			Topology: DrawTopology,
			Aimed:    DrawAimed,
		}, DrawFault)
		for _, early := range s.Faults {
			if early.ID != "late-start" && (early.On == nil || !strings.HasPrefix(early.On.Match, steps.Init+":")) {
				continue
			}
			delayed[early.ID]++
			for _, f := range s.Faults {
				if f.At > second && f.At <= early.For {
					t.Fatalf("seed %d: %s begins at %s, during %+v", seed, f.ID, f.At, early)
				}
			}
		}
	}
	if delayed["late-start"] == 0 || len(delayed) < 2 {
		t.Errorf("faults during the creation: %v", delayed)
	}
}
