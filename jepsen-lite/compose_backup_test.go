//go:build integration

package jepsenlite

import (
	"context"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
	lin "github.com/kvorum/kvorum/linearizability"
)

// timedBackup is a backup, with the times of its command on the clock of a history.
type timedBackup struct {
	content    string
	call, back int64
}

// takeBackup runs the command of docs/deploy.md until it succeeds: a split may disturb it.
func (d *deployment) takeBackup(ctx context.Context, t *testing.T, clock *trial.Recorder) (b timedBackup) {
	node, err := d.Container(ctx, "n1")
	check(t, err)
	check(t, cluster.WaitFor(ctx, "a backup", func(ctx context.Context) (err error) {
		b.call = clock.Now()
		b.content, err = d.Docker(ctx, "exec", node, "/kvorum", "backup", "-")
		b.back = clock.Now()
		return err
	}))
	return b
}

// restored restores a backup into a new container with five shards, by the command of
// docs/backup.md. It returns the keys with a prefix, as a read of one moment during the backup.
func (d *deployment) restored(ctx context.Context, t *testing.T, b timedBackup, prefix string) lin.Operation {
	name, endpoint := d.startSingleNode(ctx, t, "restored", "--read-only", "--volume=/data", "--env=KVORUM_SHARDS=5")
	check(t, cluster.WaitFor(ctx, "the new node", func(ctx context.Context) error {
		_, err := get(ctx, endpoint+"/v1/health/ready")
		return err
	}))
	if _, err := d.Pipe(ctx, b.content, "exec", "-i", name, "/kvorum", "restore", "-"); err == nil ||
		!strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("without a directory for temporary files: %v", err)
	}
	_, err := d.Pipe(ctx, b.content, "exec", "-i", "--env=TMPDIR=/data", name, "/kvorum", "restore", "-")
	check(t, err)
	items := listItems(ctx, t, []string{endpoint}, prefix)
	if len(items) == 0 {
		t.Errorf("no key with the prefix %q was restored", prefix)
	}
	return lin.Operation{
		Kind:    lin.List,
		Call:    b.call,
		Return:  b.back,
		Outcome: lin.Applied,
		Output:  lin.Output{Result: lin.OK},
		Listing: &lin.Listing{Prefix: prefix, Snapshot: true, Items: items},
	}
}

func listItems(ctx context.Context, t *testing.T, endpoints []string, prefix string) (items []lin.Item) {
	t.Helper()
	kv, err := client.New(client.Config{Endpoints: endpoints})
	check(t, err)
	defer kv.Close()
	for item, err := range kv.List(ctx, client.ListOptions{Prefix: prefix}) {
		check(t, err)
		items = append(items, lin.Item{Key: item.Key, Value: string(item.Value), Revision: item.Revision})
	}
	return items
}
