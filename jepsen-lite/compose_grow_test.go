//go:build integration

package jepsenlite

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
	lin "github.com/kvorum/kvorum/linearizability"
)

// growsWithoutReload adds three nodes with the profile grow. Replicas must move to each of them,
// and HAProxy must send reads of keys there, without a new worker. Meanwhile a shard splits and
// a backup is taken. The history of other clients and of the backup must be linearizable.
func growsWithoutReload(ctx context.Context, t *testing.T, d *deployment) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	worker, err := d.Worker(ctx)
	check(t, err)
	for shard := range wire.Shard(3) {
		_, err := d.kv.Put(ctx, keyOf(shard, "grow"), []byte("there"))
		check(t, err)
	}
	recorder := trial.NewRecorder()
	checkHistory := d.startHistory(ctx, t, recorder)
	start := time.Now()
	_, err = d.Grow(ctx, "up", "-d")
	check(t, err)
	_, err = d.kv.SplitShard(ctx, 1)
	check(t, err)
	backup := d.takeBackup(ctx, t, recorder)
	check(t, cluster.WaitFor(ctx, "HAProxy to read from all nodes", func(ctx context.Context) error {
		for i := range wire.Shard(60) {
			if read, err := d.kv.Get(ctx, keyOf(i%3, "grow")); err != nil || string(read.Value) != "there" {
				t.Fatalf("while replicas move: %q, %v", read.Value, err)
			}
		}
		readers, err := d.readers(ctx)
		if err == nil && len(readers) < 6 {
			err = fmt.Errorf("it reads from %v", readers)
		}
		return err
	}))
	t.Logf("six nodes serve reads of keys, %s after the command that adds three",
		time.Since(start).Round(100*time.Millisecond))
	if now, err := d.Worker(ctx); err != nil || now != worker {
		t.Errorf("HAProxy's worker was process %s and is %s, %v: it was reloaded", worker, now, err)
	}
	check(t, cluster.WaitFor(ctx, "the split to end", func(ctx context.Context) error {
		status, err := d.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		return cluster.Whole(status, 4, 3)
	}))
	checkHistory(d.restored(ctx, t, backup, historyPrefix))
	d.waitHAProxyInStep(ctx, t, 0)
}

const historyPrefix = "#" // no word and no key of another step has it

// startHistory starts clients that go through HAProxy. The function that it returns stops them,
// reads all their keys, and checks the history together with one more operation.
func (d *deployment) startHistory(
	ctx context.Context, t *testing.T, recorder *trial.Recorder,
) (checkHistory func(lin.Operation)) {
	config := workload.Config{
		Clients:       6,
		Endpoints:     []string{d.URL()},
		EndpointsOnly: true,
		PrefixBytes:   2,
		Unexpected:    func(err error) { t.Error(err) },
	}
	for last := 'a'; last <= 'x'; last++ {
		config.Keys = append(config.Keys, fmt.Sprintf("%s%d:%c", historyPrefix, last%4, last))
	}
	working, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- workload.Run(working, config, recorder) }()
	stop := sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { _ = stop() }) // the test may have failed before the check
	return func(more lin.Operation) {
		more.Client = 100 // the numbers of the others are lower
		check(t, stop())
		check(t, workload.ReadAll(ctx, workload.Config{
			First:     config.Clients,
			Endpoints: config.Endpoints,
			Keys:      config.Keys,
		}, recorder))
		operations := recorder.History().Operations
		inNewShard := func(o lin.Operation) bool { return o.Receipt != nil && o.Receipt.Shard == 3 }
		if !slices.ContainsFunc(operations, inNewShard) {
			t.Error("no operation was answered by the new shard")
		}
		report := lin.Check(ctx, append(operations, more), lin.Options{Timeout: time.Minute})
		if report.Verdict != lin.Linearizable {
			check(t, report.WriteSummary(t.Output()))
			t.Errorf("verdict %s", report.Verdict)
		}
		t.Logf("%d operations checked", len(operations))
	}
}

// readers returns the nodes that have lately answered reads of keys without forwarding them, with
// the number of such reads.
func (d *deployment) readers(ctx context.Context) (map[string]int, error) {
	haproxy, err := d.Container(ctx, "haproxy")
	if err != nil {
		return nil, err
	}
	log, err := d.Docker(ctx, "logs", "--tail", "60", haproxy)
	if err != nil {
		return nil, err
	}
	readers, asked := map[string]int{}, map[string]string{} // by address
	for line := range strings.Lines(log) {
		var a cluster.Access
		if json.Unmarshal([]byte(line), &a) != nil || a.Backend != "reads" || a.Node == "-" {
			continue
		}
		// A node that forwards has the address of one node and the answer of another.
		if node, seen := asked[a.Address]; seen && node != a.Node {
			return nil, fmt.Errorf("%s forwards reads", a.Address)
		}
		asked[a.Address] = a.Node
		readers[a.Node]++
	}
	return readers, nil
}
