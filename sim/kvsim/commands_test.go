//go:build nightly

package kvsim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// sharedText is safe for concurrent writes.
type sharedText struct {
	mu sync.Mutex
	strings.Builder
}

func (s *sharedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Builder.Write(p)
}

// shell runs kvsim commands as from a shell.
type shell struct{ t *testing.T }

// kvsim runs one command, checks its exit code, and returns its last line and its messages.
func (c shell) kvsim(want int, args ...string) (last map[string]any, said string) {
	c.t.Helper()
	var stdout bytes.Buffer
	var stderr sharedText
	code := (&program{c.t.Context(), "kvsim", vm.NewWazero, &stdout, &stderr}).run(args)
	if code != want {
		c.t.Fatalf("kvsim %s: code %d, want %d\n%s%s",
			strings.Join(args, " "), code, want, stderr.String(), stdout.String())
	}
	lines := strings.Split(strings.TrimSpace(stdout.String()), "\n")
	if text := lines[len(lines)-1]; text != "" {
		if err := json.Unmarshal([]byte(text), &last); err != nil {
			c.t.Fatalf("the last line is no JSON object: %v", err)
		}
	}
	return last, stderr.String()
}

// failedOracles returns the failed checks in a last line.
func failedOracles(last map[string]any) (list []string) {
	names, _ := last["oracles"].([]any)
	for _, name := range names {
		text, _ := name.(string)
		list = append(list, text)
	}
	return list
}

// witness is a patch that makes a package create a file in $WITNESSES when a program starts. The
// simulated programs have neither this variable nor the real disk.
func witness(directory string) string {
	name := filepath.Base(directory)
	return "--- /dev/null\n+++ b/" + directory + "/witness.go\n@@ -0,0 +1 @@\n+package " + name +
		`; import "os"; func init() { if d := os.Getenv("WITNESSES"); d != "" { os.WriteFile(d+"/` + name +
		`", nil, 0o600) } }` + "\n"
}

// TestMutantIsKilledShrunkAndReplayed shows the main use of the simulator. In each command, the
// patch must also apply to the product and the dependencies inside the simulator.
func TestMutantIsKilledShrunkAndReplayed(t *testing.T) {
	c, directory := shell{t}, t.TempDir()
	at := func(name string) string { return filepath.Join(directory, name) }
	bug, err := os.ReadFile(mutantPatch)
	if err != nil {
		t.Fatal(err)
	}
	patch := file(t, directory, "bug.patch", string(bug)+witness("store")+witness("go.etcd.io/bbolt"))
	t.Setenv("WITNESSES", directory)
	kvsim := func(want int, args ...string) map[string]any {
		last, _ := c.kvsim(want, append(args, "--patch", patch)...)
		if err := errors.Join(os.Remove(at("store")), os.Remove(at("bbolt"))); err != nil {
			t.Errorf("%s ran a simulator without the patch: %v", args[0], err)
		}
		return last
	}
	found := kvsim(exitGood, "hunt", "--seeds", "1-10", "--workers", "1", "--out", at("kill.json"))
	if found["verdict"] != "killed" {
		t.Errorf("%v", found)
	}
	again := kvsim(exitFailed, "replay", at("kill.json"), "--out", at("again"))
	if again["trace"] != found["trace"] || again["memory"] != found["memory"] ||
		!slices.Equal(failedOracles(again), failedOracles(found)) {
		t.Errorf("the replay was another run: %v, before %v", again, found)
	}
	many := kvsim(exitFailed, "campaign", "--seeds", fmt.Sprint(found["seed"]), "--out", at("campaign"))
	profile, err := os.ReadFile(at("campaign/" + lab.CoverageFile))
	if !slices.Equal(failedOracles(many), failedOracles(found)) ||
		!regexp.MustCompile(`/controller/\S+ \d+ 1\n`).Match(profile) {
		t.Errorf("the campaign has another failure, or no coverage of the nodes (%v): %v", err, many)
	}
	kvsim(exitGood, "shrink", at("again"), "--oracle", failedOracles(found)[0], "--runs", "2", "--out",
		at("small.json"))
	if before, after := c.schedule(at("kill.json")), c.schedule(at("small.json")); after.Duration > before.Duration {
		t.Errorf("%s were shrunk to %s", before.Duration, after.Duration)
	}
	kvsim(exitGood, "hunt", "--seeds", "1-10", "--workers", "1", "--out", at("reply.json"), "--without",
		allOraclesBut("linearizability"))
	expectWrongReplyInViewer(t, at("reply.viewer.html"))
}

func allOraclesBut(kept string) string {
	var names []string
	for _, o := range oracles.All() {
		if o.ID != kept {
			names = append(names, o.ID)
		}
	}
	return strings.Join(names, ",")
}

// viewerStory is what the page of a trace viewer tells about one failure.
type viewerStory struct {
	Check, Headline string
	Steps           []struct{ Role, Text, From, To string }
}

// expectWrongReplyInViewer wants a story that leads from a client's request to the wrong reply, and
// whose headline names the key. Not every reply says which node has sent it.
func expectWrongReplyInViewer(t *testing.T, name string) {
	t.Helper()
	page, err := os.ReadFile(name)
	_, data, _ := bytes.Cut(page, []byte(`id="data">`))
	var content struct{ Stories []viewerStory }
	if err := errors.Join(err, json.NewDecoder(bytes.NewReader(data)).Decode(&content)); err != nil {
		t.Fatal(err)
	}
	for _, story := range content.Stories {
		key := regexp.MustCompile(`key "[^"]+"`).FindString(story.Headline)
		reply := story.Steps[len(story.Steps)-1]
		if story.Check != "linearizability" || key == "" || reply.Role != "violation" ||
			!strings.Contains(reply.Text, key) {
			continue
		}
		for _, step := range story.Steps {
			if step.Role == "evidence" && step.From == "clients" && (step.To == reply.From || step.To == "") &&
				strings.Contains(step.Text, key) {
				return
			}
		}
	}
	t.Errorf("no story leads from a request to its wrong reply: %+v", content.Stories)
}

func (c shell) schedule(name string) *schedule.Schedule {
	c.t.Helper()
	s, err := lab.ReadSchedule(name)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// TestInvalidPatchesAreRefused: an invalid patch gives an error and does not count as a bug that
// was not found.
func TestInvalidPatchesAreRefused(t *testing.T) {
	t.Parallel()
	c, directory := shell{t}, t.TempDir()
	head := "--- a/store/table.go\n+++ b/store/table.go\n@@ -1 +1 @@\n"
	for name, want := range map[string]struct{ text, said string }{
		"elsewhere.patch": {head + "-package elsewhere\n+package store\n", "does not apply"},
		"broken.patch":    {head + "-package store\n+package store; var x int = \"\"\n", "does not build"},
		"nothing.patch": {
			"--- a/CHANGELOG.md\n+++ b/CHANGELOG.md\n@@ -1 +1 @@\n-# Changelog\n+# Changes\n",
			"changes nothing that the VMs run",
		},
	} {
		patch := file(t, directory, name, want.text)
		last, said := c.kvsim(exitUsage, "hunt", "--patch", patch, "--seeds", "1")
		if last != nil || !strings.Contains(said, patch+" "+want.said) {
			t.Errorf("%s: %v, %q is not in\n%s", name, last, want.said, said)
		}
	}
}
