//go:build integration && nightly

package jepsenlite

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

// TestBackupIsOneMomentOfTheHistory takes backups while clients write and leaders are killed. It
// restores each backup into a new cluster with a different number of shards. The content must be
// the state at one moment during the backup.
func TestBackupIsOneMomentOfTheHistory(t *testing.T) {
	c := startCluster(t, 3, 3)
	ctx := within(t, 3*time.Minute)
	rec := &recorder{start: time.Now()}
	var stop atomic.Bool
	done := startWorkers(ctx, t, c, rec, &stop)
	for shard := range c.Shards() {
		check(t, rec.waitAnswered(ctx, between))
		killed := make(chan error, 1)
		go func() { // waited for below
			leader, err := c.Leader(ctx, shard)
			if err == nil {
				err = leader.Kill()
			}
			killed <- err
		}()
		file := filepath.Join(filepath.Dir(c.Nodes[0].LogFile), "backup"+strconv.Itoa(int(shard)))
		call := rec.now()
		takeBackup(ctx, t, c, file)
		back := rec.now()
		check(t, <-killed)
		check(t, c.Start(ctx))
		shards := 1 + int(shard)*2
		rec.add(lin.Operation{Kind: lin.List, Client: workers + 1, Call: call, Return: back, Outcome: lin.Applied, Output: lin.Output{Result: lin.OK},
			Listing: &lin.Listing{Snapshot: true, Items: restoredItems(ctx, t, file, shards)}})
	}
	stop.Store(true)
	done.Wait()
	finalReads(ctx, t, c, rec)
	rec.save(t, filepath.Join(filepath.Dir(c.Nodes[0].LogFile), "history.jsonl"))
	report := lin.Check(ctx, rec.history, lin.Options{Timeout: time.Minute})
	check(t, report.WriteSummary(t.Output()))
	if report.Verdict != lin.Linearizable {
		t.Errorf("verdict %s", report.Verdict)
	}
}

func (r *recorder) add(o lin.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, o)
}

// takeBackup repeats a backup until it succeeds, because it may fail while a shard has no leader.
func takeBackup(ctx context.Context, t *testing.T, c *cluster.Cluster, file string) {
	t.Helper()
	args := []string{"backup", file}
	for _, endpoint := range c.Endpoints() {
		args = append(args, "--endpoint="+endpoint)
	}
	check(t, cluster.WaitFor(ctx, "a backup", func(ctx context.Context) error { return runKvorum(ctx, args...) }))
}

func runKvorum(ctx context.Context, args ...string) error {
	said, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
	if err != nil {
		return errors.Join(err, errors.New(string(said)))
	}
	return nil
}

// restoredItems restores a backup into a new cluster and returns all items.
func restoredItems(ctx context.Context, t *testing.T, file string, shards int) []lin.Item {
	t.Helper()
	c := startCluster(t, shards, 1)
	check(t, runKvorum(ctx, "restore", file, "--endpoint="+c.Endpoints()[0]))
	items := listItems(ctx, t, c.Endpoints(), "")
	check(t, c.Close())
	check(t, os.Remove(file))
	return items
}
