package kvsim

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/longtest"
	"github.com/kvorum/kvorum/sim/lab"
	"github.com/kvorum/kvorum/sim/machine"
	"github.com/kvorum/kvorum/sim/schedule"
)

// shell runs kvsim commands as from a shell.
type shell struct{ t *testing.T }

// kvsim runs one command, checks its exit code, and returns its last line and its messages.
func (c shell) kvsim(want int, args ...string) (last map[string]any, said string) {
	c.t.Helper()
	var stdout, stderr bytes.Buffer
	code := (&program{c.t.Context(), "kvsim", machine.NewWazero, &stdout, &stderr}).run(args)
	if code != want {
		c.t.Fatalf("kvsim %s: code %d, want %d\n%s%s", strings.Join(args, " "), code, want, stderr.String(), stdout.String())
	}
	lines := strings.Split(strings.TrimSpace(stdout.String()), "\n")
	if text := lines[len(lines)-1]; text != "" {
		if err := json.Unmarshal([]byte(text), &last); err != nil {
			c.t.Fatalf("the last line is no JSON object: %v", err)
		}
	}
	return last, stderr.String()
}

// oracles returns the failed checks in a last line.
func oracles(last map[string]any) (list []string) {
	names, _ := last["oracles"].([]any)
	for _, name := range names {
		text, _ := name.(string)
		list = append(list, text)
	}
	return list
}

// TestPlantedBugIsFoundShrunkAndReplayed shows the main use of the simulator: a planted bug is
// found by the expected checks, its schedule is made shorter, and a replay gives exactly the same
// run.
func TestPlantedBugIsFoundShrunkAndReplayed(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	const oracle = "digest" // the planted bug executes a write that should fail
	c, folder := shell{t}, t.TempDir()
	at := func(name string) string { return filepath.Join(folder, name) }
	found, said := c.kvsim(exitGood, "hunt", "--patch", planted, "--seeds", "1", "--duration", "20s", "--out", at("kill.json"))
	if found["killed"] != true || found["seed"] != 1.0 || found["verdict"] != "failed" || !slices.Contains(oracles(found), oracle) || !slices.Contains(oracles(found), "linearizability") {
		t.Errorf("%v", found)
	}
	if !strings.Contains(said, "shrink "+at("kill.json")+" --patch "+planted) {
		// messages about the build appear only if it takes some time
		t.Error("the hunt does not show how to go on")
	}
	many, said := c.kvsim(exitFailed, "campaign", "--patch", planted, "--seeds", "1", "--duration", "20s")
	if with, _ := many["patch"].(map[string]any); with["path"] != planted || many["verdict"] != "failed" || !slices.Contains(oracles(many), oracle) || !strings.Contains(said, "run --seed 1 --patch "+planted+" --duration 20s") {
		t.Errorf("a campaign of the patched program: %v\n%s", many, said)
	}
	c.kvsim(exitGood, "shrink", at("kill.json"), "--patch", planted, "--oracle", oracle, "--runs", "3", "--out", at("small.json"))
	before, after := c.schedule(at("kill.json")), c.schedule(at("small.json"))
	if len(after.Faults) >= len(before.Faults) || after.Duration > before.Duration {
		t.Errorf("%d faults in %s were shrunk to %d in %s", len(before.Faults), before.Duration, len(after.Faults), after.Duration)
	}
	if info, err := os.Stat(at("small.json")); err != nil || info.Size() >= smallFile {
		t.Errorf("the small schedule is too large: %v, %v", info, err)
	}
	again, _ := c.kvsim(exitFailed, "replay", at("small.json"), "--patch", planted, "--out", at("again"))
	if !slices.Contains(oracles(again), oracle) {
		t.Errorf("the small schedule made %v fire, not %s", oracles(again), oracle)
	}
	third, said := c.kvsim(exitFailed, "replay", at("again"), "--patch", planted)
	if third["trace"] != again["trace"] || third["memory"] != again["memory"] || !strings.Contains(said, "the same run, bit for bit") {
		t.Error("the replay was another run")
	}
	for _, name := range []string{"kill.film.html", "small.film.html", "again/film.html"} {
		page, err := os.ReadFile(at(name))
		for _, text := range []string{`"check":"` + oracle, "leads shard 0 in term", "votes for n", "answers client"} {
			if !strings.Contains(string(page), text) {
				t.Errorf("%s does not have %s (%v)", name, text, err)
			}
		}
	}
	expectWrongReplyInFilm(t, at("kill.film.html"))
}

// filmStory is what the page of a film tells about one failure.
type filmStory struct {
	Check, Headline string
	Steps           []struct{ Role, Text, From, To string }
}

// expectWrongReplyInFilm wants a story that leads from a client's request to the wrong reply, and
// whose headline names the key. Not every reply says which node has sent it.
func expectWrongReplyInFilm(t *testing.T, name string) {
	t.Helper()
	page, err := os.ReadFile(name)
	_, data, _ := bytes.Cut(page, []byte(`id="data">`))
	var film struct{ Stories []filmStory }
	if err := errors.Join(err, json.NewDecoder(bytes.NewReader(data)).Decode(&film)); err != nil {
		t.Fatal(err)
	}
	for _, story := range film.Stories {
		key := regexp.MustCompile(`key "[^"]+"`).FindString(story.Headline)
		reply := story.Steps[len(story.Steps)-1]
		if story.Check != "linearizability" || key == "" || reply.Role != "violation" || !strings.Contains(reply.Text, key) {
			continue
		}
		for _, step := range story.Steps {
			if step.Role == "evidence" && step.From == "clients" && (step.To == reply.From || step.To == "") && strings.Contains(step.Text, key) {
				return
			}
		}
	}
	t.Errorf("no story leads from a request to its wrong reply: %+v", film.Stories)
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
	c, folder := shell{t}, t.TempDir()
	head := "--- a/store/table.go\n+++ b/store/table.go\n@@ -1 +1 @@\n"
	for name, want := range map[string]struct{ text, said string }{
		"elsewhere.patch": {head + "-package elsewhere\n+package store\n", "does not apply"},
		"broken.patch":    {head + "-package store\n+package store; var x int = \"\"\n", "does not build"},
		"nothing.patch":   {"--- a/CHANGELOG.md\n+++ b/CHANGELOG.md\n@@ -1 +1 @@\n-# Changelog\n+# Changes\n", "changes nothing that the machines run"},
	} {
		patch := file(t, folder, name, want.text)
		if last, said := c.kvsim(exitUsage, "hunt", "--patch", patch, "--seeds", "1"); last != nil || !strings.Contains(said, patch+" "+want.said) {
			t.Errorf("%s: %v, %q is not in\n%s", name, last, want.said, said)
		}
	}
}
