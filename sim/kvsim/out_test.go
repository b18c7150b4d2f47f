package kvsim

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

const (
	mutantPatch = "../mutants/store-cas-ignores-revision.patch"
	harmless    = "../mutants/harmless/renames-and-comments.patch"
)

// file writes one and gives its path.
func file(t *testing.T, directory, name, text string) string {
	t.Helper()
	name = filepath.Join(directory, name)
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return name
}

// directoryOf makes the directory of a run of seed 1, without running it.
func directoryOf(t *testing.T, patch *lab.Patch) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "run")
	if err := lab.OfRun().Make(path); err != nil {
		t.Fatal(err)
	}
	var s bytes.Buffer
	if err := lab.Draw(1, schedule.Defaults{}).Write(&s); err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(lab.NewRecord(&sim.Result{Seed: 1, Verdict: sim.Good}, patch))
	if err != nil {
		t.Fatal(err)
	}
	file(t, path, lab.ScheduleFile, s.String())
	file(t, path, lab.ResultFile, string(b))
	return path
}

// TestForeignFilesAreNotOverwritten: no command overwrites a file that kvsim did not write, and it
// reports this before it builds anything.
func TestForeignFilesAreNotOverwritten(t *testing.T) {
	directory, run := t.TempDir(), directoryOf(t, nil)
	precious := file(t, directory, "seed-3.json", "precious")
	for _, args := range [][]string{
		{"run", "--seed", "3", "--out", directory},
		{"campaign", "--seeds", "3", "--out", directory},
		{"replay", run, "--out", directory},
		{"hunt", "--patch", mutantPatch, "--seeds", "3", "--out", precious},
		{"shrink", run, "--out", precious},
	} {
		code, _, err := resultOf(t, "kvsim", args)
		if code != exitUsage || !strings.Contains(err, "--out") || strings.Contains(err, "building") {
			t.Errorf("kvsim %v: code %d\n%s", args, code, err)
		}
		if b, err := os.ReadFile(precious); err != nil || string(b) != "precious" {
			t.Fatalf("after kvsim %v the file says %q (%v)", args, b, err)
		}
	}
}

// TestShrunkRunIsReplaced: a run's directory can be replaced if it has a shortened schedule, but
// not if it has files of a user. A schedule that was edited is kept beside the directory.
func TestShrunkRunIsReplaced(t *testing.T) {
	run := directoryOf(t, nil)
	file(t, run, lab.ShrunkFile, "small")
	if err := lab.OfRun().MayMake(run); err != nil {
		t.Error(err)
	}
	var said bytes.Buffer
	if err := (&program{stderr: &said}).keepEdited(run); err != nil ||
		!strings.Contains(said.String(), run+".shrunk.json") {
		t.Errorf("%v, %q", err, said.String())
	}
	if b, err := os.ReadFile(run + ".shrunk.json"); err != nil || string(b) != "small" {
		t.Errorf("%q, %v", b, err)
	}
	if err := (&program{stderr: &said}).keepEdited(run); err != nil {
		t.Errorf("of a run that was not shrunk: %v", err)
	}
	later := time.Now().Add(time.Minute)
	_, gone := os.Stat(run + ".schedule.json")
	err := errors.Join(os.Chtimes(filepath.Join(run, lab.ScheduleFile), later, later),
		(&program{stderr: &said}).keepEdited(run))
	if _, kept := os.Stat(run + ".schedule.json"); err != nil || gone == nil || kept != nil {
		t.Errorf("a schedule that was changed: %v, %v", err, kept)
	}
	file(t, run, "notes.txt", "precious")
	if err := lab.OfRun().MayMake(run); err == nil || !strings.Contains(err.Error(), "notes.txt") {
		t.Errorf("got %v", err)
	}
}

// TestEarlierRunStaysUntilTheNextCanBegin: if the patch is missing or invalid, the files of the
// earlier run stay.
func TestEarlierRunStaysUntilTheNextCanBegin(t *testing.T) {
	run := directoryOf(t, nil)
	for _, patch := range []string{"no-such.patch", file(t, t.TempDir(), "empty.patch", "")} {
		if code, _, err := resultOf(t, "kvsim",
			[]string{"run", "--seed", "1", "--out", run, "--patch", patch}); code != exitUsage {
			t.Errorf("code %d\n%s", code, err)
		}
		if _, err := lab.ReadResult(run); err != nil {
			t.Fatalf("after --patch %s: %v", patch, err)
		}
		code, _, err := resultOf(t, "kvsim", []string{"replay", run, "--out", run, "--patch", patch})
		if code != exitUsage || strings.Contains(err, "same run") {
			t.Errorf("a replay that did not take place: code %d\n%s", code, err)
		}
	}
}

