//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestHAProxyAvoidsAnotherCluster: the address of a node goes to a ready node of another cluster.
func TestHAProxyAvoidsAnotherCluster(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	p := startHAProxyCluster(ctx, t)
	gone := p.Nodes[2]
	check(t, gone.Kill())
	check(t, p.WaitReady(ctx))
	other := process.Process{Name: "other", LogFile: filepath.Join(t.TempDir(), "log")}
	other.Command = []string{
		binary, "serve", "--cluster=test", "--name=other", "--shards=1", "--data=" + t.TempDir(),
		"--listen=" + gone.API, "--peer-listen=" + gone.Peer,
	}
	check(t, other.Start())
	defer func() { check(t, other.Close()) }()
	check(t, cluster.WaitFor(ctx, "the other cluster", func(ctx context.Context) error {
		return gone.Health(ctx, "ready")
	}))
	_, err := gone.Put(ctx, "owner", "other")
	check(t, err)

	// This is several times as long as HAProxy needs to use a server again.
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); {
		reply, err := p.h.Front.Get(ctx, "owner")
		if err != nil || (reply.Status != http.StatusNotFound && reply.Status != http.StatusServiceUnavailable) {
			t.Fatalf("through HAProxy: %v, %v", reply, err)
		}
	}
	check(t, cluster.WaitFor(ctx, "30 reads in a row at the right cluster", func(ctx context.Context) error {
		for range 30 {
			if reply, err := p.h.Front.Get(ctx, "owner"); err != nil || reply.Status != http.StatusNotFound {
				return fmt.Errorf("%v, %v", reply, err)
			}
		}
		return nil
	}))
}
