// Package kvorumtest gives each test a real, empty kvorum of its own, in the same process.
//
//	func TestSignUp(t *testing.T) {
//		kv := kvorumtest.Start(t)
//		...
//	}
//
// Tests may run in parallel. The node has three shards, like a new cluster. It uses loopback
// sockets and a temporary directory, so it does not work under testing/synctest.
package kvorumtest

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/embedded"
)

// Start returns a client of a new node that is ready. Node and data are removed when the test ends.
// The test fails if the node does not start within a minute.
func Start(t testing.TB) *client.Client {
	t.Helper()
	return StartNode(t).Client()
}

// StartNode is Start for a test that needs the node's URL, or closes the node early.
func StartNode(t testing.TB) *embedded.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	node, err := embedded.Start(ctx, embedded.Config{Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error("closing kvorum:", err)
		}
	})
	return node
}
