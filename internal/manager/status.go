package manager

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// statusTimeout is how long Status.Cluster waits for each replica.
const statusTimeout = time.Second

// Status collects what nodes and replicas say of themselves.
type Status struct {
	dir   Directory
	local *Agent // nil: a standalone router
}

// Cluster returns the slot table, and the status of every node and replica or why it has none. It
// fails with CodeNotReady at a node that belongs to no cluster yet.
func (s *Status) Cluster(ctx context.Context) (wire.ClusterStatus, error) {
	routing := s.dir.Routing()
	if s.local != nil && routing.Table.Version == 0 {
		if reason := s.local.host.Waiting(); reason != "" {
			return wire.ClusterStatus{}, wire.Errorf(wire.CodeNotReady, "node %s belongs to no cluster yet: %s", s.local.node, reason)
		}
	}
	shards := routing.Shards()
	nodes := routing.Table.Nodes
	status := wire.ClusterStatus{Table: s.PublicTable(), Nodes: make([]wire.NodeState, len(nodes)), Shards: make([]wire.ShardStatus, len(shards))}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() { status.Nodes[i] = s.nodeState(ctx, n) })
	}
	for i, shard := range shards {
		calls.Go(func() { status.Shards[i] = s.Shard(ctx, shard) })
	}
	calls.Wait()
	return status, nil
}

func (s *Status) nodeState(ctx context.Context, n wire.Node) wire.NodeState {
	state := wire.NodeState{Name: n.Name}
	if s.local != nil && n.Name == s.local.node {
		if own, err := s.local.Report(ctx); err == nil && own.Disk == n.Disk {
			state.Joined, state.NotReady = own.Joined, own.NotReady
			return state
		}
	}
	report, err := reportOf(ctx, s.dir, n)
	if err != nil {
		state.Error, state.LostData = err.Error(), err == errWiped || err == errOtherDisk
		return state
	}
	state.Joined, state.NotReady = report.Joined, report.NotReady
	return state
}

// Shard calls all replicas of a shard. If its leader names others than this router knew, it
// calls those: the router may have heard of them from a replica that was out of date.
func (s *Status) Shard(ctx context.Context, shard wire.Shard) wire.ShardStatus {
	status := s.statusOfKnownReplicas(ctx, shard)
	for _, replica := range status.Replicas {
		if leader := replica.Status; leader != nil && leader.Node == status.Leader && !hasMembers(status, leader.Members) {
			s.dir.LearnMembers(*leader)
			return s.statusOfKnownReplicas(ctx, shard)
		}
	}
	return status
}

// hasMembers reports whether a status is about the nodes of these members, and no others.
func hasMembers(status wire.ShardStatus, members []wire.Member) bool {
	return len(status.Replicas) == len(members) && !slices.ContainsFunc(members, func(m wire.Member) bool {
		return !slices.ContainsFunc(status.Replicas, func(r wire.ReplicaStatus) bool { return r.ID == m.ID })
	})
}

// statusOfKnownReplicas calls them at once. The leader is the one with the highest term.
func (s *Status) statusOfKnownReplicas(ctx context.Context, shard wire.Shard) wire.ShardStatus {
	routing := s.dir.Routing()
	voters, readers := routing.Members[shard], routing.Table.ReadReplicas[shard]
	members := slices.Concat(voters, readers)
	all := make([]wire.ReplicaStatus, len(members))
	status := wire.ShardStatus{Shard: shard, Slots: kv.SlotsIn(kv.PlacesIn(&routing.Table)[shard]), Replicas: all[:len(voters):len(voters)], ReadReplicas: all[len(voters):]}
	var calls sync.WaitGroup
	for i, member := range members {
		calls.Go(func() {
			all[i].Member = member
			reported, err := s.dir.TargetFor(shard, member).Admin.Status(ctx)
			switch {
			case err == nil:
				all[i].Status = &reported
			case wire.AsError(err).Code == wire.CodeMisdirected:
				all[i].Error = "the node has not opened its replica yet"
			default:
				all[i].Error = err.Error()
			}
		})
	}
	calls.Wait()
	var term uint64
	for _, reported := range status.Replicas {
		if reported.Status != nil && reported.Status.Role == "leader" && reported.Status.Term >= term {
			status.Leader, term = reported.Status.Node, reported.Status.Term
		}
	}
	return status
}

// PublicTable is the slot table without what is for nodes only.
func (s *Status) PublicTable() wire.Table {
	table := s.dir.Routing().Table
	table.Tokens = nil
	return table
}
