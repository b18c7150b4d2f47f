//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const (
	requestTimeout = 4 * time.Second // time limit of one request to a node
	pausedReads    = 24              // sent to the paused node while it is stopped
	resumedReads   = 200             // sent to it right after it resumed
)

// TestPausedNodeNeverAnswersWithOldData pauses a leader, writes through the next leader, and then
// reads from the paused node. Some of the requests wait in its sockets when it continues, others
// are sent right after. It repeats this with a follower, which handles reads differently. The node
// may refuse a read, but must not return old data.
func TestPausedNodeNeverAnswersWithOldData(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 4, "--request-timeout="+requestTimeout.String()) // one node has no replica of the shard
	ctx := within(t, time.Minute)
	for round, victimLeads := range []bool{true, false, true}[:size(2, 3)] {
		leader, err := c.Leader(ctx, 0)
		check(t, err)
		victim := leader
		if !victimLeads {
			replicas, err := c.Replicas(ctx, 0)
			check(t, err)
			victim = replicas[(slices.Index(replicas, leader)+1)%len(replicas)]
		}
		pauseRound(ctx, t, c, round, victim)
		check(t, c.WaitReady(ctx))
	}
}

const pausedKey = "pause"

func pauseRound(ctx context.Context, t *testing.T, c *cluster.Cluster, round int, victim *cluster.Node) {
	t.Helper()
	reads := readChecker{t: t, victim: victim, least: round * 1000}
	check(t, putUntilAcked(ctx, c.Others(victim)[0], pausedKey, strconv.Itoa(reads.least)))
	_, err := victim.Get(ctx, pausedKey) // opens connections to the victim and between the nodes
	check(t, err)
	check(t, victim.Pause(ctx))
	stopped := time.Now()
	leader, err := c.Leader(ctx, 0) // asks only the others
	check(t, err)
	for range 5 {
		reads.least++
		check(t, putUntilAcked(ctx, leader, pausedKey, strconv.Itoa(reads.least)))
	}
	var waiting []net.Conn
	for range pausedReads {
		waiting = append(waiting, sendRawGet(ctx, t, victim))
	}
	forwarder := withoutReplica(ctx, t, c) // it forwards to a replica, which may be the paused one
	if round%2 == 0 {
		reads.forwarded(ctx, forwarder)
		reads.forwardWrite(ctx, forwarder)
	} else {
		reads.forwardWrite(ctx, forwarder)
		reads.forwarded(ctx, forwarder)
	}
	check(t, victim.Resume())
	for range resumedReads {
		reads.judge(victim.Get(ctx, pausedKey))
		reads.judge(forwarder.Get(ctx, pausedKey))
	}
	for _, conn := range waiting {
		reads.judge(readRawReply(conn))
	}
	t.Logf("round %d: %s stopped for %s, %s leads; reads answered new %d, refused %d, by others and by it %v; %s",
		round, victim.Name,
		time.Since(stopped).Round(time.Millisecond), leader.Name, reads.fresh, reads.refused, reads.by,
		strings.Join(reads.times, ", "))
	if reads.fresh < resumedReads {
		t.Errorf("round %d: only %d reads were answered", round, reads.fresh)
	}
}

// withoutReplica returns a node that has no replica of shard 0.
func withoutReplica(ctx context.Context, t *testing.T, c *cluster.Cluster) *cluster.Node {
	t.Helper()
	replicas, err := c.Replicas(ctx, 0)
	check(t, err)
	for _, n := range c.Nodes {
		if !slices.Contains(replicas, n) {
			return n
		}
	}
	t.Fatal("all nodes have a replica")
	return nil
}

// putUntilAcked repeats an unconditional write until it is acknowledged.
func putUntilAcked(ctx context.Context, n *cluster.Node, key, value string) error {
	return cluster.WaitFor(ctx, "put "+key+" at "+n.Name, func(ctx context.Context) error {
		reply, err := n.Put(ctx, key, value)
		if err != nil {
			return err
		}
		if reply.Outcome() != wire.Applied {
			return fmt.Errorf("%s", reply)
		}
		return nil
	})
}

// readChecker checks replies to reads that were sent after the write of least was acknowledged.
type readChecker struct {
	t              *testing.T
	victim         *cluster.Node
	least          int
	fresh, refused int
	by             [2]int // by others, by the victim
	times          []string
}

// forwarded reads through a node without a replica while the victim is paused. At most one read may
// fail, with which the node learns that the victim does not answer.
func (o *readChecker) forwarded(ctx context.Context, n *cluster.Node) {
	o.t.Helper()
	const reads = 20
	var slowest, total time.Duration
	for range reads {
		start := time.Now()
		o.judge(n.Get(ctx, pausedKey))
		slowest = max(slowest, time.Since(start))
		total += time.Since(start)
	}
	if slowest > requestTimeout+time.Second || total > slowest+2*time.Second {
		o.t.Errorf("%d forwarded reads took %s, the slowest %s", reads, total, slowest)
	}
	o.times = append(o.times, fmt.Sprintf("%d forwarded reads %s, slowest %s",
		reads, total.Round(time.Millisecond), slowest.Round(time.Millisecond)))
}

// forwardWrite writes through a node without a replica until the write is acknowledged. Only the
// first attempt may wait for the paused leader in vain.
func (o *readChecker) forwardWrite(ctx context.Context, n *cluster.Node) {
	o.t.Helper()
	start := time.Now()
	o.least++
	check(o.t, putUntilAcked(ctx, n, pausedKey, strconv.Itoa(o.least)))
	took := time.Since(start)
	if took > requestTimeout+2*time.Second {
		o.t.Errorf("a forwarded write was acknowledged only after %s", took)
	}
	o.times = append(o.times, fmt.Sprintf("forwarded write %s", took.Round(time.Millisecond)))
}

func (o *readChecker) judge(reply *cluster.Reply, err error) {
	o.t.Helper()
	if err != nil {
		o.t.Errorf("a read got no answer: %v", err)
		return
	}
	if reply.Status == http.StatusServiceUnavailable && reply.Outcome() == wire.NotApplied {
		o.refused++
		return
	}
	value, err := strconv.Atoi(string(reply.Body))
	if err != nil || reply.Status != http.StatusOK ||
		!strings.HasPrefix(reply.Header.Get(wire.HeaderConsistency), "linearizable") {
		o.t.Errorf("unexpected answer: %s", reply)
		return
	}
	if value < o.least {
		o.t.Errorf("%s, %s: old data: %d, acknowledged before the read was sent: %d",
			reply, reply.Header.Get(wire.HeaderConsistency), value, o.least)
		return
	}
	o.fresh++
	if reply.Header.Get(wire.HeaderNode) == o.victim.Name {
		o.by[1]++
	} else {
		o.by[0]++
	}
}

// sendRawGet sends a request without waiting for a reply. The kernel accepts the connection and the
// data even while the process is paused.
func sendRawGet(ctx context.Context, t *testing.T, n *cluster.Node) net.Conn {
	t.Helper()
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", n.API)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	if deadline, ok := ctx.Deadline(); ok {
		check(t, conn.SetDeadline(deadline))
	}
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n",
		cluster.KeyPath(pausedKey), n.API)
	check(t, err)
	return conn
}

func readRawReply(conn net.Conn) (*cluster.Reply, error) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return &cluster.Reply{Status: response.StatusCode, Header: response.Header, Body: body}, err
}
