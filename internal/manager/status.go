package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// statusTimeout is how long Status.Cluster waits for each replica.
const statusTimeout = time.Second

// Status collects the status reports of nodes and replicas.
type Status struct {
	dir            Directory
	local          *Agent               // nil in a standalone router
	routerSymptoms func() wire.Symptoms // nil in a node
}

// Cluster returns the slot table and, for every node and replica, either its status or the error
// that occurred in fetching it. It fails with CodeNotReady on a node that does not belong to a
// cluster yet.
func (s *Status) Cluster(ctx context.Context) (wire.ClusterStatus, error) {
	routing := s.dir.Routing()
	if s.local != nil && routing.Table.Version == 0 {
		if reason := s.local.host.Waiting(); reason != "" {
			return wire.ClusterStatus{}, wire.Errorf(wire.CodeNotReady, "node %s belongs to no cluster yet: %s",
				s.local.node, reason)
		}
	}
	shards := routing.Shards()
	nodes := routing.Table.Nodes
	status := wire.ClusterStatus{
		Table:  s.PublicTable(),
		Nodes:  make([]wire.NodeState, len(nodes)),
		Shards: make([]wire.ShardStatus, len(shards)),
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var calls sync.WaitGroup
	symptoms := make([]wire.Symptoms, len(nodes))
	for i, n := range nodes {
		calls.Go(func() { status.Nodes[i], symptoms[i] = s.nodeState(ctx, n) })
	}
	for i, shard := range shards {
		calls.Go(func() { status.Shards[i] = s.Shard(ctx, shard) })
	}
	calls.Wait()
	if s.routerSymptoms != nil {
		symptoms = append(symptoms, s.routerSymptoms())
	}
	status.Symptoms = slices.DeleteFunc(symptoms, func(of wire.Symptoms) bool { return of.Server == "" })
	return status, nil
}

func (s *Status) nodeState(ctx context.Context, n wire.Node) (wire.NodeState, wire.Symptoms) {
	state := wire.NodeState{Name: n.Name}
	if s.local != nil && n.Name == s.local.node {
		if own, err := s.local.Report(ctx); err == nil && own.Disk == n.Disk {
			state.Joined, state.NotReady = own.Joined, own.NotReady
			return state, own.Symptoms
		}
	}
	report, err := reportOf(ctx, s.dir, n)
	if err != nil {
		state.Error, state.LostData = err.Error(), errors.Is(err, errWiped) || errors.Is(err, errOtherDisk)
		return state, wire.Symptoms{}
	}
	state.Joined, state.NotReady = report.Joined, report.NotReady
	return state, report.Symptoms
}

// Shard fetches the status of all replicas of a shard. If the leader reports different members than
// this router knew, Shard repeats the calls with those members, because the router's list may have
// come from an outdated replica.
func (s *Status) Shard(ctx context.Context, shard wire.Shard) wire.ShardStatus {
	status := s.statusOfKnownReplicas(ctx, shard)
	for _, replica := range status.Replicas {
		leader := replica.Status
		if leader != nil && leader.Node == status.Leader && !hasMembers(status, leader.Members) {
			s.dir.LearnMembers(*leader)
			return s.statusOfKnownReplicas(ctx, shard)
		}
	}
	return status
}

// hasMembers reports whether status covers exactly the given members.
func hasMembers(status wire.ShardStatus, members []wire.Member) bool {
	return len(status.Replicas) == len(members) && !slices.ContainsFunc(members, func(m wire.Member) bool {
		return !slices.ContainsFunc(status.Replicas, func(r wire.ReplicaStatus) bool { return r.ID == m.ID })
	})
}

// statusOfKnownReplicas concurrently fetches the status of the replicas that this router knows. If
// several replicas claim to be the leader, the one with the highest term is reported.
func (s *Status) statusOfKnownReplicas(ctx context.Context, shard wire.Shard) wire.ShardStatus {
	routing := s.dir.Routing()
	voters, readers := routing.Members[shard], routing.Table.ReadReplicas[shard]
	members := slices.Concat(voters, readers)
	all := make([]wire.ReplicaStatus, len(members))
	status := wire.ShardStatus{
		Shard:        shard,
		Slots:        kv.SlotsIn(kv.BucketsIn(&routing.Table)[shard]),
		Replicas:     all[:len(voters):len(voters)],
		ReadReplicas: all[len(voters):],
	}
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

// PublicTable returns the slot table without the tokens, which only nodes and routers may see.
func (s *Status) PublicTable() wire.Table {
	table := s.dir.Routing().Table
	table.Tokens = nil
	return table
}
