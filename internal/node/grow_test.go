package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
)

// growingCluster is a cluster whose nodes come and go, each as 'kvorum serve' starts it.
type growingCluster struct {
	t            testing.TB
	directory    string
	join         []string
	advertise    string // Config.AdvertisePeer of the next node
	replaceAfter time.Duration
	tune         func(*controller.Tuning) // may be nil
	network      Network
	security     Security
	log          *slog.Logger
	nodes        map[string]*Node
	client       *client.Client
}

func newGrowingCluster(t *testing.T, nodes int) *growingCluster {
	return newSecuredCluster(t, nodes, Security{})
}

// newMemoryCluster is newGrowingCluster for a test under memnet.Test.
func newMemoryCluster(t *testing.T, nodes int) *growingCluster {
	return (&growingCluster{t: t, network: new(memnet.Network)}).begin(nodes)
}

func newSecuredCluster(t testing.TB, nodes int, security Security) *growingCluster {
	return newLoggedCluster(t, nodes, security, nil)
}

func newLoggedCluster(t testing.TB, nodes int, security Security, log *slog.Logger) *growingCluster {
	return (&growingCluster{t: t, network: sockets{}, security: security, log: log}).begin(nodes)
}

// begin starts the first nodes.
func (c *growingCluster) begin(nodes int) *growingCluster {
	t := c.t
	c.directory, c.nodes = memdir.New(t), map[string]*Node{}
	listeners := map[string]devListeners{}
	for i := range nodes {
		l, err := listenTwoOn(t.Context(), c.network)
		if err != nil {
			t.Fatal(err)
		}
		listeners[fmt.Sprintf("n%d", i+1)] = l
		c.join = append(c.join, l.peers.Addr().String())
	}
	for name, l := range listeners {
		c.startOn(name, l)
	}
	t.Cleanup(func() {
		for name := range c.nodes {
			c.stop(name)
		}
	})
	if nodes > 0 {
		c.nodes["n1"].initCluster(t.Context())
		c.connect("n1") // it runs all the time
	}
	if nodes > 0 && len(c.security.Secrets) > 0 { // at first a node answers all tokens with 503
		eventuallyStatus(c, http.StatusUnauthorized, "GET", "/v1/tokens", "", "kvt_unknown_token")
	}
	return c
}

// connect makes the client use one node.
func (c *growingCluster) connect(name string) {
	c.t.Helper()
	kv, err := client.New(client.Config{Endpoints: []string{"http://" + c.nodes[name].APIAddress()}, Timeout: 30 * time.Second, AutoIdempotency: true, Token: c.token(), Dial: c.network.Dial})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = kv.Close() })
	c.client = kv
}

// token allows everything.
func (c *growingCluster) token() string {
	if len(c.security.Secrets) == 0 {
		return ""
	}
	return c.security.Secrets[0].AdminToken()
}

func (c *growingCluster) startOn(name string, l devListeners) {
	c.t.Helper()
	tuning := devTuning()
	if c.tune != nil {
		c.tune(&tuning)
	}
	n, err := open(Config{Cluster: "grow", Node: name, ShardCount: 2, Join: c.join, AdvertisePeer: c.advertise, DataDir: filepath.Join(c.directory, name), MemoryQuota: 64 << 20, Tuning: tuning, ReplaceAfter: c.replaceAfter, Security: c.security, Logger: c.log, dial: c.network.Dial}, l.api, l.peers)
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[name] = n
}

// start starts a node on new ports.
func (c *growingCluster) start(name string) {
	c.t.Helper()
	l, err := listenTwoOn(c.t.Context(), c.network)
	if err != nil {
		c.t.Fatal(err)
	}
	c.startOn(name, l)
}

func (c *growingCluster) stop(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := c.nodes[name].closeNow(ctx); err != nil {
		c.t.Errorf("close %s: %v", name, err)
	}
	delete(c.nodes, name)
}

// eventually waits until the plan of the cluster is as wanted.
func (c *growingCluster) eventually(what string, holds func(wire.PlacementPlan) bool) {
	c.t.Helper()
	var last wire.PlacementPlan
	next := time.Tick(100 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-next {
		plan, err := c.client.Plan(c.t.Context())
		if err == nil && holds(plan) {
			return
		}
		last = plan
	}
	c.t.Fatalf("%s: not within a minute; the plan is %+v", what, last)
}

// replicasOn waits until a node has at least so many replicas, and no shard has to move.
func (c *growingCluster) replicasOn(node string, least int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%d replicas on %s", least, node), func(plan wire.PlacementPlan) bool {
		for _, n := range plan.Nodes {
			if n.Name == node {
				return n.UnreachableSeconds == 0 && n.Replicas >= least && len(plan.Blocked) == 0 && !copies(plan)
			}
		}
		return false
	})
}

