//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestGracefulStopLosesNothing restarts every leader under load with SIGTERM, and then all nodes at
// once.
func TestGracefulStopLosesNothing(t *testing.T) {
	c := startCluster(t, 3, 3)
	ctx := within(t, 2*time.Minute)
	w := startWriters(ctx, t, 6, c.Endpoints())
	for shard := range wire.Shard(size(1, 3)) {
		check(t, w.waitAcked(ctx, 200))
		leader, err := c.Leader(ctx, shard)
		check(t, err)
		terminateGracefully(ctx, t, leader)
		_, err = c.Leader(ctx, shard)
		check(t, err)
		check(t, leader.Start())
		check(t, leader.WaitReady(ctx))
	}
	check(t, w.waitAcked(ctx, 200))
	var all sync.WaitGroup
	for _, n := range c.Nodes {
		all.Go(func() { terminateGracefully(ctx, t, n) })
	}
	all.Wait()
	check(t, c.Start(ctx))
	w.stop() // writers retry until a node runs again
	w.verify(ctx, t, c.Endpoints())
}

// terminateGracefully sends SIGTERM and observes the node through new connections. The node must
// report that it is not ready for more than a second before its port closes, and exit within 10 s
// with code 0.
func terminateGracefully(ctx context.Context, t *testing.T, n *cluster.Node) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	var seen time.Duration
	signalled := time.Now()
	var watcher sync.WaitGroup
	watcher.Go(func() { seen = watchReadiness(watching, n, signalled) })
	exit, err := n.Terminate(ctx)
	cancel()
	watcher.Wait()
	if err != nil {
		t.Error(err)
		return
	}
	if exit.Code != 0 || exit.Took > 10*time.Second {
		t.Errorf("%s ended with exit code %d after %s, want 0 within 10s", n.Name, exit.Code, exit.Took)
	}
	if seen <= time.Second {
		t.Errorf("%s: answered for at most %s that it is not ready, want more than a second", n.Name, seen)
		return
	}
	t.Logf("%s: answered for %s that it is not ready, ended after %s",
		n.Name, seen.Round(time.Millisecond), exit.Took.Round(time.Millisecond))
}

// watchReadiness opens new connections until the port is closed. It returns the time from the last
// moment at which the node was known to be ready until then, or 0 if no reply said "not ready". A
// stall of the machine can only make that time longer.
func watchReadiness(ctx context.Context, n *cluster.Node, lastReady time.Time) time.Duration {
	notReady := false
	asker := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	// If ctx ends first, the node has ended, and so its port is closed.
	_ = cluster.WaitFor(ctx, "closed port", func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.API+"/v1/health/ready", nil)
		if err != nil {
			return err
		}
		asked := time.Now()
		response, err := asker.Do(request)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED) && notReady:
			return nil
		case err != nil:
			return err
		}
		_ = response.Body.Close()
		if notReady = response.StatusCode != http.StatusOK; !notReady {
			lastReady = asked
		}
		return errors.New("still open")
	})
	if !notReady {
		return 0
	}
	return time.Since(lastReady)
}
