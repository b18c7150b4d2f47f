package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// scripted returns a cluster whose single "node" is a shell script, to test the process handling
// alone.
func scripted(t *testing.T, script string) (context.Context, *Node) {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "program")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	c, err := New(Options{Binary: program, Dir: dir, Shards: 1, Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx, c.Nodes[0]
}

func TestSignalsEndOrPauseANode(t *testing.T) {
	ctx, n := scripted(t, `trap 'echo got TERM; exit 7' TERM; echo up; while :; do sleep 0.02; done`)
	up := func(times int) {
		t.Helper()
		err := WaitFor(ctx, "the script", func(context.Context) error {
			if text, err := os.ReadFile(n.LogFile); err != nil || strings.Count(string(text), "up\n") != times {
				return errors.Join(errors.New("log: "+string(text)), err)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	up(1)
	if err := n.Start(); err == nil {
		t.Error("started twice")
	}
	if err := n.Pause(ctx); err != nil || n.Answers() || !n.Running() {
		t.Errorf("pause: %v", err)
	}
	if err := n.Stopped(); err != nil {
		t.Error(err)
	}
	if err := n.Kill(); err != nil || n.Running() { // also works while it is paused
		t.Errorf("kill: %v", err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	up(2) // the log file is appended to
	if err := errors.Join(n.Pause(ctx), n.Resume()); err != nil || !n.Answers() {
		t.Errorf("resume: %v", err)
	}
	exit, err := n.Terminate(ctx)
	if err != nil || exit.Code != 7 || n.Running() {
		t.Errorf("terminate: %+v, %v", exit, err)
	}
	if err := n.Kill(); err == nil {
		t.Error("killed what does not run")
	}
}

func TestEndedUnaskedIsNoticed(t *testing.T) {
	ctx, n := scripted(t, "exit 3")
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.WaitReady(ctx); err == nil || !strings.Contains(err.Error(), "ended unasked: exit status 3") {
		t.Errorf("waiting for it says %v", err)
	}
	if ctx.Err() != nil {
		t.Error("noticed only when the time was up")
	}
	if err := n.Close(); err == nil || !strings.Contains(err.Error(), "ended unasked") {
		t.Errorf("close says %v", err)
	}
	code, _, err := n.Run(ctx)
	if code != 3 || err != nil {
		t.Errorf("run: %d, %v", code, err)
	}
}

func TestRunHasATimeLimit(t *testing.T) {
	ctx, n := scripted(t, "exec sleep 60")
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, _, err := n.Run(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}
