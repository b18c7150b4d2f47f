//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// binary is the program under test, built once.
var binary string

func TestMain(m *testing.M) { os.Exit(runTests(m)) }

func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "kvorum-binary-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil { // one test runs the program as a different user
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if binary, err = cluster.Build(context.Background(), dir, os.Getenv("KVORUM_RACE") == "1"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// within returns the test's context with a time limit, so that no test waits forever.
func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// runDirectory creates the directory of a test. It is kept if the test fails.
func runDirectory(t *testing.T) string {
	parent := os.Getenv("KVORUM_RUNS")
	dir, err := os.MkdirTemp(parent, strings.ReplaceAll(t.Name(), "/", "-")+"-")
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("data, logs and histories are kept in %s", dir)
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// newCluster prepares a cluster without starting it. At the end of the test, every process is
// killed. The test fails if a node has ended by itself or panicked, and then prints the logs.
func newCluster(t *testing.T, shards, nodes int, flags ...string) *cluster.Cluster {
	t.Helper()
	return newClusterWith(t, cluster.Options{Shards: shards, Nodes: nodes, Flags: flags})
}

func newClusterWith(t *testing.T, options cluster.Options) *cluster.Cluster {
	t.Helper()
	options.Binary, options.Dir = binary, runDirectory(t)
	options.Flags = append(cluster.FastRaft(), options.Flags...)
	c, err := cluster.New(options)
	check(t, err)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		alarms, err := c.Alarms()
		if err != nil {
			t.Error(err)
		}
		for _, alarm := range alarms {
			t.Error(alarm)
		}
		if t.Failed() {
			t.Log(c.LogTails(40))
		}
	})
	return c
}

// startCluster returns a cluster that is started and ready.
func startCluster(t *testing.T, shards, nodes int, flags ...string) *cluster.Cluster {
	t.Helper()
	c := newCluster(t, shards, nodes, flags...)
	check(t, c.Start(within(t, 60*time.Second)))
	return c
}

// newDisk returns a small file system below the cluster's directory.
func newDisk(t *testing.T, c *cluster.Cluster, size int64) *cluster.Disk {
	t.Helper()
	d, err := cluster.NewDisk(filepath.Dir(c.Nodes[0].LogFile), size)
	check(t, err)
	t.Cleanup(func() {
		// This fails if the disk is not frozen. Otherwise it is necessary, because a process that
		// waits for a frozen disk cannot even be killed.
		_ = d.Thaw(context.Background())
		if err := errors.Join(c.Close(), d.Close()); err != nil {
			t.Error(err)
		}
	})
	return d
}

func runKvorum(ctx context.Context, args ...string) error {
	said, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
	if err != nil {
		return errors.Join(err, errors.New(string(said)))
	}
	return nil
}

// size returns long in the nightly run, else short.
func size(short, long int) int {
	if nightly {
		return long
	}
	return short
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
