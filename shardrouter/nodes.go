package shardrouter

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/placement"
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
	return wire.Member{ID: n.Name, PeerAddress: n.PeerAddress, APIAddress: n.APIAddress}, known
}

// KeepNodeRegistered registers the local node at shard 0, again whenever its addresses have
// changed, until ctx ends or the node was removed from the cluster.
func (r *Router) KeepNodeRegistered(ctx context.Context, self wire.Node) {
	var warned time.Time
	for ctx.Err() == nil {
		switch {
		case r.nodeIsRegistered(self):
		case r.nameIsTaken(ctx, self):
			if time.Since(warned) > nameWarningInterval {
				r.log.Error("another node of this name is running, so this one gets no data: give it another --name, and an empty data folder", "name", self.Name)
				warned = time.Now()
			}
		default:
			err := r.changeNode(ctx, store.CommandRegisterNode, self)
			if err != nil && wire.AsError(err).Code == wire.CodeConflict { // for good; each attempt costs a log entry
				r.log.Error("this node does not belong to the cluster any more, and only passes requests on", "reason", err)
				return
			}
			if err != nil {
				r.log.Debug("the node is not registered yet", "error", err)
			}
		}
		sleep(ctx, registerInterval)
	}
}

// CheckCopy returns an error if another process runs with a copy of this node's data folder: at the
// address where the cluster last knew the node. Both would vote with the same id.
func (r *Router) CheckCopy(ctx context.Context, self wire.Node) error {
	n, known := r.routing().node(self.Name)
	if !known || n.Disk != self.Disk || n.PeerAddress == self.PeerAddress {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	report, err := r.reportOf(ctx, n)
	if err != nil || report.Started.Equal(r.started) { // it has moved, or the old address leads here, too
		return nil
	}
	return fmt.Errorf("node %s runs already at %s, with the same data: this data folder is a copy; stop one of the two, and delete its folder", self.Name, n.PeerAddress)
}

const (
	nameWarningInterval = time.Minute
	// how often a node of the same name may fail to answer before it counts as gone
	nameAttempts = 3
)

// nameIsTaken reports whether another node of the same name answers: one with another disk. When it
// is silent, this node takes its place.
func (r *Router) nameIsTaken(ctx context.Context, self wire.Node) bool {
	n, known := r.routing().node(self.Name)
	if !known || n.Disk == self.Disk {
		return false
	}
	if n.PeerAddress == self.PeerAddress { // this one is there now
		return false
	}
	for range nameAttempts {
		asking, cancel := context.WithTimeout(ctx, reportTimeout)
		_, err := r.reportOf(asking, n)
		cancel()
		if err == nil {
			return true
		}
		sleep(ctx, registerInterval)
	}
	return false
}

func (r *Router) nodeIsRegistered(self wire.Node) bool {
	n, _ := r.routing().node(self.Name)
	n.Draining = self.Draining // the cluster decides about it
	return n == self
}

// changeNode has shard 0 carry out a command for a node.
func (r *Router) changeNode(ctx context.Context, kind store.CommandKind, node wire.Node) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	change := replica.NodeChange{Kind: kind, Node: store.Node(node)}
	return r.write(ctx, 0, func(ctx context.Context, to target) error {
		if to.local != nil {
			return to.local.ChangeNode(ctx, change)
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathChangeNode, change, nil)
	})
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
	return wire.Node{}, wire.Errorf(wire.CodeNotFound, "there is no node %s: the nodes are %s", httpapi.Quote(name), strings.Join(names, ", "))
}

// serveDrain has the replicas and leaders of a node move to others, or lets it have some again. It
// refuses if they have nowhere to go.
func (r *Router) serveDrain(w http.ResponseWriter, req *http.Request) error {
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
		if err := r.mayDrain(req.Context(), node.Name); err != nil {
			return err
		}
	}
	if err := finalError(r.changeNode(req.Context(), store.CommandDrainNode, node)); err != nil {
		return err
	}
	r.awaitTable(req.Context(), func(t *routingTable) bool { return slices.Contains(t.table.Nodes, node) })
	return httpapi.WriteJSON(w, node)
}

// newNodeTime is how long a node that has just been started may take to register.
const newNodeTime = 5 * time.Second

// mayDrain returns an error if the replicas of a node have nowhere to go. It waits for a moment: a
// person who replaces a node has often just started the new one.
func (r *Router) mayDrain(ctx context.Context, node string) error {
	for end := time.Now().Add(newNodeTime); ; sleep(ctx, registerInterval) {
		_, err := r.planDrain(ctx, node)
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// planDrain returns how the replicas of a node would move, or why they cannot.
func (r *Router) planDrain(ctx context.Context, node string) (placement.Plan, error) {
	o, err := r.observeAllShards(ctx, node)
	if err != nil {
		return placement.Plan{}, err
	}
	plan, err := placement.Drain(o.cluster, node)
	if err != nil {
		return plan, wire.Errorf(wire.CodeConflict, "%v", err)
	}
	return plan, nil
}

// serveRemoveNode removes a node from the cluster for good. It must have no replicas.
func (r *Router) serveRemoveNode(w http.ResponseWriter, req *http.Request) error {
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
	if err := finalError(r.changeNode(req.Context(), store.CommandRemoveNode, node)); err != nil {
		return err
	}
	r.awaitTable(req.Context(), func(t *routingTable) bool { return !slices.Contains(t.table.Nodes, node) })
	return httpapi.WriteJSON(w, node)
}

// observeAllShards is observe, with an error unless every shard has a leader that answers. It waits
// for an election, as leaders change often while a node is drained.
func (r *Router) observeAllShards(ctx context.Context, node string) (observed, error) {
	for end := time.Now().Add(r.cfg.LeaderWait / 2); ; sleep(ctx, movingInterval) {
		o := r.observe(ctx)
		if len(o.leaders) >= len(r.routing().shards()) {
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
	}
	return members, err
}
