//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const haproxyDirectory = "../haproxy"

// newHAProxy returns an HAProxy for c with the project's configuration. It is not started.
func newHAProxy(t *testing.T, c *cluster.Cluster) *cluster.HAProxy {
	t.Helper()
	h, err := c.NewHAProxy(haproxyDirectory)
	check(t, err)
	closeFrontProcess(t, &h.Process)
	return h
}

// newRouter returns a router that updates h. It is not started.
func newRouter(t *testing.T, c *cluster.Cluster, h *cluster.HAProxy) *cluster.Router {
	t.Helper()
	r, err := c.NewRouter(h)
	check(t, err)
	closeFrontProcess(t, &r.Process)
	return r
}

func closeFrontProcess(t *testing.T, s *process.Process) {
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		text, err := os.ReadFile(s.LogFile)
		if t.Failed() && err == nil {
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			t.Logf("--- %s\n%s", s.LogFile, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
}

// haproxyCluster is a complete deployment of processes: three nodes with replicas of three shards,
// HAProxy, and a router.
type haproxyCluster struct {
	*cluster.Cluster
	h *cluster.HAProxy
	r *cluster.Router
}

func startHAProxyCluster(ctx context.Context, t *testing.T, flags ...string) *haproxyCluster {
	t.Helper()
	p := newHAProxyCluster(t, flags...)
	p.start(ctx, t)
	return p
}

// newHAProxyCluster starts nothing, so that a test can change the configuration first.
func newHAProxyCluster(t *testing.T, flags ...string) *haproxyCluster {
	t.Helper()
	c := newCluster(t, 3, 3, flags...)
	p := &haproxyCluster{Cluster: c, h: newHAProxy(t, c)}
	p.r = newRouter(t, c, p.h)
	// With several threads, HAProxy sometimes loses lines of its log.
	check(t, p.h.Replace("\nglobal\n", "\nglobal\n    nbthread 1\n"))
	return p
}

func (p *haproxyCluster) start(ctx context.Context, t *testing.T) {
	t.Helper()
	check(t, p.Start(ctx))
	p.startFront(ctx, t)
}

// slowElections returns flags with long election timeouts, so that no leader is replaced because
// the machine is busy. Tests need them if every write must succeed.
func slowElections() []string {
	return []string{"--heartbeat-timeout=2s", "--election-timeout=2s", "--leader-lease-timeout=1500ms"}
}

// startFront starts HAProxy and the router, and waits until both know all nodes.
func (p *haproxyCluster) startFront(ctx context.Context, t *testing.T) {
	t.Helper()
	check(t, p.h.Start())
	check(t, p.r.Start())
	check(t, cluster.WaitFor(ctx, "the router", func(ctx context.Context) error {
		return errors.Join(p.r.Alive(), p.r.Front.Health(ctx, "ready"))
	}))
	check(t, p.h.WaitUp(ctx, uint32(p.Shards()), 3))
}

// keyOf returns a key of the shard. Different names give different keys.
func keyOf(shard wire.Shard, name string) string { return name + string(rune('a'+(shard+3-'a'%3)%3)) }

func TestKeyBelongsToItsShard(t *testing.T) {
	t.Parallel()
	for shard := range wire.Shard(3) {
		if key := keyOf(shard, "k"); wire.Shard(key[1])%3 != shard {
			t.Errorf("key %q is not of shard %d", key, shard)
		}
	}
}

// TestHAProxyConfiguration checks that the configuration is valid without warnings, even if no host
// name can be resolved.
func TestHAProxyConfiguration(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	h := newHAProxy(t, c)
	ctx := within(t, 20*time.Second)
	check(t, h.Check(ctx))
	check(t, h.Replace(".if defined(KVORUM_LB_NODE)", ".if defined(NO_SUCH_VARIABLE)")) // one name for all nodes
	h.SetEnv("KVORUM_LB_NODES=nodes.invalid:8080", "KVORUM_LB_INIT_ADDR=none")
	check(t, h.Check(ctx))
	check(t, h.Replace("    timeout connect 200ms", "    #"))
	if err := h.Check(ctx); err == nil {
		t.Error("a configuration that HAProxy warns of passes")
	}
}

// TestHAProxyWithoutRouter starts HAProxy before the nodes, and no router ever. It must reply with
// 503 and not-applied, and use the nodes as soon as they run: they forward to each other.
func TestHAProxyWithoutRouter(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	c := newCluster(t, 3, 3)
	h := newHAProxy(t, c)
	check(t, h.Start())
	var reply *cluster.Reply
	check(t, cluster.WaitFor(ctx, "HAProxy to answer", func(ctx context.Context) (err error) {
		if err := h.Alive(); err != nil {
			return err
		}
		reply, err = h.Front.Put(ctx, "early", "bird", wire.HeaderRequestID, "early-1")
		if err == nil && !strings.Contains(string(reply.Body), "early-1") {
			// Servers count as up until the first health check.
			return fmt.Errorf("no request id in the body of %s", reply)
		}
		return err
	}))
	problem := wantProblem(t, reply, http.StatusServiceUnavailable, wire.NotApplied)
	if problem.Request != "early-1" || reply.Header.Get(wire.HeaderRequestID) != "early-1" ||
		reply.Header.Get("Retry-After") != "1" {
		t.Errorf("%s, headers %v: want the request id and Retry-After", reply, reply.Header)
	}
	repeated, failed := h.Front.Put(ctx, "early", "bird", wire.HeaderIdempotencyKey, "early")
	check(t, failed)
	wantProblem(t, repeated, http.StatusServiceUnavailable, wire.Unknown)
	repeated, failed = h.Front.Put(ctx, "early", "bird", wire.HeaderWriteID, "0000000000000001-1-00000000")
	check(t, failed)
	wantProblem(t, repeated, http.StatusServiceUnavailable, wire.Unknown)
	ops := func(path string, want int) { // waits, because servers count as up until the first health check
		t.Helper()
		check(t, cluster.WaitFor(ctx, "HAProxy to answer "+path, func(context.Context) error {
			response, err := http.Get("http://" + h.Ops + path)
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != want {
				return fmt.Errorf("%s, want %d", response.Status, want)
			}
			return nil
		}))
	}
	ops("/healthz", 200)
	ops("/readyz", 503)
	check(t, c.Start(ctx))
	for shard := range c.Shards() {
		check(t, cluster.WaitFor(ctx, "a write through HAProxy", func(ctx context.Context) error {
			reply, err := h.Front.Put(ctx, keyOf(shard, "early"), "bird")
			if err == nil && reply.Outcome() != wire.Applied {
				err = errors.New(reply.String())
			}
			return err
		}))
	}
	for _, path := range []string{"/readyz", "/metrics", "/stats", "/healthz"} {
		ops(path, 200)
	}
}

// TestStaleReadsPassHAProxyWithoutAMajority: no node is ready then.
func TestStaleReadsPassHAProxyWithoutAMajority(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	c := newCluster(t, 1, 3)
	h := newHAProxy(t, c)
	check(t, c.Start(ctx))
	check(t, errors.Join(h.Start(), c.Nodes[1].Kill(), c.Nodes[2].Kill()))
	await := func(url string, want int) {
		t.Helper()
		check(t, cluster.WaitFor(ctx, url, func(context.Context) error {
			response, err := http.Get(url)
			if err != nil {
				return err
			}
			if response.Body.Close(); response.StatusCode != want {
				return fmt.Errorf("%s, want %d", response.Status, want)
			}
			return nil
		}))
	}
	await("http://"+h.Ops+"/readyz", http.StatusServiceUnavailable)
	await(h.Front.URL()+"/v1/kv/absent?consistency=stale", http.StatusNotFound)
}
