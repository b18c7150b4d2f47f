// Package testcluster runs a small cluster inside a test, for packages that use kvorum over HTTP.
package testcluster

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
)

// Start runs a cluster of one node with two shards until the test ends, and returns the URL of its
// API.
func Start(t testing.TB) string {
	t.Helper()
	return start(t, nil, client.Config{}).Endpoints[0]
}

// StartInMemory is Start for a test under memnet.Test, where keys expire only while the test waits.
// It returns the Endpoints and the Dial that a client needs.
func StartInMemory(t testing.TB) client.Config {
	t.Helper()
	memory := new(memnet.Network)
	return start(t, memory, client.Config{Dial: memory.Dial})
}

// start returns config with the cluster's endpoint.
func start(t testing.TB, on node.Network, config client.Config) client.Config {
	t.Helper()
	tuning := controller.DefaultTuning()
	tuning.DiskStallTimeout = time.Minute // a busy machine must not make outcomes unknown
	tuning.DiskReserveBytes = 64 << 10
	dev, err := node.OpenDev(t.Context(), node.DevConfig{Listen: "127.0.0.1:0", DataDir: memdir.New(t), Shards: 2, Nodes: 1, Tuning: tuning, Version: "test", Network: on})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := dev.Close(ctx); err != nil {
			t.Error("closing the cluster:", err)
		}
	})
	config.Endpoints = []string{"http://" + dev.APIAddress()}
	// A read of each shard waits until it has a leader.
	for _, err := range Connect(t, config).List(t.Context(), client.ListOptions{}) {
		if err != nil {
			t.Fatal("the cluster does not get ready:", err)
		}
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
