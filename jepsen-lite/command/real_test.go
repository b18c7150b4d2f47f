//go:build integration

package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
)

// line is the decoded last line of standard output.
type line struct {
	Seed       uint64
	Target     string
	Through    string
	Seconds    float64
	Verdict    string
	DecidedBy  []string       `json:"decided_by"`
	Operations map[string]int `json:"operations"`
	Writes     int            `json:"writes_acknowledged"`
	Appends    int            `json:"list_appends_acknowledged"`
	WeakReads  int            `json:"weak_reads_judged"`
	Set        struct{ Adds, Deletes, Changes int }
	Nemeses    map[string]struct{ Fired, Proved int }
	Longest    struct{ Seconds float64 } `json:"longest_without_service"`
	Outages    []outage                  `json:"time_without_service"`
	Findings   []string
	Doubts     []string
	Caught     struct {
		Seconds float64
		By      string
	}
}

// runTrial runs a short trial with short election timeouts and decodes the last line of its output.
func runTrial(t *testing.T, args ...string) (code int, l line, out string) {
	t.Helper()
	var flags []string
	for _, f := range cluster.FastRaft() {
		flags = append(flags, "--serve-flag="+f)
	}
	return runTrialWith(t, append(flags, args...)...)
}

// runTrialWith is like runTrial with other flags.
func runTrialWith(t *testing.T, args ...string) (code int, l line, out string) {
	t.Helper()
	out = filepath.Join(t.TempDir(), "out")
	var stdout, stderr bytes.Buffer
	code = run(t.Context(), append([]string{"run", "--time", "12s", "--out", out}, args...), &stdout, &stderr)
	lines := strings.Split(strings.TrimSpace(stdout.String()), "\n")
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &l); err != nil {
		t.Fatalf("code %d, the last line is no JSON: %v\n%s%s", code, err, &stdout, &stderr)
	}
	t.Logf("%s\n%s", &stderr, &stdout)
	return code, l, out
}

// wantGood checks the output and the files of a run without violations.
func wantGood(t *testing.T, code int, l line, out string, injected ...string) {
	t.Helper()
	if code != exitLinearizable || l.Verdict != "linearizable" ||
		!slices.Equal(l.DecidedBy, []string{"search", "replay"}) {
		t.Errorf("code %d, %s by %v: %v %v", code, l.Verdict, l.DecidedBy, l.Findings, l.Doubts)
	}
	if l.Target != "processes" || l.Writes == 0 || l.Appends == 0 || l.WeakReads == 0 || l.Longest.Seconds <= 0 {
		t.Errorf("%+v", l)
	}
	if l.Set.Adds == 0 || l.Set.Deletes == 0 || l.Set.Changes == 0 {
		t.Errorf("the set: %+v", l.Set)
	}
	wantCounts(t, l, out)
	wantOutages(t, l)
	for _, name := range injected {
		if f := l.Nemeses[name]; f.Fired == 0 || f.Fired != f.Proved {
			t.Errorf("%s: fired %d times, proved %d", name, f.Fired, f.Proved)
		}
	}
	for _, name := range []string{
		"schedule.json", "result.json", "history.jsonl", "commits.jsonl", "logs/n3.log", "report/index.html",
		"viewer.html",
	} {
		if info, err := os.Stat(filepath.Join(out, name)); err != nil || info.Size() == 0 {
			t.Errorf("%s: missing or empty (%v)", name, err)
		}
	}
	page, err := os.ReadFile(filepath.Join(out, "report", "index.html"))
	if err != nil {
		t.Fatal(err)
	}
	viewer, err := os.ReadFile(filepath.Join(out, "viewer.html"))
	if err != nil {
		t.Fatal(err)
	}
	page = append(page, viewer...)
	for _, word := range append([]string{
		"leads shard", "in term", `href="../logs/n3.log"`, `href="../viewer.html"`,
	}, injected...) {
		if !bytes.Contains(page, []byte(word)) {
			t.Errorf("the report does not show %q", word)
		}
	}
	if _, err := os.Stat(filepath.Join(out, "data")); err == nil {
		t.Error("the data of a good run was left behind")
	}
}

// TestCorrectClusterPasses has faults of processes, network and disks, behind HAProxy. Both checks
// must find that the history is linearizable.
func TestCorrectClusterPasses(t *testing.T) {
	injected := []string{"kill-leader", "partition-leader", "disk-power-cut-all"}
	code, l, out := runTrial(t, "--through", "haproxy", "--time", "26s", "--rate", "100", "--nemesis",
		strings.Join(injected, ","))
	wantGood(t, code, l, out, injected...)
}

func TestContainers(t *testing.T) {
	program, err := cluster.BuildStatic(t.Context(), t.TempDir())
	check(t, err)
	flags := []string{"--target", "compose", "--kvorum", program, "--rate", "100"}
	t.Run("pass", func(t *testing.T) {
		code, l, _ := runTrialWith(t, append(flags, "--time", "10s", "--nemesis", "kill-leader")...)
		if code != exitLinearizable || len(l.DecidedBy) != 2 {
			t.Errorf("code %d, %s by %v", code, l.Verdict, l.DecidedBy)
		}
		wantNoContainers(t, os.Getpid())
	})
	t.Run("signal", func(t *testing.T) {
		p := startProgram(t, append([]string{"run", "--nemesis", "pause-one"}, flags...)...)
		p.readUntil(t, "pause-one: n")
		p.endBy(t, syscall.SIGTERM)
		wantNoContainers(t, p.cmd.Process.Pid)
	})
}

func wantNoContainers(t *testing.T, pid int) {
	t.Helper()
	for _, list := range []string{"ps -a", "volume ls", "image ls"} {
		text, err := exec.Command("docker", strings.Fields(list)...).CombinedOutput()
		if err != nil || bytes.Contains(text, fmt.Appendf(nil, "kvorum-jepsen-%d", pid)) {
			t.Errorf("docker %s: %v\n%s", list, err, text)
		}
	}
}

// TestSignalLeavesNoNamespacesOrMounts sends the signal while a node is stopped.
func TestSignalLeavesNoNamespacesOrMounts(t *testing.T) {
	p := startProgram(t, "run", "--through", "haproxy", "--rate", "30", "--nemesis", "pause-one,partition-one,disk-eio")
	p.readUntil(t, "pause-one: n")
	network := regexp.MustCompile(`(kv[0-9a-f]{6})-switch`).FindStringSubmatch(strings.Join(p.processes(), " "))
	if network == nil {
		t.Fatalf("no process names the namespaces: %q", p.processes())
	}
	wantMounts := func(want bool) {
		mounts, err := os.ReadFile("/proc/self/mounts")
		check(t, err)
		for _, name := range []string{"/netns/" + network[1], p.out} {
			if bytes.Contains(mounts, []byte(name)) != want {
				t.Errorf("%s is mounted: %t", name, !want)
			}
		}
	}
	wantMounts(true)
	p.endBy(t, syscall.SIGTERM)
	wantMounts(false)
	if r, err := trial.Load(p.out); err != nil || !r.Interrupted || r.Writes == 0 {
		t.Errorf("the result is %+v, %v", r.Result, err)
	}
}
