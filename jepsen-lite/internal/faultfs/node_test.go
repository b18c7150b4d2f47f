//go:build integration

package faultfs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// singleNode is a real cluster of one node, with its data on a disk whose power can be
// cut.
type singleNode struct {
	c    *cluster.Cluster
	n    *cluster.Node
	disk *Mount
	next int // number of the next write
}

// built is the node's program, which the first test builds.
type built struct {
	once sync.Once
	dir  string
	path string
	err  error
}

var theNode built

func (b *built) program(ctx context.Context) (string, error) {
	b.once.Do(func() {
		if b.dir, b.err = os.MkdirTemp("", "faultfs-"); b.err == nil {
			b.path, b.err = cluster.Build(ctx, b.dir, false)
		}
	})
	return b.path, b.err
}

func startSingleNode(ctx context.Context, t *testing.T) *singleNode {
	t.Helper()
	disk := mounted(t)
	dir := t.TempDir()
	binary, err := theNode.program(ctx)
	check(t, err)
	// With a small journal, the faults also hit checkpoints.
	c, err := cluster.New(cluster.Options{
		Binary: binary,
		Dir:    dir,
		Shards: 1,
		Nodes:  1,
		Flags: append(cluster.FastRaft(), "--snapshot-interval=300ms", "--snapshot-threshold=50", "--trailing-logs=50",
			"--journal-bytes=65536"),
	})
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.LogTails(30))
		}
		check(t, c.Close())
	})
	n := c.Nodes[0]
	n.Data = filepath.Join(disk.Directory, "data")
	n.SetFlags("--data=" + n.Data)
	check(t, c.Start(ctx))
	return &singleNode{c: c, n: n, disk: disk}
}

// writeAndCut writes numbered keys from several clients at once, cuts the power meanwhile, and
// returns the acknowledged keys.
func (l *singleNode) writeAndCut(
	ctx context.Context, t *testing.T, acknowledgements int, p Plan, seed uint64,
) (acked []int, loss Loss) {
	t.Helper()
	var mu sync.Mutex
	enough := make(chan struct{})
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for {
				mu.Lock()
				number := l.next
				l.next++
				mu.Unlock()
				reply, err := l.n.Put(ctx, fmt.Sprint("key", number), strconv.Itoa(number))
				if err != nil || reply.Status != 201 {
					return // the power is off
				}
				mu.Lock()
				if acked = append(acked, number); len(acked) == acknowledgements {
					close(enough)
				}
				mu.Unlock()
			}
		})
	}
	select {
	case <-enough:
	case <-ctx.Done():
		t.Fatal(ctx.Err())
	}
	loss, err := l.disk.PowerCut(p, seed, l.n.Kill)
	check(t, err)
	writers.Wait()
	return acked, loss
}

// lost restarts the node and returns the number of acknowledged writes that are missing.
func (l *singleNode) lost(ctx context.Context, acked []int) (int, error) {
	if err := l.c.Start(ctx); err != nil {
		return 0, err
	}
	lost := 0
	for _, number := range acked {
		reply, err := l.n.Get(ctx, fmt.Sprint("key", number))
		if err != nil {
			return lost, err
		}
		if reply.Status != 200 || string(reply.Body) != strconv.Itoa(number) {
			lost++
		}
	}
	return lost, nil
}

// TestNodeSurvivesPowerCuts repeatedly cuts the power of a real node during writes and snapshots.
// After each restart the node must have all acknowledged writes.
func TestNodeSurvivesPowerCuts(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	l := startSingleNode(ctx, t)
	var all []int
	for seed := range uint64(5) {
		start := time.Now()
		acked, loss := l.writeAndCut(ctx, t, 300, Mixed(), seed)
		all = append(all, acked...)
		lost, err := l.lost(ctx, all)
		check(t, err)
		t.Logf("seed %d: %d writes acknowledged so far, the cut took %+v, %d acknowledged are lost; %s",
			seed, len(all), loss, lost, time.Since(start).Round(time.Millisecond))
		if lost > 0 {
			t.Fatalf("%d of %d acknowledged writes are lost", lost, len(all))
		}
	}
	counters, err := l.disk.Counters()
	check(t, err)
	if counters.Lost.Bytes == 0 {
		t.Error("no cut took anything: nothing was shown")
	}
	snapshots, err := filepath.Glob(filepath.Join(l.n.Data, "shard-0", "snapshots", "*"))
	check(t, err)
	t.Logf("counters %+v, snapshots %d", counters, len(snapshots))
}

// TestLyingFsyncIsBeyondRaft checks that the test above can fail. With a disk that lies about
// fsync, the node must lose acknowledged writes or refuse its data directory.
func TestLyingFsyncIsBeyondRaft(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	l := startSingleNode(ctx, t)
	check(t, l.disk.Set(Faults{LyingFsync: true}))
	acked, loss := l.writeAndCut(ctx, t, 100, DropAll(), 1)
	short, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	lost, err := l.lost(short, acked)
	t.Logf("%d acknowledged, the cut took %+v, %d lost, %v", len(acked), loss, lost, err)
	if lost == 0 && err == nil {
		t.Error("nothing is lost although fsync lied")
	}
}
