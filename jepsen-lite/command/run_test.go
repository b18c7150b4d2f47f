package command

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
)

// TestWrongUsageIsRefusedBeforeTheStart checks that invalid or impossible requests end with code 2
// and a reason, before anything is built or created.
func TestWrongUsageIsRefusedBeforeTheStart(t *testing.T) {
	t.Chdir("../..") // the default directory would be created here
	t.Setenv("DOCKER_HOST", "unix:///nonexistent")
	foreign, earlier := t.TempDir(), t.TempDir() // a directory of unknown origin, and one of an earlier run
	for _, name := range []string{
		filepath.Join(foreign, "precious"), filepath.Join(earlier, trial.Mark), filepath.Join(earlier, "precious"),
	} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ args, want string }{
		{"run --time 1s", "at least 5s"},
		{"run --time 1", "time"},
		{"run --rate 14", "--rate"},
		{"run --nodes 2 --through nodes", "3 to 7"},
		{"run --nodes 7 --target compose", "--target processes"},
		{"run --nemesis kill-one,disk-lying-power-cut", "a run of its own"},
		{"run --nemesis kill-one,restart-rolling --time 20s --through nodes", "too short for restart-rolling"},
		{"run --clients 2", "--clients"},
		{"run --target clouds", "processes"},
		{"run --through tunnels", "haproxy"},
		{"run --target compose --through nodes", "as it is"},
		{"run --target compose --serve-flag=--log-level=debug", "as it is"},
		{"run --target compose --nemesis disk", "needs --target processes"},
		{"run --nemesis nonsense", "jepsen-lite nemeses"},
		{"run --nemesis clock", "simulator"},
		{"run --nemesis single,kill", "can't be combined"},
		{"sum " + foreign, "result.json"},
		{"run --nemesis proxy --through nodes", "it needs"},
		{"run --haproxy haproxy --through nodes", "--through haproxy"},
		{"run --target compose --haproxy haproxy", "as it is"},
		{"run --nemesis restart-rolling --time 6s --through nodes", "too short"},
		{"run --kvorum /does/not/exist --through nodes", "no such file"},
		{"run --through nodes --out " + foreign, "name another with --out"},
		{"run --target compose --nemesis kill --out " + earlier, "containers can't be run here"},
		{"run --target compose --nemesis partition --out " + earlier, "containers can't be run here"},
		{"run --target compose --out " + earlier, "containers can't be run here"},
		{"run nonsense", "unexpected argument"},
		{"nonsense", "unexpected argument"},
	} {
		var out, err bytes.Buffer
		code := run(t.Context(), strings.Fields(c.args), &out, &err)
		if code != exitUsage || !strings.Contains(err.String(), c.want) {
			t.Errorf("jepsen-lite %s: code %d, want %d and %q:\n%s", c.args, code, exitUsage, c.want, err.String())
		}
	}
	if _, err := os.Stat("jepsen-lite-1"); err == nil {
		t.Error("a directory was made for a run that was refused")
	}
	if _, err := os.Stat(filepath.Join(earlier, "precious")); err != nil {
		t.Errorf("a run that was refused took the directory of an earlier one: %v", err)
	}
}

// TestContainersWithoutNftablesHaveNoPartitions uses an engine whose kernel does not support
// nftables. Nemeses that need it are left out of "all", and refused if the user names them.
func TestContainersWithoutNftablesHaveNoPartitions(t *testing.T) {
	bin := t.TempDir()
	docker := "#!/bin/sh\nif [ \"$1\" = run ]; then echo the kernel knows no nft; exit 1; fi\n"
	if err := os.WriteFile(filepath.Join(bin, "docker"), []byte(docker), 0o755); err != nil {
		t.Fatal(err)
	}
	check(t, os.WriteFile(filepath.Join(bin, "make"), []byte("#!/bin/sh\n"), 0o755))
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	c := runCmd{Target: trial.Compose, Nemesis: "all", Time: 600e9, Rate: leastRate, Clients: 3, Nodes: nodes}
	config, err := c.plan(withoutOutput(t))
	if err != nil || !strings.Contains(config.LeftOut["partition-one"], "knows no nft") ||
		config.LeftOut["link-loss"] == "" || config.LeftOut["kill-one"] != "" {
		t.Errorf("%v, left out %v", err, config.LeftOut)
	}
	c.Nemesis = "link-loss"
	if _, err := c.plan(withoutOutput(t)); err == nil || !strings.Contains(err.Error(), "knows no nft") {
		t.Errorf("by name: %v", err)
	}
}

func withoutOutput(t *testing.T) *program {
	return &program{ctx: t.Context(), stdout: io.Discard, stderr: io.Discard}
}

