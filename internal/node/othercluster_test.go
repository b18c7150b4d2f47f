package node

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
)

// setOwner stores a value by which a test tells clusters apart.
func (c *growingCluster) setOwner(value string) *growingCluster {
	c.t.Helper()
	if _, err := c.client.Put(c.t.Context(), "owner", []byte(value)); err != nil {
		c.t.Fatal(err)
	}
	return c
}

func (c *growingCluster) wantOwner(kv *client.Client, want string) {
	c.t.Helper()
	if item, err := kv.Get(c.t.Context(), "owner"); err != nil || string(item.Value) != want {
		c.t.Errorf("read %q, %v; want %q", item.Value, err, want)
	}
}

// startRouter starts a standalone router, and returns a function that sends it a request for the
// key of setOwner.
func (c *growingCluster) startRouter(seeds ...string) func(method string) *httptest.ResponseRecorder {
	router := NewStack(StackConfig{Peers: rpc.ClientConfig{Self: peer.Identity{Cluster: "grow", Node: "router-test"}, Dial: c.network.Dial}, Router: shardrouter.Config{Seeds: seeds, RequestTimeout: time.Second}})
	var running sync.WaitGroup
	running.Go(func() { _ = router.Run(c.t.Context()) })
	c.t.Cleanup(running.Wait)
	return func(method string) *httptest.ResponseRecorder {
		time.Sleep(2 * time.Second) // virtual time, for the slot table
		reply := httptest.NewRecorder()
		router.API.ServeHTTP(reply, httptest.NewRequest(method, "http://localhost/v1/kv/owner", nil))
		return reply
	}
}

func TestAddressGoesToAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClusterInMemory(t, 1, 0).setOwner("first")
		old, askRouter := c.client, c.startRouter(c.join...)
		if reply := askRouter("GET"); reply.Body.String() != "first" {
			t.Fatalf("the router reads %s", reply.Body)
		}
		start := c.stopAndKeepPorts("n1")
		if err := os.RemoveAll(filepath.Join(c.directory, "n1")); err != nil {
			t.Fatal(err)
		}
		start()
		c.nodes["n1"].initCluster(t.Context())
		c.connect("n1")
		c.setOwner("second")

		for _, method := range []string{"GET", "PUT"} {
			if reply := askRouter(method); reply.Code != http.StatusServiceUnavailable || method == "GET" && !strings.Contains(reply.Body.String(), "start the router again") {
				t.Errorf("%s at the router: %d %s", method, reply.Code, reply.Body)
			}
		}
		if _, err := old.Put(t.Context(), "owner", nil); !errors.Is(err, client.ErrWrongCluster) || !errors.Is(err, client.ErrNotApplied) {
			t.Errorf("a write of the old client: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, err := range old.Watch(ctx, client.WatchOptions{Key: "owner"}) {
			if !errors.Is(err, client.ErrWrongCluster) || errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("a watch of the old client: %v", err)
			}
		}
		c.wantOwner(c.client, "second")
	})
}

func TestOneOfSeveralAddressesLeadsToAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClusterInMemory(t, 3, 0).setOwner("own")
		other := (&growingCluster{t: t, network: c.network}).begin(1).setOwner("other")
		if reply := c.startRouter(other.join[0], c.join[1], c.join[2])("GET"); reply.Body.String() != "own" {
			t.Errorf("a router with one wrong seed of three reads %s", reply.Body)
		}
		if reply := c.startRouter(other.join[0], c.join[1])("GET"); reply.Code != http.StatusServiceUnavailable {
			t.Errorf("a router with one wrong seed of two reads %s", reply.Body)
		}
		kv, err := client.New(client.Config{Dial: c.network.Dial, Endpoints: []string{
			"http://" + c.nodes["n1"].APIAddress(), "http://" + other.nodes["n1"].APIAddress(), "http://" + c.nodes["n2"].APIAddress(),
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer kv.Close()
		c.wantOwner(kv, "own")
		c.stop("n1")
		c.wantOwner(kv, "own")

		c.join = []string{other.join[0], c.join[1]}
		c.start("n4")
		c.connect("n4")
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if item, err := c.client.Get(ctx, "owner"); err == nil {
			t.Errorf("a new node with two clusters in --join reads %q", item.Value)
		}
	})
}

func TestNodeWithPeersNeedsJoin(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		warned := make(chan struct{}, 1)
		c := (&growingCluster{t: t, network: new(memnet.Network), log: loggerThatSignals("runs without --join", warned)}).begin(0)
		c.start("n1")
		c.connect("n1")
		c.awaitStoredTable()
		if text := c.finding("missing-join/n1"); text != "" || len(warned) > 0 {
			t.Errorf("a single node: %q, %d warnings", text, len(warned))
		}
		c.join = []string{c.nodes["n1"].PeerAddress()}
		c.start("n2")
		c.awaitStoredTable()
		time.Sleep(5 * time.Second) // findings are shared for a moment
		if first, second := c.finding("missing-join/n1"), c.finding("missing-join/n2"); first == "" || second != "" || len(warned) == 0 {
			t.Errorf("n1: %q, n2: %q, %d warnings", first, second, len(warned))
		}
	})
}
