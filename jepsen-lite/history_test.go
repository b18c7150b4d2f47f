//go:build integration && nightly

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
	lin "github.com/kvorum/kvorum/linearizability"
)

const (
	workers = 8
	between = 300 // answered operations before the next fault
)

// Each of three shards has three keys.
var keys = []string{"h:a", "h:b", "h:c", "h:d", "h:e", "h:f", "h:g", "h:h", "h:i"}

// history runs the common workload and records it.
type history struct {
	*trial.Recorder
	config   workload.Config
	stop     func() error // waits for the clients
	answered atomic.Int64
}

func startHistory(ctx context.Context, t *testing.T, c *cluster.Cluster) *history {
	config := workload.Config{Clients: workers, Endpoints: c.Endpoints(), Keys: keys, Pause: time.Microsecond,
		AttemptTimeout: 3 * time.Second, Unexpected: func(err error) { t.Error(err) }}
	h := &history{Recorder: trial.NewRecorder(), config: config}
	working, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- workload.Run(working, config, h) }()
	h.stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { _ = h.stop() }) // the test may have failed before the check
	return h
}

func (h *history) Returned(number uint64, o *lin.Operation) {
	h.Recorder.Returned(number, o)
	if o.Output.Result != "" {
		h.answered.Add(1)
	}
}

// finish stops the clients and checks their history, together with more operations. It ends with
// a read, a write and a read of every key, so that lost writes become visible.
func (h *history) finish(ctx context.Context, t *testing.T, c *cluster.Cluster, more ...lin.Operation) []lin.Operation {
	t.Helper()
	check(t, h.stop())
	h.config.First = h.config.Clients
	check(t, workload.ReadAll(ctx, h.config, h))
	check(t, workload.WriteAll(ctx, h.config, h))
	check(t, workload.ReadAll(ctx, h.config, h))
	operations := saved(t, append(h.History().Operations, more...),
		filepath.Join(filepath.Dir(c.Nodes[0].LogFile), "history.jsonl"))
	report := lin.Check(ctx, operations, lin.Options{Timeout: time.Minute})
	check(t, report.WriteSummary(t.Output()))
	if report.Verdict != lin.Linearizable {
		t.Errorf("verdict %s", report.Verdict)
	}
	return operations
}

// TestHistoryIsLinearizable kills and pauses leaders while eight clients work, and checks their
// history. A paused leader is the more interesting case: when it continues, it may still believe
// that it leads, and have writes that its successor has committed.
func TestHistoryIsLinearizable(t *testing.T) {
	c := startCluster(t, 3, 3)
	ctx := within(t, 3*time.Minute)
	h := startHistory(ctx, t, c)
	for shard := range c.Shards() { // each fault hits replicas of all shards
		check(t, h.waitAnswered(ctx, between))
		killLeader(ctx, t, c, shard)
		check(t, h.waitAnswered(ctx, between))
		pauseLeader(ctx, t, c, shard)
	}
	check(t, h.waitAnswered(ctx, between))
	countExecutions(t, h.finish(ctx, t, c))
}

func killLeader(ctx context.Context, t *testing.T, c *cluster.Cluster, shard wire.Shard) {
	t.Helper()
	leader, err := c.Leader(ctx, shard)
	check(t, err)
	check(t, leader.Kill())
	_, err = c.Leader(ctx, shard)
	check(t, err)
	check(t, leader.Start())
	check(t, leader.WaitReady(ctx))
}

func pauseLeader(ctx context.Context, t *testing.T, c *cluster.Cluster, shard wire.Shard) {
	t.Helper()
	leader, err := c.Leader(ctx, shard)
	check(t, err)
	check(t, leader.Pause(ctx))
	_, err = c.Leader(ctx, shard)
	check(t, err)
	check(t, leader.Resume())
	check(t, leader.WaitReady(ctx))
}

func (h *history) waitAnswered(ctx context.Context, n int64) error {
	target := h.answered.Load() + n
	return cluster.WaitFor(ctx, "answered operations", func(context.Context) error {
		if have := h.answered.Load(); have < target {
			return fmt.Errorf("%d are missing", target-have)
		}
		return nil
	})
}

// saved writes a history to a file and returns it as read back from there, so that the file is
// known to be correct.
func saved(t *testing.T, operations []lin.Operation, path string) []lin.Operation {
	t.Helper()
	file, err := os.Create(path)
	check(t, err)
	w := lin.NewWriter(file)
	for _, o := range operations {
		check(t, w.Write(o))
	}
	check(t, errors.Join(w.Flush(), file.Close()))
	file, err = os.Open(path)
	check(t, err)
	defer file.Close()
	operations, err = lin.Read(file)
	check(t, err)
	return operations
}

// countExecutions compares the last revision of each shard, which counts executed writes, with the
// number of acknowledged writes and of those that may have been executed.
func countExecutions(t *testing.T, operations []lin.Operation) {
	t.Helper()
	revisions, acked, maybe := map[byte]uint64{}, map[byte]uint64{}, map[byte]uint64{}
	totalAcked, totalMaybe := 0, 0
	for _, o := range operations {
		if o.Kind == lin.List {
			continue
		}
		switch shard := o.Key[len(o.Key)-1] % 3; {
		case o.Kind == lin.Get:
			revisions[shard] = max(revisions[shard], o.Output.Revision) // the last read follows all acknowledged writes
		case o.Outcome == lin.Applied:
			acked[shard]++
			totalAcked++
		case o.Outcome == lin.Unknown:
			maybe[shard]++
			totalMaybe++
		}
	}
	for shard, revision := range revisions {
		if revision < acked[shard] || revision > acked[shard]+maybe[shard] {
			t.Errorf("shard %d: %d writes executed, %d acknowledged and %d unknown",
				shard, revision, acked[shard], maybe[shard])
		}
	}
	t.Logf("%d writes acknowledged, %d of unknown outcome; no shard executed more or fewer", totalAcked, totalMaybe)
}
