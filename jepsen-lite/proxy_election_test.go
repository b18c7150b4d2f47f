//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/wire"
)

// TestWritesWaitForTheElection kills a leader and immediately sends writes for its shard to
// HAProxy, the router and each running node. The election takes longer than one with the default
// settings whose first vote fails. All writes must wait for it, and none may be refused.
func TestWritesWaitForTheElection(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	// A follower starts an election after 2.2 to 4.4 s without a leader. Requests wait up to 8 s
	// for a leader.
	p := startHAProxyCluster(ctx, t, "--heartbeat-timeout=2200ms", "--election-timeout=2200ms", "--leader-lease-timeout=2200ms")
	for shard := range uint32(size(1, 3)) {
		leader, err := p.Leader(ctx, shard)
		check(t, err)
		check(t, leader.Kill())
		fronts := []*cluster.Node{p.h.Front, p.r.Front}
		for _, n := range p.Nodes {
			if n != leader {
				fronts = append(fronts, n)
			}
		}
		took := make([]time.Duration, len(fronts))
		var sending sync.WaitGroup
		for i, front := range fronts {
			sending.Go(func() {
				start := time.Now()
				reply, err := putDespiteDeadConnections(ctx, t, front, leader, fmt.Sprintf("wait-%s-%s", front.Name, keyOf(shard, "k")))
				if took[i] = time.Since(start); err != nil || reply.Outcome() != wire.Applied {
					t.Errorf("a PUT at %s after the death of %s: %v %v after %v", front.Name, leader.Name, reply, err, took[i])
				}
			})
		}
		sending.Wait()
		list := sorted(took)
		t.Logf("after the death of %s: %d writes waited %v to %v", leader.Name, len(fronts), list[0].Round(time.Millisecond), list[len(list)-1].Round(time.Millisecond))
		if list[0] < time.Second {
			t.Errorf("a write was answered after %v: nobody can lead by then", list[0])
		}
		check(t, leader.Start())
		check(t, leader.WaitReady(ctx))
	}
}

// putDespiteDeadConnections writes a key. HAProxy or a node may forward the write on a connection
// to the dead leader before it notices that the connection is closed. It then reports an unknown
// outcome, and the write is sent again.
func putDespiteDeadConnections(ctx context.Context, t *testing.T, front, dead *cluster.Node, key string) (*cluster.Reply, error) {
	t.Helper()
	for {
		reply, err := front.Do(ctx, http.MethodPut, cluster.KeyPath(key), []byte("v"))
		if err != nil || reply.Outcome() != wire.Unknown || !strings.Contains(string(reply.Body), "node "+dead.Name+" did not answer") {
			return reply, err
		}
		t.Logf("a PUT at %s went into a connection of %s, which was dead: %s", front.Name, dead.Name, reply)
	}
}
