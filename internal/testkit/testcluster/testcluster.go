// Package testcluster runs a small cluster inside a test, for packages that use kvorum over HTTP.
package testcluster

import (
	"context"
	"errors"
	"os"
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
	config, stop, err := Open(on)
	if err != nil {
		t.Fatal("starting the cluster:", err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error("closing the cluster:", err)
		}
	})
	return config
}

// Open is Start for an Example, which has no testing.TB. A nil network means real sockets.
func Open(on node.Network) (config client.Config, stop func() error, err error) {
	data, err := os.MkdirTemp(memdir.Parent(), "kvorum-test-")
	if err != nil {
		return config, nil, err
	}
	tuning := controller.DefaultTuning()
	tuning.DiskStallTimeout = time.Minute // a busy machine must not make outcomes unknown
	tuning.DiskReserveBytes, tuning.JournalBytes = 64<<10, 1<<20
	dev, err := node.OpenDev(context.Background(), node.DevConfig{Listen: "127.0.0.1:0", DataDir: data, Shards: 2, Nodes: 1, Tuning: tuning, Version: "test", Network: on})
	if err != nil {
		return config, nil, errors.Join(err, os.RemoveAll(data))
	}
	stop = func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		return errors.Join(dev.Close(ctx), os.RemoveAll(data))
	}
	if config.Endpoints = []string{"http://" + dev.APIAddress()}; on != nil {
		config.Dial = on.Dial
	}
	if err := awaitLeaders(config); err != nil {
		return config, nil, errors.Join(err, stop())
	}
	return config, stop, nil
}

// awaitLeaders lists all keys: a read of a shard waits until it has a leader.
func awaitLeaders(config client.Config) error {
	c, err := client.New(config)
	if err != nil {
		return err
	}
	for _, failure := range c.List(context.Background(), client.ListOptions{}) {
		err = errors.Join(err, failure)
	}
	return errors.Join(err, c.Close())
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