// TestRunWithoutHAProxyGoesToTheNodes checks that a run without HAProxy uses the nodes directly and
// leaves out the nemeses that need HAProxy. If the user asked for HAProxy, the run is refused.
func TestRunWithoutHAProxyGoesToTheNodes(t *testing.T) {
	program := filepath.Join(t.TempDir(), "kvorum")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", t.TempDir())
	t.Setenv("HAPROXY", "nowhere")
	for _, args := range []string{"run --through haproxy", "run --through haproxy --nemesis proxy"} {
		var out, err bytes.Buffer
		code := run(t.Context(), strings.Fields(args), &out, &err)
		if code != exitUsage || !strings.Contains(err.String(), "not installed") {
			t.Errorf("%s: code %d\n%s", args, code, &err)
		}
	}
	c := runCmd{
		Target:  trial.Processes,
		Nemesis: "all",
		Time:    600e9,
		Rate:    leastRate,
		Clients: 3,
		Nodes:   nodes,
		Kvorum:  program,
	}
	config, err := c.plan(withoutOutput(t))
	if err != nil || config.Through != trial.ThroughNodes || config.LeftOut["proxy-kill"] == "" {
		t.Errorf("%v: through %s, left out %v", err, config.Through, config.LeftOut)
	}
	for _, s := range config.Schedule.Faults {
		if strings.HasPrefix(s.Nemesis, "proxy") || strings.HasPrefix(s.Nemesis, "router") {
			t.Errorf("drawn all the same: %s", s)
		}
	}
	var out, problems bytes.Buffer
	code := run(t.Context(), []string{"nemeses"}, &out, &problems)
	if code != 0 || !strings.Contains(out.String(), "not here: it needs HAProxy") {
		t.Errorf("code %d\n%s%s", code, &out, &problems)
	}
}

func TestNemesesAreListed(t *testing.T) {
	var out, err bytes.Buffer
	if code := run(t.Context(), []string{"nemeses"}, &out, &err); code != 0 {
		t.Fatalf("code %d\n%s", code, &err)
	}
	for _, n := range nemesis.List() {
		if !strings.Contains(out.String(), n.Name) || !strings.Contains(out.String(), n.Does) {
			t.Errorf("%s is not in\n%s", n.Name, &out)
		}
	}
	if !strings.Contains(out.String(), "clock: stays with the simulator, because") {
		t.Errorf("nothing of clocks in\n%s", &out)
	}
	for _, need := range nemesis.Requirements() {
		if need.Means() == "" || !strings.Contains(out.String(), need.Means()) {
			t.Errorf("what %s is does not stand in\n%s", need, &out)
		}
	}
	for _, n := range nemesis.List() {
		for _, need := range n.Needs {
			if !slices.Contains(nemesis.Requirements(), need) {
				t.Errorf("%s needs %s, of which nothing is said", n.Name, need)
			}
		}
	}
	out.Reset()
	if code := run(t.Context(), nil, &out, &err); code != 0 || !strings.Contains(out.String(), "Exit codes:") {
		t.Errorf("help: code %d\n%s", code, &out)
	}
}

// TestNemesesOfContainersAreListed checks the reasons in the list: faults that are impossible with
// containers have one, those that only work with containers have none, and a missing engine is
// mentioned once.
func TestNemesesOfContainersAreListed(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix:///nonexistent")
	list := func(args ...string) string {
		var out, err bytes.Buffer
		if code := run(t.Context(), append([]string{"nemeses"}, args...), &out, &err); code != 0 {
			t.Errorf("code %d\n%s", code, &err)
		}
		return out.String()
	}
	const unplugs, engine = "(not here: it needs --target compose)", "None of it here: containers can't be run here"
	if text := list(); !strings.Contains(text, unplugs) || strings.Contains(text, engine) {
		t.Errorf("of processes:\n%s", text)
	}
	text := list("--target", "compose")
	if strings.Contains(text, unplugs) || !strings.Contains(text, "(not here: it needs --target processes)") ||
		strings.Count(text, engine) != 1 {
		t.Errorf("of containers:\n%s", text)
	}
}

// TestUnwrittenFileIsReported checks that a file that could not be written is reported with every
// verdict, and before it.
func TestUnwrittenFileIsReported(t *testing.T) {
	for v, want := range map[trial.Verdict]int{
		trial.Linearizable: exitUndecided,
		trial.Violation:    exitViolation,
		trial.Vacuous:      exitUndecided,
	} {
		var out, text bytes.Buffer
		p := &program{ctx: t.Context(), stdout: &out, stderr: &text}
		err := p.end(trial.Config{}, &trial.Result{Verdict: v}, errors.New("no space left on device"))
		var verdict cli.ExitError
		if !errors.As(err, &verdict) || verdict.Code != want {
			t.Errorf("%s: %v, want code %d", v, err, want)
		}
		told := strings.Index(text.String(), "no space left on device")
		judged := strings.Index(text.String(), string(v)+": ")
		if told < 0 || judged < told || !strings.Contains(out.String(), `"verdict":"`+string(v)+`"`) {
			t.Errorf("%s:\n%s%s", v, &text, &out)
		}
	}
}

func TestExitCodes(t *testing.T) {
	for v, want := range map[trial.Verdict]int{
		trial.Linearizable: 0,
		trial.Violation:    1,
		trial.Undecided:    3,
		trial.Vacuous:      3,
		trial.Unproved:     3,
		"error":            3,
	} {
		got := 0
		if err, failed := exitOf(v).(cli.ExitError); failed {
			got = err.Code
		}
		if got != want {
			t.Errorf("%s: %d, want %d", v, got, want)
		}
	}
}
