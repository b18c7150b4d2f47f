package shardrouter

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// statusTimeout is how long GET /v1/cluster waits for each replica.
const statusTimeout = time.Second

// serveCluster replies with the slot table and the status of every node and replica, or why it
// could not be asked.
func (r *Router) serveCluster(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the cluster's status"); err != nil {
		return err
	}
	status, err := r.clusterStatus(req.Context())
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, status)
}

func (r *Router) clusterStatus(ctx context.Context) (wire.ClusterStatus, error) {
	routing := r.routing()
	if r.cfg.Waiting != nil && routing.table.Version == 0 {
		if reason := r.cfg.Waiting(); reason != "" {
			return wire.ClusterStatus{}, wire.Errorf(wire.CodeNotReady, "node %s belongs to no cluster yet: %s", r.cfg.Self.Node, reason)
		}
	}
	shards := routing.shards()
	nodes := routing.table.Nodes
	status := wire.ClusterStatus{Table: r.publicTable(), Nodes: make([]wire.NodeState, len(nodes)), Shards: make([]wire.ShardStatus, len(shards))}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { status.Nodes[i] = r.nodeState(ctx, n) })
	}
	for i, shard := range shards {
		asking.Go(func() { status.Shards[i] = r.shardStatus(ctx, shard) })
	}
	asking.Wait()
	return status, nil
}

func (r *Router) nodeState(ctx context.Context, n wire.Node) wire.NodeState {
	state := wire.NodeState{Name: n.Name}
	if r.cfg.Local != nil && n.Name == r.cfg.Self.Node && n.Disk == r.cfg.Self.Disk {
		own := r.report()
		state.Joined, state.NotReady = own.Joined, own.NotReady
		return state
	}
	report, err := r.reportOf(ctx, n)
	if err != nil {
		state.Error, state.LostData = err.Error(), err == errBlank || err == errOtherDisk
		return state
	}
	state.Joined, state.NotReady = report.Joined, report.NotReady
	return state
}

// shardStatus asks all replicas of a shard. If its leader names others than this router knew, it
// asks those: the router may have heard of them from a replica that was out of date.
func (r *Router) shardStatus(ctx context.Context, shard uint32) wire.ShardStatus {
	status := r.statusOfKnownReplicas(ctx, shard)
	for _, replica := range status.Replicas {
		if leader := replica.Status; leader != nil && leader.Node == status.Leader && !hasMembers(status, leader.Members) {
			r.learnMembers(*leader)
			return r.statusOfKnownReplicas(ctx, shard)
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

// statusOfKnownReplicas asks them at once. The leader is the one with the highest term.
func (r *Router) statusOfKnownReplicas(ctx context.Context, shard uint32) wire.ShardStatus {
	routing := r.routing()
	members := routing.members[shard]
	status := wire.ShardStatus{Shard: shard, Replicas: make([]wire.ReplicaStatus, len(members))}
	for _, owner := range routing.table.Slots {
		if owner == shard {
			status.Slots++
		}
	}
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			status.Replicas[i].Member = member
			said, err := r.statusOf(ctx, r.targetFor(shard, member))
			switch {
			case err == nil:
				status.Replicas[i].Status = said
			case wire.AsError(err).Code == wire.CodeMisdirected:
				status.Replicas[i].Error = "the node has not opened its replica yet"
			default:
				status.Replicas[i].Error = err.Error()
			}
		})
	}
	asking.Wait()
	var term uint64
	for _, said := range status.Replicas {
		if said.Status != nil && said.Status.Role == "leader" && said.Status.Term >= term {
			status.Leader, term = said.Status.Node, said.Status.Term
		}
	}
	return status
}

// publicTable is the slot table without what is for nodes only.
func (r *Router) publicTable() wire.Table {
	table := r.routing().table
	table.Tokens = nil
	return table
}

// serveTable replies with the slot table that this node uses.
func (r *Router) serveTable(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the slot table"); err != nil {
		return err
	}
	if err := callerOf(req.Context()).mayAnything(); err != nil {
		return err
	}
	return httpio.WriteJSON(w, r.publicTable())
}