// copies reports whether replicas are still to be made.
func copies(plan wire.PlacementPlan) bool {
	for _, s := range plan.Steps {
		if s.Reason != "" && s.Bytes > 0 {
			return true
		}
	}
	return false
}

// split splits a shard and waits until that is finished.
func (c *growingCluster) split(shard wire.Shard) {
	c.t.Helper()
	reply, err := c.client.SplitShard(c.t.Context(), shard)
	if err != nil {
		c.t.Fatal(err)
	}
	c.eventually(fmt.Sprintf("shard %d", reply.NewShard), func(plan wire.PlacementPlan) bool {
		table, err := c.client.Table(c.t.Context())
		return err == nil && len(table.Splits) == 0 && len(table.Shards[reply.NewShard]) > 0
	})
}

// counter is a client that writes rising numbers to its own key, and reads each back.
type counter struct {
	key     string
	pause   time.Duration // after each read; virtual time stands still without one
	written int           // the last number that was acknowledged
}

// run ends with ctx. Nobody else writes the key, so a read gives the last number that was
// acknowledged, or a later one whose outcome was unknown.
func (w *counter) run(ctx context.Context, kv *client.Client) error {
	for tried := w.written + 1; ctx.Err() == nil; tried++ {
		_, err := kv.Put(context.WithoutCancel(ctx), w.key, []byte(strconv.Itoa(tried)))
		switch {
		case err == nil:
			w.written = tried
		case !errors.Is(err, client.ErrUnknownOutcome):
			return fmt.Errorf("write of %d: %w", tried, err)
		}
		if err := w.check(kv, tried); err != nil {
			return err
		}
		time.Sleep(w.pause)
	}
	return nil
}

func (w *counter) check(kv *client.Client, tried int) error {
	item, err := kv.Get(context.Background(), w.key)
	if err != nil {
		return fmt.Errorf("read of %s: %w", w.key, err)
	}
	if got, err := strconv.Atoi(string(item.Value)); err != nil || got < w.written || got > tried {
		return fmt.Errorf("%s is %q, want %d, and at most %d", w.key, item.Value, w.written, tried)
	}
	return nil
}

// TestNothingIsLostWhileTheClusterChanges: shards split, a node joins, one loses its disk, and one
// is drained and removed, while clients write and read.
func TestNothingIsLostWhileTheClusterChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) { changeWhileClientsWrite(t, newMemoryCluster(t, 3), 100*time.Millisecond) })
}

func changeWhileClientsWrite(t *testing.T, c *growingCluster, pause time.Duration) {
	c.replicasOn("n3", 2)
	counters := make([]counter, 8)
	errs := make([]error, len(counters))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	for i := range counters {
		counters[i] = counter{key: "counter-" + string(rune('a'+i)), pause: pause}
		running.Go(func() { errs[i] = counters[i].run(ctx, c.client) })
	}

	c.split(0)
	c.start("n4")
	c.replicasOn("n4", 2)

	c.stop("n2")
	if err := os.RemoveAll(filepath.Join(c.directory, "n2")); err != nil {
		t.Fatal(err)
	}
	c.start("n2")
	c.replicasOn("n2", 2)
	c.split(1)

	if _, err := c.client.DrainNode(t.Context(), "n3", false); err != nil {
		t.Fatal(err)
	}
	c.eventually("n3 to be empty", func(plan wire.PlacementPlan) bool {
		for _, n := range plan.Nodes {
			if n.Name == "n3" {
				return n.Draining && n.Replicas == 0
			}
		}
		return false
	})
	if _, err := c.client.RemoveNode(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	c.stop("n3")

	cancel()
	running.Wait()
	for i, w := range counters {
		if err := errors.Join(errs[i], w.check(c.client, w.written+1)); err != nil {
			t.Error(err)
		}
		if w.written < 10 {
			t.Errorf("%s was written only %d times", w.key, w.written)
		}
	}
}