// TestRunOfAPatchIsToldFromOthers: the printed commands include the patch, and replaying a run
// without its patch is refused.
func TestRunOfAPatchIsToldFromOthers(t *testing.T) {
	text, err := os.ReadFile(mutantPatch)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	p := &program{t.Context(), "kvsim", nil, &out, &out}
	p.printResult(lab.NewRecord(&sim.Result{Verdict: sim.Failed}, lab.PatchOf(mutantPatch, text)), "a-run")
	for _, want := range []string{
		"kvsim replay a-run --patch " + mutantPatch + "\n",
		"kvsim shrink a-run --patch " + mutantPatch + "\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
	run := directoryOf(t, lab.PatchOf(mutantPatch, text))
	for _, command := range []string{"replay", "shrink"} {
		code, _, err := resultOf(t, "kvsim", []string{command, run})
		if code != exitUsage || !strings.Contains(err, "--patch "+mutantPatch) || strings.Contains(err, "building") {
			t.Errorf("%s without the patch: code %d\n%s", command, code, err)
		}
	}
	for name, c := range map[string]struct{ made, given, want string }{
		"the same":  {mutantPatch, mutantPatch, ""},
		"another":   {mutantPatch, harmless, "another patch"},
		"none then": {"", mutantPatch, "without a patch"},
	} {
		var of *lab.Patch
		if c.made != "" {
			of = lab.PatchOf(c.made, text)
		}
		out.Reset()
		_, err := (patched{c.given}).madeWith(p, directoryOf(t, of), &schedule.Schedule{})
		if err != nil || !strings.Contains(out.String(), c.want) || (c.want == "") != (out.Len() == 0) {
			t.Errorf("%s: %v, %q", name, err, out.String())
		}
	}
}

// TestScheduleOfAPatchIsToldFromOthers: a schedule that was found with a patch is refused without
// it, because it would seem to be good.
func TestScheduleOfAPatchIsToldFromOthers(t *testing.T) {
	kill := filepath.Join(t.TempDir(), "kill.json")
	s := lab.Draw(1, schedule.Defaults{})
	s.Patch = lab.PatchOf(mutantPatch, []byte("as it was then"))
	if err := lab.WriteSchedule(kill, s); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"replay", "shrink"} {
		code, _, err := resultOf(t, "kvsim", []string{command, kill})
		if code != exitUsage || !strings.Contains(err, "--patch "+mutantPatch) || strings.Contains(err, "building") {
			t.Errorf("%s without the patch: code %d\n%s", command, code, err)
		}
	}
	var out bytes.Buffer
	p := &program{t.Context(), "kvsim", nil, &out, &out}
	_, err := (patched{mutantPatch}).madeWith(p, kill, s)
	if err != nil || !strings.Contains(out.String(), "another patch") {
		t.Errorf("with a patch that was changed since: %v, %q", err, out.String())
	}
}

// TestInvalidScheduleIsRefusedWithItsPlace: an error in a schedule is reported with its line before
// anything is built.
func TestInvalidScheduleIsRefusedWithItsPlace(t *testing.T) {
	const head = `{"version":3,"seed":1,"nodes":3,"shards":1,"duration":"9s","workload":{"clients":1,"keys":1,` +
		`"value_bytes":9},"faults":[` + "\n"
	directory := t.TempDir()
	for want, text := range map[string]string{
		`"leder:0"`:           head + `{"id":"kill","at":"1s","for":"1s","nodes":["leder:0"]}]}`,
		`line 2: json: unkno`: head + `{"id":"kill","at":"1s","fro":"1s"}]}`,
		`line 3: duration`:    head + `{"id":"kill","at":"1s"},` + "\n" + `{"id":"kill","at":"4.5"}]}`,
		`line 2: unexpected`:  head + `{"id":"kill",`,
		`line 4: at is a num`: head + `{"id":"kill","at":"1s"},` + "\n{\n" + `"at":7` + "\n" +
			`},{"id":"kill","at":"2s"}]}`,
		`line 1: json: unkno`: strings.Replace(head, `"keys":1`, `"key":1`, 1) + "\n]}\n",
		`line 1: json: canno`: strings.Replace(head, `"keys":1`, `"keys":"a"`, 1) + `]}`,
	} {
		name := file(t, directory, "s.json", text)
		code, _, err := resultOf(t, "kvsim", []string{"replay", name})
		if code != exitUsage || !strings.Contains(err, want) || !strings.Contains(err, name) ||
			strings.Contains(err, "building") {
			t.Errorf("want %s: code %d\n%s", want, code, err)
		}
	}
}
