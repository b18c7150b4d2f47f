package shardrouter

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Node returns a node of the cluster as a member, with its present addresses.
func (r *Router) Node(name string) (wire.Member, bool) {
	if now, known := r.addresses[name]; known {
		return now, true
	}
	n, known := r.routing().node(name)
	n.Name = name
	now := r.locate(memberOf(n))
	return now, known || now.PeerAddress != ""
}

func memberOf(n wire.Node) wire.Member {
	return wire.Member{ID: n.Name, PeerAddress: n.PeerAddress, APIAddress: n.APIAddress}
}

// changeNode has shard 0 carry out a command for a node.
func (r *Router) changeNode(ctx context.Context, change replica.NodeChange) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	return r.write(ctx, 0, func(ctx context.Context, to target) error { return r.changeNodeAt(ctx, to, change) })
}

func (r *Router) changeNodeAt(ctx context.Context, to target, change replica.NodeChange) error {
	if to.local != nil {
		return to.local.ChangeNode(ctx, change)
	}
	return r.ask(ctx, to, http.MethodPost, replica.PathChangeNode, change, nil)
}

// nodeOfPath finds the node that a path names.
func (r *Router) nodeOfPath(req *http.Request) (wire.Node, error) {
	name := mux.Vars(req)["node"]
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	routing := r.routing()
	if n, known := routing.node(name); known {
		return n, nil
	}
	var names []string
	for _, n := range routing.table.Nodes {
		names = append(names, n.Name)
	}
	return wire.Node{}, wire.Errorf(wire.CodeNotFound, "there is no node %s: the nodes are %s", kv.Quote(name), strings.Join(names, ", "))
}

// serveDrain has the replicas and leaders of a node move to others, or lets it have some again. It
// refuses if they have nowhere to go.
func (r *Router) serveDrain(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a drain"); err != nil {
		return err
	}
	node, err := r.nodeOfPath(req)
	if err != nil {
		return err
	}
	var body wire.DrainRequest
	if err := r.readJSON(w, req, &body); err != nil {
		return err
	}
	if body.Cancel {
		noteChange(req, "cancel")
	}
	if node.Draining = !body.Cancel; node.Draining {
		err = r.letLeave(req.Context(), store.CommandDrainNode, node)
	} else {
		err = finalError(r.changeNode(req.Context(), replica.NodeChange{Kind: store.CommandDrainNode, Node: store.Node(node)}))
	}
	if err != nil {
		return err
	}
	r.awaitTable(req.Context(), func(t *routingTable) bool { return slices.Contains(t.table.Nodes, node) })
	return httpio.WriteJSON(w, node)
}

// newNodeTime is how long a node that has just been started may take to register.
const newNodeTime = 5 * time.Second

// letLeave drains or removes a node, unless replicas would have nowhere to go. Shard 0 refuses if a
// node that the plan counts on has begun to leave since. It tries for a moment: a person who
// replaces a node has often just started the new one.
func (r *Router) letLeave(ctx context.Context, kind store.CommandKind, node wire.Node) error {
	for end := time.Now().Add(newNodeTime); ; sleep(ctx, registerInterval) {
		_, staying, err := r.planDrain(ctx, node.Name)
		if err == nil {
			err = finalError(r.changeNode(ctx, replica.NodeChange{Kind: kind, Node: store.Node(node), Staying: staying}))
		}
		if err == nil || wire.AsError(err).Outcome() != wire.NotApplied || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// planDrain returns how the replicas of a node would move and which nodes stay, or why they cannot.
func (r *Router) planDrain(ctx context.Context, node string) (plan placement.Plan, staying []string, err error) {
	o, err := r.observeAllShards(ctx, node)
	if err != nil {
		return plan, nil, err
	}
	plan, err = placement.Drain(o.cluster, node)
	if err != nil {
		return plan, nil, wire.Errorf(wire.CodeConflict, "%v", err)
	}
	for _, n := range o.registered {
		if n.Name != node && !n.Draining {
			staying = append(staying, n.Name)
		}
	}
	return plan, staying, nil
}

// serveRemoveNode removes a node from the cluster for good. It must have no replicas.
func (r *Router) serveRemoveNode(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the removal of a node"); err != nil {
		return err
	}
	node, err := r.nodeOfPath(req)
	if err != nil {
		return err
	}
	o, err := r.observeAllShards(req.Context(), node.Name)
	if err != nil {
		return err
	}
	for shard, leader := range o.leaders {
		if id := memberOn(leader, node.Name); id != "" {
			return wire.Errorf(wire.CodeConflict, "node %s has a replica of shard %d: drain the node first, and wait until its replicas are elsewhere", node.Name, shard)
		}
	}
	if err := r.letLeave(req.Context(), store.CommandRemoveNode, node); err != nil {
		return err
	}
	r.awaitTable(req.Context(), func(t *routingTable) bool { return !slices.Contains(t.table.Nodes, node) })
	return httpio.WriteJSON(w, node)
}

// observeAllShards is observe, with an error unless every shard has a leader that answers. It waits
// for an election, as leaders change often while a node is drained.
func (r *Router) observeAllShards(ctx context.Context, node string) (observed, error) {
	for end := time.Now().Add(r.cfg.LeaderWait / 2); ; sleep(ctx, movingInterval) {
		o := r.observe(ctx)
		if !slices.ContainsFunc(r.routing().shards(), func(shard uint32) bool { return o.leaders[shard].Node == "" }) {
			return o, nil
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return o, wire.Errorf(wire.CodeNotReady, "not every shard has a leader at the moment, so nobody knows whether one needs node %s: try again", node)
		}
	}
}

// CommittedMembers asks the other replicas of a shard for its committed members, by a linearizable
// read. The local replica is not asked: it may have been removed.
func (r *Router) CommittedMembers(ctx context.Context, shard uint32) (members store.Configuration, err error) {
	err = wire.Errorf(wire.CodeUnreachable, "no other replica of shard %d is known", shard)
	for _, to := range r.readOrder(shard, false) {
		if to.local != nil {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
		err = r.ask(asking, to, http.MethodGet, replica.PathMembers, nil, &members)
		cancel()
		if err == nil {
			return members, nil
		}
		if wire.AsError(err).Code == wire.CodeMisdirected {
			r.noteRefusal(shard, to, err) // the list of replicas may be out of date
		}
	}
	return members, err
}
