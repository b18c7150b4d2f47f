package manager

import (
	"context"
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// fakeCluster has one shard, and a node for each name. Calls that no test needs panic.
type fakeCluster struct {
	Directory
	Shards
	routing kv.Routing
	nodes   map[string]*fakeNode
	leader  *fakeNode
}

// newFakeCluster returns a cluster whose first node leads. All nodes vote.
func newFakeCluster(names ...string) *fakeCluster {
	c := &fakeCluster{nodes: map[string]*fakeNode{}}
	c.routing.Table.Slots = []wire.Shard{0}
	for _, name := range names {
		c.routing.Table.Nodes = append(c.routing.Table.Nodes, wire.Node{Name: name})
		c.nodes[name] = &fakeNode{status: wire.NodeStatus{Node: name, ReplicaID: name, Leader: names[0], Ready: true}}
	}
	c.leader = c.nodes[names[0]]
	for _, name := range names[1:] {
		c.leader.status.Followers = append(c.leader.status.Followers, wire.Follower{ID: name})
	}
	c.leader.status.Role, c.leader.status.Configuration = "leader", wire.ShardMembers{Index: 1, Voters: names}
	return c
}

func (c *fakeCluster) manager() *Manager {
	return New(Config{Directory: c, Shards: c, RequestTimeout: time.Second, ReplaceAfter: time.Minute})
}

func discardLog() *slog.Logger { return slog.New(slog.DiscardHandler) }

func (c *fakeCluster) Routing() *kv.Routing {
	now := c.routing
	return &now
}

func (c *fakeCluster) Await(context.Context, func(*kv.Routing) bool) bool { return true }
func (c *fakeCluster) Node(n wire.Node) kv.Node                           { return c.nodes[n.Name] }
func (c *fakeCluster) Member(name string) (wire.Member, bool)             { return wire.Member{ID: name}, true }

func (c *fakeCluster) LearnMembers(s wire.NodeStatus) {
	c.routing.Members = map[wire.Shard][]wire.Member{0: s.Members}
}

func (c *fakeCluster) TargetFor(_ wire.Shard, m wire.Member) kv.Target {
	return kv.Target{Node: m.ID, Admin: fakeReplica{node: c.nodes[m.ID]}}
}

func (c *fakeCluster) Write(ctx context.Context, _ wire.Shard, try kv.Attempt) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return try(ctx, kv.Target{Admin: fakeReplica{node: c.leader}})
}

type fakeNode struct {
	kv.Node
	status  wire.NodeStatus             // of its replica
	onCall  func(context.Context) error // runs in each call to the node; may be nil
	changes []any                       // that its replica has received

	stillPreparing error // what its replica answers to PrepareSplit
}

func (n *fakeNode) call(ctx context.Context) error {
	if n.onCall == nil {
		return nil
	}
	return n.onCall(ctx)
}

func (n *fakeNode) Report(ctx context.Context) (wire.NodeReport, error) {
	return wire.NodeReport{
		Joined:    true,
		DiskState: "ok",
		Has:       map[wire.Shard]string{0: n.status.ReplicaID},
		Replicas:  []wire.NodeStatus{n.status},
	}, n.call(ctx)
}

func (n *fakeNode) AddReplica(ctx context.Context, _ wire.NewReplica) (string, error) {
	n.status.ReplicaID, n.status.Ready = n.status.Node+"~new", false
	return n.status.ReplicaID, n.call(ctx)
}

type fakeReplica struct {
	kv.ReplicaAdmin
	node *fakeNode
}

func (r fakeReplica) record(change any) error {
	r.node.changes = append(r.node.changes, change)
	return nil
}

func (r fakeReplica) Status(context.Context) (wire.NodeStatus, error)         { return r.node.status, nil }
func (r fakeReplica) ChangeMember(_ context.Context, c kv.MemberChange) error { return r.record(c) }
func (r fakeReplica) Register(_ context.Context, c kv.Registration) error {
	return r.record(len(c.Members))
}
func (r fakeReplica) ChangeNode(_ context.Context, c kv.NodeChange) error { return r.record(c.Node) }

func (r fakeReplica) ChangeSplit(_ context.Context, kind store.CommandKind, s store.Split) (store.Split, error) {
	return s, r.record(kind)
}

func (r fakeReplica) PrepareSplit(context.Context, store.BucketSet) error {
	return r.node.stillPreparing
}
