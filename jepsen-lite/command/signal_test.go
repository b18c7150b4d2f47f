package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
)

// runsMain makes the test binary act as jepsen-lite. All processes of that run inherit the value.
const runsMain = "JEPSEN_LITE_TEST_RUN"

func TestMain(m *testing.M) {
	faultfs.ServeIfAsked()
	if os.Getenv(runsMain) != "" {
		Main()
	}
	os.Exit(m.Run())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startedProgram is jepsen-lite in a process of its own.
type startedProgram struct {
	cmd *exec.Cmd
	out string // --out
	log string // file of its standard error
}

func startProgram(t *testing.T, args ...string) *startedProgram {
	t.Helper()
	// A child would inherit that nohup ignores SIGHUP, but inherits no handler.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	dir := t.TempDir()
	p := &startedProgram{out: filepath.Join(dir, "out"), log: filepath.Join(dir, "log")}
	log, err := os.Create(p.log)
	check(t, err)
	defer log.Close()
	p.cmd = exec.CommandContext(t.Context(), os.Args[0], append(args, "--out", p.out)...)
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), runsMain+"="+p.out), log
	check(t, p.cmd.Start())
	t.Cleanup(func() {
		text, _ := os.ReadFile(p.log)
		t.Logf("%s", text)
	})
	return p
}

// readUntil waits until the log has the text.
func (p *startedProgram) readUntil(t *testing.T, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	check(t, cluster.WaitFor(ctx, want, func(context.Context) error {
		text, err := os.ReadFile(p.log)
		if err == nil && !bytes.Contains(text, []byte(want)) {
			err = errors.New("it is not in the log")
		}
		return err
	}))
}

// processes returns the command lines of all processes of the run. It finds them only on Linux.
func (p *startedProgram) processes() (all []string) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if env, _ := os.ReadFile(dir + "/environ"); bytes.Contains(env, []byte(runsMain+"="+p.out)) {
			line, _ := os.ReadFile(dir + "/cmdline")
			all = append(all, string(line))
		}
	}
	return all
}

// endBy sends a signal. The program must end in time, and all its processes must end.
func (p *startedProgram) endBy(t *testing.T, s syscall.Signal) {
	t.Helper()
	start := time.Now()
	check(t, p.cmd.Process.Signal(s))
	defer time.AfterFunc(10*time.Second, func() { _ = p.cmd.Process.Kill() }).Stop()
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != exitUndecided {
		t.Errorf("got %v, want exit code %d", err, exitUndecided)
	}
	t.Logf("it ended after %s", time.Since(start))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	check(t, cluster.WaitFor(ctx, "all processes to end", func(context.Context) error {
		if left := p.processes(); len(left) > 0 {
			return fmt.Errorf("left: %q", left)
		}
		return nil
	}))
}

func TestSignalEndsARunWithStoppedNodes(t *testing.T) {
	node := filepath.Join(t.TempDir(), "kvorum")
	check(t,
		os.WriteFile(node, []byte("#!/bin/sh\necho a node stops >>\"$"+runsMain+"/../log\"\nkill -STOP $$\n"), 0o755))
	for _, command := range []string{"run --through nodes --nemesis none", "grow"} {
		for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
			p := startProgram(t, append(strings.Fields(command), "--kvorum", node)...)
			p.readUntil(t, "a node stops")
			p.endBy(t, s)
			p.readUntil(t, "jepsen-lite: interrupted")
		}
	}
}
