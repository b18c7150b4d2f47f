//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestWipedNodeGetsNewReplicas takes a node's data away and starts the node again under its old
// name. Its old replica must never vote again, because it has lost its votes and what it
// acknowledged. The cluster makes it a new one, with another id.
func TestWipedNodeGetsNewReplicas(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 3)
	ctx := within(t, 2*time.Minute)
	check(t, putUntilAcked(ctx, c.Nodes[0], "k", "v"))
	leader, err := c.Leader(ctx, 0)
	check(t, err)
	for _, victim := range []*cluster.Node{c.Others(leader)[0], leader} {
		before, err := victim.Status(ctx, 0)
		check(t, err)
		others := c.Others(victim)
		check(t, errors.Join(victim.Kill(), others[1].Kill(), os.RemoveAll(victim.Data)))
		check(t, victim.Start())
		staysWithoutLeader(ctx, t, victim, others[0])
		check(t, others[1].Start())
		start := time.Now()
		check(t, isVoterAgain(ctx, c, victim, before.ReplicaID))
		check(t, caughtUp(ctx, c, victim))
		t.Logf("%s has a new replica after %s", victim.Name, time.Since(start).Round(time.Millisecond))
	}
	reply, err := c.Nodes[0].Get(ctx, "k")
	check(t, err)
	if string(reply.Body) != "v" {
		t.Errorf("read %s", reply)
	}
}

// staysWithoutLeader checks that a wiped node does not help the last of three replicas to elect a
// leader or to commit a write.
func staysWithoutLeader(ctx context.Context, t *testing.T, wiped, last *cluster.Node) {
	t.Helper()
	const elections = 3 * time.Second // longer than several of them take
	limited, cancel := context.WithTimeout(ctx, elections)
	defer cancel()
	for limited.Err() == nil {
		reply, err := last.Put(limited, "lonely", "x")
		if (err == nil && reply.Outcome() == wire.Applied) || last.Leads(ctx, 0) == nil || wiped.Leads(ctx, 0) == nil {
			t.Fatalf("one of three replicas is left, and it has a leader; a write gets %s, %v", reply, err)
		}
	}
}

// isVoterAgain waits until the node has a voter of shard 0 with another id than the old one, and
// the old one is no member any more.
func isVoterAgain(ctx context.Context, c *cluster.Cluster, n *cluster.Node, old string) error {
	return cluster.WaitFor(ctx, n.Name+" to get a new replica", func(ctx context.Context) error {
		leader, err := c.Leader(ctx, 0)
		if err != nil {
			return err
		}
		status, err := leader.Status(ctx, 0)
		if err != nil {
			return err
		}
		now, err := n.Status(ctx, 0)
		voters := status.Configuration.Voters
		if err == nil && (slices.Contains(voters, old) || !slices.Contains(voters, now.ReplicaID)) {
			err = fmt.Errorf("voters %v; it had %s and has %s", voters, old, now.ReplicaID)
		}
		return err
	})
}

// readableSecret makes a secret that every user may read.
func readableSecret(t *testing.T) string {
	t.Helper()
	directory, err := os.MkdirTemp("", "kvorum-secret-") // those of t.TempDir are for this user only
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(directory) })
	file := filepath.Join(directory, "secret")
	check(t, os.Chmod(directory, 0o755))
	check(t, access.WriteSecret(file, 0o644))
	return file
}

// unreadable starts a node as a user without permission to read its data directory.
func unreadable(ctx context.Context, t *testing.T, n *cluster.Node) {
	before := hashTree(t, n.Data)
	limited, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	const nobody = 65534
	code, output, err := n.RunAs(limited, &syscall.Credential{Uid: nobody, Gid: nobody},
		"--secret-file="+readableSecret(t))
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	last := lastLine(output)
	if code == 0 || !strings.Contains(last, n.Data) || !strings.Contains(last, "permission denied") {
		t.Errorf("exit code %d: %s", code, output)
	}
	if after := hashTree(t, n.Data); after != before {
		t.Errorf("the directory has changed:\n%s\nbefore:\n%s", after, before)
	}
	t.Logf("exit code %d: %s", code, last)
}
