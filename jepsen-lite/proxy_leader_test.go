//go:build integration

package jepsenlite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const countedWriters = 8

// percentile returns the smallest value that is not exceeded by a share q of the list, or 0 for an
// empty list. With 20 values, the 99th percentile is the maximum.
func percentile(list []time.Duration, q float64) time.Duration {
	if len(list) == 0 {
		return 0
	}
	list = sorted(list)
	return list[min(len(list)-1, int(q*float64(len(list))))]
}

func sorted(list []time.Duration) []time.Duration {
	list = slices.Clone(list)
	slices.Sort(list)
	return list
}

// TestLeaderChangesThroughHAProxy checks that writes are only delayed for the time of a leader
// change, and that neither HAProxy nor a node repeats a write.
func TestLeaderChangesThroughHAProxy(t *testing.T) {
	names := []string{
		"none: longest gap between acknowledgements",
		"planned: longest gap between acknowledgements",
		"planned: HAProxy told, after the reply",
		"kill: longest gap between acknowledgements",
		"kill: election",
		"kill: gap beyond the election",
		"kill: HAProxy told, after the election",
	}
	planned, n := size(3, 20), size(3, 30) // leader changes by hand-over, and by kill
	ctx := within(t, time.Minute+time.Duration(n)*10*time.Second)
	p := startHAProxyCluster(ctx, t)
	w := startCountingWriters(ctx, "http://"+p.h.Front.API, countedWriters, 0, 1, 2)
	rows := map[string][]time.Duration{}
	for i := range planned { // measures the delays without a leader change
		start := time.Now()
		check(t, w.waitAcknowledged(ctx, wire.Shard(i%3), 20))
		gap, _ := w.stall(wire.Shard(i%3), start, start.Add(200*time.Millisecond))
		rows[names[0]] = append(rows[names[0]], gap)
	}
	for i := 0; len(rows[names[1]]) < planned; i++ {
		p.handOver(ctx, t, w, wire.Shard(i%3), rows)
	}
	for i := range n {
		p.killLeader(ctx, t, w, wire.Shard(i%3), rows)
	}
	w.stop()
	repeats, executed, sent, err := w.repeats(ctx, p.h.Front)
	check(t, err)
	for _, what := range repeats {
		t.Error(what)
	}
	t.Logf("%d writes sent once each, %d executed, %d repeated; replies: %v; by protocol: %v; "+
		"connections in HTTP/2 refused: %d", sent, executed, len(repeats), w.outcomes, w.carried, w.refused)
	if w.carried["HTTP/1.1"] == 0 || len(w.carried) != 1 || w.refused == 0 {
		t.Errorf(
			"replies by protocol: %v, %d connections in HTTP/2 refused: HTTP/2 was to be tried, and refused each time",
			w.carried, w.refused)
	}
	logTable(t, "leader changes under load of 8 writers", rows, names...)
	if nightly {
		checkDelays(t, rows, names)
	}
}

// checkDelays fails if writes usually wait for a health check of HAProxy. It looks only at medians,
// because a busy machine can delay any single leader change.
func checkDelays(t *testing.T, rows map[string][]time.Duration, names []string) {
	// The limit is well below the interval of the health checks (1 s). A busy machine also delays
	// writes without a leader change.
	limit := max(300*time.Millisecond, 3*percentile(rows[names[0]], 0.5))
	if median := percentile(rows[names[1]], 0.5); median > limit {
		t.Errorf("half of the hand-overs stalled writes for %s or more, want at most %s", median, limit)
	}
	if median := percentile(rows[names[5]], 0.5); median > limit {
		t.Errorf("half of the kills stalled writes for %s or more beyond the election, want at most %s", median, limit)
	}
}

// handOver transfers the leadership of a shard while clients write.
func (p *haproxyCluster) handOver(
	ctx context.Context, t *testing.T, w *countingWriters, shard wire.Shard, rows map[string][]time.Duration,
) {
	t.Helper()
	leader, err := p.Leader(ctx, shard)
	check(t, err)
	check(t, w.waitAcknowledged(ctx, shard, 20))
	to := p.Others(leader)[0].Name
	start := time.Now()
	body, err := json.Marshal(wire.TransferRequest{To: to})
	check(t, err)
	// The request goes to the router, so that it does not disturb the measurement of HAProxy.
	reply, err := p.r.Front.Do(ctx, http.MethodPost, fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard), body)
	check(t, err)
	if reply.Status != 200 {
		// The target is not ready at the moment. Nothing was measured; try again.
		t.Logf("hand-over of shard %d to %s: %s", shard, to, reply)
		return
	}
	done := time.Now()
	check(t, p.waitPushed(ctx, shard, to))
	rows["planned: HAProxy told, after the reply"] = append(rows["planned: HAProxy told, after the reply"],
		time.Since(done))
	check(t, w.waitAcknowledged(ctx, shard, 20))
	gap, _ := w.stall(shard, start, done.Add(100*time.Millisecond))
	rows["planned: longest gap between acknowledgements"] = append(
		rows["planned: longest gap between acknowledgements"], gap)
}

