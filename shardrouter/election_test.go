package shardrouter_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/wire"
)

// silentAddress is an address that accepts connections and never answers, like a host that has
// vanished.
func silentAddress(t *testing.T) string {
	t.Helper()
	l, err := fakeNetwork.Listen(context.Background(), fakeHost+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// closedAddress is an address where nobody listens.
func closedAddress(t *testing.T) string {
	t.Helper()
	l, err := fakeNetwork.Listen(context.Background(), fakeHost+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// TestWriteWaitsForElection: the leader that the router knows is gone, and the others elect a new
// one only after half of the request's time. That is longer than an election of two rounds takes by
// default. The write waits for it, in whatever way the old leader's address fails.
func TestWriteWaitsForElection(t *testing.T) {
	const requestTime = 5 * time.Second
	for name, newAddress := range map[string]func(*testing.T) string{
		"refuses":          closedAddress,
		"does not resolve": func(*testing.T) string { return "s0n0.invalid:7080" },
		"says nothing":     silentAddress,
	} {
		memnet.Run(t, name, func(t *testing.T) {
			f := newFakeCluster(t, 3, func(c *shardrouter.Config) {
				c.RequestTimeout, c.LeaderWait = requestTime, 0 // the default
				c.Seeds = c.Seeds[1:]
			})
			f.nodes[0].stop()
			address := newAddress(t)
			for _, n := range f.nodes {
				n.set(func() { n.members[0] = wire.Member{ID: "s0n0", PeerAddress: address} })
			}
			// The first write finds the members at a seed, and is told that s0n0 leads.
			f.nodes[1].set(func() {
				f.nodes[1].role, f.nodes[1].key = "leader", func(w http.ResponseWriter, r *http.Request) {
					f.nodes[1].set(func() { f.nodes[1].role = "follower" })
					refuse(wire.CodeMisdirected, "s0n0")(w, r)
				}
			})
			f.nodes[2].set(func() { f.nodes[2].key = f.nodes[2].accept })
			start := time.Now()
			elected := time.AfterFunc(requestTime/2, func() { f.lead(2); f.nodes[2].set(func() { f.nodes[2].term = 2 }) })
			defer elected.Stop()
			r := f.do(t, "PUT", "/v1/kv/x", nil)
			wantStatus(t, r, 200, wire.Applied)
			if took := time.Since(start); r.header.Get(wire.HeaderNode) != "s0n2" || took < requestTime/2 || took > requestTime {
				t.Errorf("answered by %s after %v", r.header.Get(wire.HeaderNode), took)
			}
			if f.nodes[2].writes.Load() != 1 {
				t.Errorf("sent %d times", f.nodes[2].writes.Load())
			}
		})
	}
}

// TestLeaderNewsEndsProbe: a replica that does not answer delays the question who leads. When the
// local replica learns of a new leader, the question ends early.
func TestLeaderNewsEndsProbe(t *testing.T) { memnet.Test(t, testLeaderNewsEndsProbe) }

func testLeaderNewsEndsProbe(t *testing.T) {
	f := newFakeCluster(t, 3, func(c *shardrouter.Config) { c.Seeds = c.Seeds[1:] })
	silent := silentAddress(t)
	for _, n := range f.nodes {
		n.set(func() { n.members[0] = wire.Member{ID: "s0n0", PeerAddress: silent} })
	}
	// finds the members at a seed
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 503, wire.NotApplied)
	ask := func(news chan struct{}) time.Duration {
		start := time.Now()
		if node := f.router.FindLeader(t.Context(), 0, news); node != "" {
			t.Errorf("%s leads", node)
		}
		return time.Since(start)
	}
	whole := ask(make(chan struct{}))
	news := make(chan struct{})
	close(news)
	if short := ask(news); short > whole/2 {
		t.Errorf("asking took %v, and with news %v", whole, short)
	}
}

// TestUnreachableOldLeaderIsReportedAsNoLeader: the old leader cannot be reached and nobody leads,
// but two of three replicas answer. So the error must not say that no replica could be reached.
func TestUnreachableOldLeaderIsReportedAsNoLeader(t *testing.T) {
	memnet.Test(t, testUnreachableOldLeaderIsReportedAsNoLeader)
}

func testUnreachableOldLeaderIsReportedAsNoLeader(t *testing.T) {
	f := newFakeCluster(t, 3, nil)
	f.lead(0)
	f.nodes[0].set(func() { f.nodes[0].key = f.nodes[0].acceptOnce })
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 200, wire.Applied)
	f.nodes[0].stop()
	r := f.do(t, "PUT", "/v1/kv/x", nil)
	wantStatus(t, r, 503, wire.NotApplied)
	if p := problemIn(t, r); p.Code != wire.CodeNoLeader {
		t.Errorf("%+v", p)
	}
}