// shardOfPath reads the shard that a path names.
func (r *Router) shardOfPath(req *http.Request) (uint32, error) {
	text := mux.Vars(req)["shard"]
	shard, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, wire.Invalid("shard %q is not the number of one, such as 0", text)
	}
	if routing := r.routing(); !routing.has(uint32(shard)) {
		return 0, wire.Errorf(wire.CodeNoSuchShard, "there is no shard %d: the shards are %s", shard, joinNumbers(routing.shards()))
	}
	return uint32(shard), nil
}

// joinNumbers lists the shards' numbers, shortened if there are many.
func joinNumbers(shards []uint32) string {
	const most = 10
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(shards[:min(most, len(shards))]), " ", ", "), "[]")
	if n := len(shards); n > most {
		text += fmt.Sprintf(" and so on up to %d", shards[n-1])
	}
	return text
}

// serveTransfer transfers a shard's leadership to another member.
func (r *Router) serveTransfer(w http.ResponseWriter, req *http.Request) error {
	if req.URL.Query().Has("to") {
		return wire.Invalid(`the node that is to lead goes into the body, not into the query: {"to":"n2"}`)
	}
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a transfer of leadership"); err != nil {
		return err
	}
	shard, err := r.shardOfPath(req)
	if err != nil {
		return err
	}
	var body wire.TransferRequest
	if err := r.readJSON(w, req, &body); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	noteChange(req, body.To)
	var reply wire.TransferReply
	err = r.write(ctx, shard, func(ctx context.Context, to target) (err error) {
		if to.local != nil {
			reply, err = to.local.Transfer(ctx, body.To)
			return err
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathTransfer, body, &reply)
	})
	if err != nil {
		if failed := wire.AsError(err); failed.Code == wire.CodeUnknownOutcome {
			return wire.Errorf(wire.CodeUnknownOutcome, "leadership of shard %d may or may not be handed over (%s): GET %s shows who leads", shard, failed.Detail, pathCluster)
		}
		return err
	}
	r.leaders.learn(shard, reply.Leader)
	return httpio.WriteJSON(w, reply)
}

// serveSnapshot makes every replica of a shard take a snapshot. It succeeds if any did.
func (r *Router) serveSnapshot(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a snapshot"); err != nil {
		return err
	}
	shard, err := r.shardOfPath(req)
	if err != nil {
		return err
	}
	if err := r.readJSON(w, req, &struct{}{}); err != nil {
		return err
	}
	targets := r.targets(shard)
	if len(targets) == 0 {
		return wire.Errorf(wire.CodeNotReady, "the replicas of shard %d are not known yet: try again", shard)
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	indexes, errs := make([]uint64, len(targets)), make([]error, len(targets))
	var taking sync.WaitGroup
	for i, to := range targets {
		taking.Go(func() { indexes[i], errs[i] = r.snapshot(ctx, to) })
	}
	taking.Wait()
	reply := wire.SnapshotReply{Shard: shard, Replicas: map[string]uint64{}, Errors: map[string]string{}}
	for i, to := range targets {
		if errs[i] != nil {
			reply.Errors[to.node] = errs[i].Error()
		} else {
			reply.Replicas[to.node] = indexes[i]
		}
	}
	if len(reply.Replicas) == 0 {
		return noSnapshot(shard, errs)
	}
	return httpio.WriteJSON(w, reply)
}

// noSnapshot is the error when no replica reported a snapshot. It is not applied only if each of
// them refused or was not sent the request.
func noSnapshot(shard uint32, errs []error) error {
	for _, err := range errs {
		if wire.AsError(finalError(err)).Outcome() == wire.Unknown {
			return wire.Errorf(wire.CodeUnknownOutcome, "no replica of shard %d is known to have taken a snapshot, but some may yet (%v): GET %s shows their snapshot_index", shard, err, pathCluster)
		}
	}
	return wire.Errorf(wire.CodeUnreachable, "no replica of shard %d took a snapshot: %v", shard, errs[0])
}

func (r *Router) snapshot(ctx context.Context, to target) (uint64, error) {
	var taken replica.SnapshotIndex
	var err error
	if to.local != nil {
		taken, err = to.local.Snapshot(ctx)
	} else {
		err = r.hangs.attempt(ctx, to, func(ctx context.Context, to target) error {
			return r.ask(ctx, to, http.MethodPost, replica.PathSnapshot, nil, &taken)
		})
	}
	return taken.Index, err
}