func (p *haproxyCluster) waitPushed(ctx context.Context, shard wire.Shard, leader string) error {
	for {
		have, err := p.h.Leader(ctx, shard)
		if have == leader || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
}

// killLeader kills the leader of a shard with SIGKILL while clients write, and starts it again.
func (p *haproxyCluster) killLeader(
	ctx context.Context, t *testing.T, w *countingWriters, shard wire.Shard, rows map[string][]time.Duration,
) {
	t.Helper()
	leader, err := p.Leader(ctx, shard)
	check(t, err)
	check(t, w.waitAcknowledged(ctx, shard, 20))
	start := time.Now()
	check(t, leader.Kill())
	next, elected := p.nextLeader(ctx, t, shard, leader)
	election := elected.Sub(start)
	check(t, p.waitPushed(ctx, shard, next))
	pushed := time.Since(elected)
	check(t, w.waitAcknowledged(ctx, shard, 20))
	gap, _ := w.stall(shard, start, elected.Add(100*time.Millisecond))
	for name, d := range map[string]time.Duration{
		"kill: longest gap between acknowledgements": gap,
		"kill: election":                         election,
		"kill: gap beyond the election":          max(0, gap-election),
		"kill: HAProxy told, after the election": pushed,
	} {
		rows[name] = append(rows[name], d)
	}
	check(t, leader.Start())
	check(t, leader.WaitReady(ctx))
}

// nextLeader repeatedly asks the other nodes for the shard's new leader.
func (p *haproxyCluster) nextLeader(
	ctx context.Context, t *testing.T, shard wire.Shard, killed *cluster.Node,
) (name string, when time.Time) {
	t.Helper()
	for ctx.Err() == nil {
		for _, n := range p.Others(killed) {
			if n.Leads(ctx, shard) == nil {
				return n.Name, time.Now()
			}
		}
		<-time.After(2 * time.Millisecond) // the machine has other work
	}
	t.Fatal("nobody leads: ", ctx.Err())
	return "", time.Time{}
}

// Without the router's help, these writes would wait for HAProxy's timeout of 15 s.
func TestRepeatableWritesLeaveAFrozenNode(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	p := startHAProxyCluster(ctx, t)
	kv, err := client.New(client.Config{Endpoints: []string{"http://" + p.h.Front.API}})
	check(t, err)
	defer kv.Close()
	leader, err := p.Leader(ctx, 0)
	check(t, err)
	check(t, p.waitPushed(ctx, 0, leader.Name))
	check(t, leader.Pause(ctx))
	start := time.Now()
	_, err = kv.Put(ctx, keyOf(0, "k"), []byte("v"))
	took := time.Since(start)
	t.Logf("the write took %v", took)
	if err != nil || took > 12*time.Second {
		t.Errorf("the write ended after %v with %v", took, err)
	}
	check(t, leader.Resume())
}

// TestWritesWaitForTheElection kills a leader and immediately sends writes for its shard to
// HAProxy, the router and each running node. The election takes 2 s, because one follower is
// paused for that long. All writes must wait for it, and none may be refused.
func TestWritesWaitForTheElection(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	// With these timeouts, the pause of a follower has no other effect. Requests wait up to 8 s.
	p := startHAProxyCluster(ctx, t, "--heartbeat-timeout=2200ms", "--election-timeout=2200ms",
		"--leader-lease-timeout=2200ms")
	for shard := range wire.Shard(size(1, 3)) {
		leader, err := p.Leader(ctx, shard)
		check(t, err)
		paused := p.Others(leader)[0]
		check(t, paused.Pause(ctx))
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
				reply, err := putDespiteDeadConnections(ctx, t, front, leader,
					fmt.Sprintf("wait-%s-%s", front.Name, keyOf(shard, "k")))
				if took[i] = time.Since(start); err != nil || reply.Outcome() != wire.Applied {
					t.Errorf("a PUT at %s after the death of %s: %v %v after %v",
						front.Name, leader.Name, reply, err, took[i])
				}
			})
		}
		check(t, errors.Join(cluster.Sleep(ctx, 2*time.Second), paused.Resume()))
		sending.Wait()
		list := sorted(took)
		t.Logf("after the death of %s: %d writes waited %v to %v",
			leader.Name, len(fronts), list[0].Round(time.Millisecond), list[len(list)-1].Round(time.Millisecond))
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
func putDespiteDeadConnections(
	ctx context.Context, t *testing.T, front, dead *cluster.Node, key string,
) (*cluster.Reply, error) {
	t.Helper()
	for {
		reply, err := front.Do(ctx, http.MethodPut, cluster.KeyPath(key), []byte("v"))
		if err != nil || reply.Outcome() != wire.Unknown ||
			!strings.Contains(string(reply.Body), "node "+dead.Name+" did not answer") {
			return reply, err
		}
		t.Logf("a PUT at %s went into a connection of %s, which was dead: %s", front.Name, dead.Name, reply)
	}
}
