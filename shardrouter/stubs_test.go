package shardrouter

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// stubCluster is a shard of three replicas in memory, n0 to n2, with a router in front. Tests run
// in virtual time. The address of a node is its name.
type stubCluster struct {
	*Router
	t          *testing.T
	n0, n1, n2 *stubReplica

	mu           sync.Mutex // guards all below, and the replicas
	replicas     map[string]*stubReplica
	table        wire.Table // that all nodes pass on
	tableCalls   int
	local        *stubReplica // the one in the router's process, if any
	localLeader  string
	isLeaderLate bool
	leaderNews   chan struct{}
}

type stubReplica struct {
	kv.ReplicaAdmin
	kv.LocalReplica
	cluster    *stubCluster
	status     wire.NodeStatus
	isStarting bool
	fault      func(context.Context) error // fails all calls; nil: none
	answer     func(context.Context) error // of a read or write; nil: success
	data       kv.Replica
}

const stubLeaderWait = 8 * time.Second // the default

// withStubs runs a test. The router has the name n0, and knows only its seeds.
func withStubs(t *testing.T, test func(*testing.T, *stubCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &stubCluster{t: t, replicas: map[string]*stubReplica{}, leaderNews: make(chan struct{})}
		for _, name := range []string{"n0", "n1", "n2"} {
			c.replicas[name] = &stubReplica{
				cluster: c,
				status:  wire.NodeStatus{Node: name, Term: 1, Members: membersAt("n0", "n1", "n2")},
			}
		}
		c.n0, c.n1, c.n2 = c.replicas["n0"], c.replicas["n1"], c.replicas["n2"]
		c.Router = New(Config{Node: "n0", Peers: stubPeers{c}, Local: stubPeers{c}, Seeds: []string{"n1"}})
		test(t, c)
	})
}

func membersAt(names ...string) (members []wire.Member) {
	for _, name := range names {
		members = append(members, wire.Member{ID: name, PeerAddress: name})
	}
	return members
}

// elect makes a replica the leader of the next term.
func (c *stubCluster) elect(leader *stubReplica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.replicas {
		r.status.Role = "follower"
		r.status.Term++
	}
	leader.status.Role, c.localLeader = "leader", leader.status.Node
	c.isLeaderLate = false
	close(c.leaderNews)
	c.leaderNews = make(chan struct{})
}

// want makes a request for shard 0, and checks which nodes were tried and the code of the error.
// tried is a regular expression. It returns how long the request took.
func (c *stubCluster) want(
	request func(context.Context, wire.Shard, kv.Attempt) error, tried string, code wire.Code,
) time.Duration {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	var nodes []string
	start := time.Now()
	err := request(ctx, 0, func(ctx context.Context, to kv.Target) error {
		nodes = append(nodes, to.Node)
		r := to.Admin.(*stubReplica)
		if _, err := r.Status(ctx); err != nil || r.answer == nil {
			return err
		}
		return r.answer(ctx)
	})
	if got := strings.Join(nodes, " "); !regexp.MustCompile("^" + tried + "$").MatchString(got) {
		c.t.Errorf("tried %q, want %q", got, tried)
	}
	if (err == nil && code != "") || (err != nil && wire.AsError(err).Code != code) {
		c.t.Errorf("error %v, want the code %q", err, code)
	}
	return time.Since(start)
}

func refuses(code wire.Code, leader string) func(context.Context) error {
	return func(context.Context) error { return &wire.Error{Code: code, Leader: leader} }
}

func isDown(context.Context) error { return &kv.TransportError{Err: errors.New("connection refused")} }

func hasVanished(ctx context.Context) error {
	await.Sleep(ctx, time.Second)
	return &kv.TransportError{Err: context.DeadlineExceeded}
}

func neverAnswers(ctx context.Context) error {
	<-ctx.Done()
	return &kv.TransportError{Sent: true, Err: ctx.Err()}
}

func locked[T any](c *stubCluster, field *T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *field
}

func (r *stubReplica) Status(ctx context.Context) (wire.NodeStatus, error) {
	if r.fault != nil {
		return wire.NodeStatus{}, r.fault(ctx)
	}
	return locked(r.cluster, &r.status), nil
}

func (r *stubReplica) Table(ctx context.Context, _ uint64, _ time.Duration) (wire.Table, error) {
	return wire.Table{}, isDown(ctx)
}

func (r *stubReplica) HasCaughtUp() bool  { return !r.isStarting }
func (r *stubReplica) Leader() string     { return locked(r.cluster, &r.cluster.localLeader) }
func (r *stubReplica) LeaderIsLate() bool { return locked(r.cluster, &r.cluster.isLeaderLate) }

func (r *stubReplica) LeaderChanged() <-chan struct{} {
	return locked(r.cluster, &r.cluster.leaderNews)
}

// stubPeers implements kv.Peers and kv.LocalReplicas.
type stubPeers struct{ cluster *stubCluster }

func (stubPeers) ClusterID() string        { return "" }
func (stubPeers) AdoptCluster(string) bool { return true }
func (stubPeers) Targets() []kv.Target     { return nil }

func (p stubPeers) Target(wire.Shard) (kv.Target, bool) {
	return kv.Target{Node: "n0", Admin: p.cluster.local, Local: p.cluster.local}, p.cluster.local != nil
}

func (p stubPeers) Replica(shard wire.Shard, node, address string) kv.Target {
	if node != address {
		return kv.Target{Node: node, Admin: &stubReplica{fault: isDown}}
	}
	return kv.Target{Shard: shard, Node: node, Admin: p.cluster.replicas[node], Replica: p.cluster.replicas[node].data}
}

func (p stubPeers) Node(_, address string) kv.Node {
	return stubNode{replica: p.cluster.replicas[address]}
}

type stubNode struct {
	kv.Node
	replica *stubReplica
}

func (n stubNode) Report(ctx context.Context) (wire.NodeReport, error) {
	status, err := n.replica.Status(ctx)
	return wire.NodeReport{Replicas: []wire.NodeStatus{status}}, err
}

func (n stubNode) Table(context.Context) (wire.Table, error) {
	n.replica.cluster.tableCalls++
	return n.replica.cluster.table, nil
}
