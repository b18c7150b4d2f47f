//go:build integration && nightly

package jepsenlite

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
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
	h := startHistory(ctx, t, c)
	var backups []lin.Operation
	for shard := range c.Shards() {
		check(t, h.waitAnswered(ctx, between))
		killed := make(chan error, 1)
		go func() { // waited for below
			leader, err := c.Leader(ctx, shard)
			if err == nil {
				err = leader.Kill()
			}
			killed <- err
		}()
		file := filepath.Join(filepath.Dir(c.Nodes[0].LogFile), "backup"+strconv.Itoa(int(shard)))
		call := h.Now()
		takeBackup(ctx, t, c, file)
		back := h.Now()
		check(t, <-killed)
		check(t, c.Start(ctx))
		shards := 1 + int(shard)*2
		backups = append(backups, lin.Operation{
			Kind:    lin.List,
			Client:  2 * workers,
			Call:    call,
			Return:  back,
			Outcome: lin.Applied,
			Output:  lin.Output{Result: lin.OK},
			Listing: &lin.Listing{Snapshot: true, Items: restoredItems(ctx, t, file, shards)},
		})
	}
	h.finish(ctx, t, c, backups...)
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
