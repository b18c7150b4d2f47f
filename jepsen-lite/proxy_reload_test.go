//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// readLoad reads existing keys through HAProxy until it is stopped.
type readLoad struct {
	stopped atomic.Bool
	done    sync.WaitGroup
	n       atomic.Int64

	mu     sync.Mutex
	failed []string
}

func startReadLoad(ctx context.Context, t *testing.T, front *cluster.Node, clients int) *readLoad {
	t.Helper()
	for shard := range wire.Shard(3) {
		reply, err := front.Put(ctx, keyOf(shard, "get"), "there")
		check(t, err)
		if reply.Status != 201 {
			t.Fatal(reply)
		}
	}
	g := &readLoad{}
	for i := range clients {
		g.done.Go(func() {
			for number := i; !g.stopped.Load() && ctx.Err() == nil; number++ {
				reply, err := front.Get(ctx, keyOf(wire.Shard(number%3), "get"))
				g.n.Add(1)
				if err != nil || string(reply.Body) != "there" {
					g.mu.Lock()
					g.failed = append(g.failed, fmt.Sprintf("%v %v", reply, err))
					g.mu.Unlock()
				}
			}
		})
	}
	return g
}

func (g *readLoad) stop() {
	g.stopped.Store(true)
	g.done.Wait()
}

// TestReloadAndKillsInFront checks that no request fails during reloads under load or after the
// router was killed, and that every node serves every key without HAProxy.
func TestReloadAndKillsInFront(t *testing.T) {
	ctx := within(t, 2*time.Minute)
	p := startHAProxyCluster(ctx, t, slowElections()...)
	g := startReadLoad(ctx, t, p.h.Front, 4)
	w := startCountingWriters(ctx, "http://"+p.h.Front.API, countedWriters, 0, 1, 2)
	reloads := size(2, 5)
	for range reloads {
		check(t, w.waitAcknowledged(ctx, 0, 20))
		check(t, p.h.Reload(ctx))
		check(t, w.waitAcknowledged(ctx, 1, 20))
		check(t, p.h.WaitUp(ctx, uint32(p.Shards()), 3))
	}
	check(t, p.r.Kill())
	check(t, w.waitAcknowledged(ctx, 2, 50))
	to := p.handOverWithoutRouter(ctx, t, 1, w)
	start := time.Now()
	check(t, p.r.Start())
	check(t, p.waitPushed(ctx, 1, to))
	told := time.Since(start)
	check(t, w.waitAcknowledged(ctx, 0, 20))
	w.stop()
	g.stop()
	for i, what := range g.failed {
		if i < 5 {
			t.Errorf("a GET failed: %s", what)
		}
	}
	repeats, executed, sent, err := w.repeats(ctx, p.h.Front)
	check(t, err)
	for _, what := range repeats { // these include acknowledged writes that are missing
		t.Error(what)
	}
	for outcome, n := range w.outcomes {
		if !strings.HasSuffix(outcome, " applied") && !strings.HasPrefix(outcome, "HTTP/2 refused") {
			t.Errorf("%d writes got: %s", n, outcome)
		}
	}
	t.Logf("%d reloads, the router killed and started: %d GETs, %d failed; %d PUTs sent, %d executed, replies %v; "+
		"HAProxy knew a new leader %s after the start of the router",
		reloads, g.n.Load(), len(g.failed), sent, executed, w.outcomes, told.Round(time.Millisecond))
	check(t, p.h.Kill())
	for _, n := range p.Nodes {
		for shard := range wire.Shard(3) {
			reply, err := n.Get(ctx, keyOf(shard, "get"))
			check(t, err)
			if string(reply.Body) != "there" {
				t.Errorf("without HAProxy, %s: %s", n.Name, reply)
			}
			put, err := n.Put(ctx, keyOf(shard, "put-at-"+n.Name+"-"), n.Name)
			check(t, err)
			if put.Status != 201 || put.Outcome() != wire.Applied ||
				put.Header.Get(wire.HeaderShard) != strconv.Itoa(int(shard)) {
				t.Errorf("without HAProxy, a PUT to shard %d at %s: %s", shard, n.Name, put)
			}
		}
	}
}

// handOverWithoutRouter transfers the leadership of a shard while no router runs, and returns the
// new leader. HAProxy sends writes to the old one, which forwards them.
func (p *haproxyCluster) handOverWithoutRouter(
	ctx context.Context, t *testing.T, shard wire.Shard, w *countingWriters,
) (to string) {
	t.Helper()
	leader, err := p.Leader(ctx, shard)
	check(t, err)
	to = p.Others(leader)[0].Name
	// The leader refuses the request while the target is not ready.
	check(t, cluster.WaitFor(ctx, "a hand-over to "+to, func(ctx context.Context) error {
		reply, err := leader.Do(ctx, http.MethodPost, fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard),
			[]byte(`{"to":"`+to+`"}`))
		if err == nil && reply.Status != 200 {
			err = errors.New(reply.String())
		}
		return err
	}))
	check(t, w.waitAcknowledged(ctx, shard, 20))
	return to
}
