// Package testcluster runs a small cluster inside a test, for packages that use kvorum over HTTP.
// Unlike that of kvorumtest it has a router in front, and can run in virtual time.
package testcluster

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Start runs a cluster of one node with two shards until the test ends, and returns the URL of its
// API.
func Start(t testing.TB) string {
	t.Helper()
	return start(t, nil).Endpoints[0]
}

// StartInMemory is Start for a test under memnet.Test, where keys expire only while the test waits.
// It returns the Endpoints and the Dial that a client needs.
func StartInMemory(t testing.TB) client.Config {
	t.Helper()
	return start(t, new(memnet.Network))
}

func start(t testing.TB, on node.Network) client.Config {
	t.Helper()
	dev, err := node.OpenDev(t.Context(), node.DevConfig{Listen: "127.0.0.1:0", DataDir: memdir.New(t), Shards: 2, Nodes: 1, Tuning: node.TemporaryTuning(), Version: "test", Network: on})
	if err != nil {
		t.Fatal("starting the cluster:", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := dev.Close(ctx); err != nil {
			t.Error("closing the cluster:", err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := dev.AwaitReady(ctx); err != nil {
		t.Fatal("starting the cluster:", err)
	}
	config := client.Config{Endpoints: []string{"http://" + dev.APIAddress()}}
	if on != nil {
		config.Dial = on.Dial
	}
	return config
}

// Connect returns a client that is closed when the test ends.
func Connect(t testing.TB, config client.Config) *client.Client {
	t.Helper()
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}
