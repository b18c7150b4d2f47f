package node_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// setOwner stores a value by which a test tells clusters apart.
func (c *cluster) setOwner(value string) *cluster {
	c.t.Helper()
	if _, err := c.client.Put(c.t.Context(), "owner", []byte(value)); err != nil {
		c.t.Fatal(err)
	}
	return c
}

func (c *cluster) wantOwner(kv *client.Client, want string) {
	c.t.Helper()
	if item, err := kv.Get(c.t.Context(), "owner"); err != nil || string(item.Value) != want {
		c.t.Errorf("read %q, %v; want %q", item.Value, err, want)
	}
}

// startRouter starts a standalone router, and returns a function that sends it a request for the
// key of setOwner.
func (c *cluster) startRouter(seeds ...string) func(method string) *httptest.ResponseRecorder {
	router := c.AddRouter(node.RouterConfig{Seeds: seeds, RequestTimeout: time.Second})
	return func(method string) *httptest.ResponseRecorder {
		time.Sleep(2 * time.Second) // virtual time, for the slot table
		return askRouter(router.Stack(), method, "/v1/kv/owner", "")
	}
}

func TestAddressGoesToAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{}))
		c.replicasOn("n1", 2)
		c.setOwner("first")
		old, askRouter := c.client, c.startRouter(c.Config.Join...)
		if reply := askRouter("GET"); reply.Body.String() != "first" {
			t.Fatalf("the router reads %s", reply.Body)
		}
		c.Node("n1").Wipe()
		c.Node("n1").Start()
		c.Node("n1").InitCluster(t.Context())
		c.use("n1")
		c.setOwner("second")

		for _, method := range []string{"GET", "PUT"} {
			reply := askRouter(method)
			if reply.Code != http.StatusServiceUnavailable ||
				(method == "GET" && !strings.Contains(reply.Body.String(), "start the router again")) {
				t.Errorf("%s at the router: %d %s", method, reply.Code, reply.Body)
			}
		}
		_, err := old.Put(t.Context(), "owner", nil)
		if !errors.Is(err, client.ErrWrongCluster) || !errors.Is(err, client.ErrNotApplied) {
			t.Errorf("a write of the old client: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for event, err := range old.Watch(ctx, client.WatchOptions{Key: "owner"}) {
			if err == nil {
				err = event.Cause // of the event "stale", which comes first
			}
			if !errors.Is(err, client.ErrWrongCluster) || errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("a watch of the old client: %v", err)
			}
		}
		c.wantOwner(c.client, "second")
	})
}

func TestOneOfSeveralAddressesLeadsToAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		on := new(memnet.Network)
		c := newCluster(t, testcluster.Options{Nodes: 3, Network: on}).setOwner("own")
		other := newCluster(t, testcluster.Options{Nodes: 1, Network: on}).setOwner("other")
		c.replicasOn("n3", 2)
		reply := c.startRouter(other.Config.Join[0], c.Config.Join[1], c.Config.Join[2])("GET")
		if reply.Body.String() != "own" {
			t.Errorf("a router with one wrong seed of three reads %s", reply.Body)
		}
		if reply := c.startRouter(other.Config.Join[0],
			c.Config.Join[1])("GET"); reply.Code != http.StatusServiceUnavailable {
			t.Errorf("a router with one wrong seed of two reads %s", reply.Body)
		}
		kv := c.Connect(client.Config{}, c.Node("n1"), other.Node("n1"), c.Node("n2"))
		c.wantOwner(kv, "own")
		c.Node("n1").Stop()
		c.wantOwner(kv, "own")

		c.Config.Join = []string{other.Config.Join[0], c.Config.Join[1]}
		c.Add().Start()
		c.use("n4")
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
		c := newCluster(t, inMemory(0, node.Config{Logger: loggerThatSignals("runs without --join", warned)}))
		c.Add().Start()
		c.use("n1")
		c.awaitStoredTable()
		if text := c.finding("missing-join/n1"); text != "" || len(warned) > 0 {
			t.Errorf("a single node: %q, %d warnings", text, len(warned))
		}
		c.Config.Join = []string{c.Node("n1").PeerAddress()}
		c.Add().Start()
		c.awaitStoredTable()
		time.Sleep(5 * time.Second) // findings are shared for a moment
		first, second := c.finding("missing-join/n1"), c.finding("missing-join/n2")
		if first == "" || second != "" || len(warned) == 0 {
			t.Errorf("n1: %q, n2: %q, %d warnings", first, second, len(warned))
		}
	})
}
