//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// BenchmarkFailover kills or freezes the leader of shard 0 while 16 goroutines write to all shards
// through one Go client. An iteration is one fault, and its result is the slowest write.
func BenchmarkFailover(b *testing.B) {
	for _, fault := range []struct {
		name   string
		inject func(*cluster.Node) error
	}{
		{"killed", (*cluster.Node).Kill},
		{"frozen", func(n *cluster.Node) error { return n.Signal(syscall.SIGSTOP) }},
	} {
		b.Run(fault.name, func(b *testing.B) {
			c := startBenchCluster(b)
			var slowest []time.Duration
			for b.Loop() {
				leader, err := c.Leader(b.Context(), 0)
				mustSucceed(b, err)
				slowest = append(slowest, slowestWriteAround(b, c, func() error { return fault.inject(leader) }))
				if leader.Running() {
					mustSucceed(b, leader.Kill())
				}
				mustSucceed(b, leader.Start())
				mustSucceed(b, c.WaitReady(b.Context()))
			}
			reportDurations(b, slowest)
		})
	}
}

// slowestWriteAround returns the longest time of the writes that end after fault is called.
func slowestWriteAround(b *testing.B, c *cluster.Cluster, fault func() error) time.Duration {
	kv, err := client.New(client.Config{Endpoints: c.Endpoints()})
	mustSucceed(b, err)
	defer kv.Close()
	var hasFailed, isOver atomic.Bool
	var writers sync.WaitGroup
	slowest, errs := make([]time.Duration, 16), make([]error, 16)
	for i := range slowest {
		writers.Go(func() {
			for !isOver.Load() && errs[i] == nil {
				began := time.Now()
				if _, errs[i] = kv.Put(b.Context(), fmt.Sprint("key", i), []byte("value")); hasFailed.Load() {
					slowest[i] = max(slowest[i], time.Since(began))
				}
			}
		})
	}
	_ = cluster.Sleep(b.Context(), time.Second)
	hasFailed.Store(true)
	err = fault()
	_ = cluster.Sleep(b.Context(), 1500*time.Millisecond)
	isOver.Store(true)
	writers.Wait()
	mustSucceed(b, errors.Join(err, errors.Join(errs...)))
	return slices.Max(slowest)
}

// BenchmarkWatchAtAFollower measures the time from the reply to a put until its event arrives at a
// watcher of a follower. The shard is otherwise idle.
func BenchmarkWatchAtAFollower(b *testing.B) {
	c := startBenchCluster(b)
	leader, err := c.Leader(b.Context(), 0)
	mustSucceed(b, err)
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	stream := openWatch(ctx, b, c.Others(leader)[0], "0") // the slot of "0" belongs to shard 0
	var delays []time.Duration
	for b.Loop() {
		_ = cluster.Sleep(b.Context(), 50*time.Millisecond)
		value := fmt.Sprint("value", len(delays))
		if reply, err := leader.Put(ctx, "0", value); err != nil || reply.Status >= 300 {
			b.Fatal(reply, err)
		}
		replied := time.Now()
		readUntil(b, stream, `"`+value+`"`)
		delays = append(delays, time.Since(replied))
	}
	reportDurations(b, delays)
}

// openWatch watches one key at a node until ctx ends.
func openWatch(ctx context.Context, b *testing.B, node *cluster.Node, key string) *bufio.Reader {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.API+"/v1/watch?key="+key, nil)
	mustSucceed(b, err)
	response, err := http.DefaultClient.Do(request)
	mustSucceed(b, err)
	b.Cleanup(func() { response.Body.Close() })
	stream := bufio.NewReader(response.Body)
	readUntil(b, stream, "ready")
	return stream
}

func reportDurations(b *testing.B, all []time.Duration) {
	slices.Sort(all)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(all[len(all)/2].Seconds(), "median-s")
	b.ReportMetric(all[len(all)-1].Seconds(), "longest-s")
}

func mustSucceed(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
