package shardrouter

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

const (
	nameWarningInterval = time.Minute
	// how often a node of the same name may fail to answer before it counts as gone
	nameAttempts = 3
)

var errNameTaken = errors.New("another node of this name is running")

// KeepNodeRegistered registers the local node at shard 0, again whenever its addresses have
// changed, until ctx ends or the node was removed from the cluster. After an error the node must
// end: see CheckCopy.
func (r *Router) KeepNodeRegistered(ctx context.Context, self wire.Node) error {
	r.self.Store(&self)
	var taken, warned time.Time // when another node of this name answered last, and was logged
	for ; ctx.Err() == nil; sleep(ctx, registerInterval) {
		// Without the slot table the node cannot tell whether its name is taken.
		if !r.awaitTable(ctx, func(t *routingTable) bool { return t.table.Version > 0 }) || r.nodeIsRegistered(self) {
			continue
		}
		if err := r.checkCopy(ctx, self, nameAttempts); err != nil {
			return err
		}
		var err error
		switch {
		case r.nameIsTaken(ctx, self, nameAttempts):
			err = errNameTaken
		case !taken.IsZero() && time.Since(taken) < r.cfg.ReplaceAfter && len(r.locals()) == 0:
			// The other node may only be restarting. If this one took its place, its votes would be
			// missing.
		default:
			err = r.registerNode(ctx, self)
		}
		switch {
		case errors.Is(err, errNameTaken):
			if taken = time.Now(); time.Since(warned) > nameWarningInterval {
				r.logNameTaken(self)
				warned = taken
			}
		case err != nil && wire.AsError(err).Code == wire.CodeConflict: // for good; each attempt costs a log entry
			r.log.Error("this node does not belong to the cluster any more, and only passes requests on", "reason", err)
			return nil
		case err != nil:
			r.log.Debug("the node is not registered yet", "error", err)
		}
	}
	return nil
}

// registerNode checks the name again before each attempt. It may wait long for a leader, and the
// node whose return brings one may have this name.
func (r *Router) registerNode(ctx context.Context, self wire.Node) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	isTaken := false
	err := r.write(ctx, 0, func(ctx context.Context, to target) error {
		if isTaken = r.nameIsTaken(ctx, self, 1); isTaken || r.CheckCopy(ctx, self) != nil {
			return nil // the caller finds a copy in its next round
		}
		return r.changeNodeAt(ctx, to, replica.NodeChange{Kind: store.CommandRegisterNode, Node: store.Node(self)})
	})
	if isTaken {
		return errNameTaken
	}
	return err
}

// logNameTaken never advises a node with replicas to give them up: a shard may need their votes.
func (r *Router) logNameTaken(self wire.Node) {
	other, _ := r.routing().node(self.Name)
	advice := "another node of this name is running, so this one gets no data: give it another --name, and an empty data folder"
	if len(r.locals()) > 0 {
		advice = "another node of this name has taken the place of this one: if that is a mistake, stop the other; keep this data folder until 'kvorum cluster status' shows all replicas up"
	}
	r.log.Error(advice, "name", self.Name, "other", other.PeerAddress)
}

// CheckCopy returns an error if another process runs with a copy of this node's data folder: at the
// address where the cluster last knew the node. Both would vote with the same id.
func (r *Router) CheckCopy(ctx context.Context, self wire.Node) error {
	return r.checkCopy(ctx, self, 1)
}

func (r *Router) checkCopy(ctx context.Context, self wire.Node, attempts int) error {
	n, known := r.routing().node(self.Name)
	if !known || n.Disk != self.Disk || n.PeerAddress == self.PeerAddress {
		return nil
	}
	report := r.answerAtRegisteredAddress(ctx, n, attempts)
	if report == nil || report.Started.Equal(r.started) { // it has moved, or the old address leads here, too
		return nil
	}
	return fmt.Errorf("node %s runs already at %s, with the same data: this data folder is a copy, or that one is; keep the folder that was in use last, and delete the other", self.Name, n.PeerAddress)
}

// nameIsTaken reports whether another node of the same name, one with another disk, answers in one
// of some attempts.
func (r *Router) nameIsTaken(ctx context.Context, self wire.Node, attempts int) bool {
	n, known := r.routing().node(self.Name)
	if !known || n.Disk == self.Disk {
		return false
	}
	if n.PeerAddress == self.PeerAddress { // this one is there now
		return false
	}
	return r.answerAtRegisteredAddress(ctx, n, attempts) != nil
}

// answerAtRegisteredAddress is the report of a node at its address in the slot table; nil if there
// is none with its disk in some attempts.
func (r *Router) answerAtRegisteredAddress(ctx context.Context, n wire.Node, attempts int) *wire.NodeReport {
	for attempt := range attempts {
		if attempt > 0 {
			sleep(ctx, registerInterval)
		}
		asking, cancel := context.WithTimeout(ctx, reportTimeout)
		var report wire.NodeReport
		err := r.ask(asking, target{node: n.Name, address: n.PeerAddress, isNode: true}, http.MethodGet, pathReport, nil, &report)
		cancel()
		if err == nil && report.Disk == n.Disk {
			return &report
		}
	}
	return nil
}

func (r *Router) nodeIsRegistered(self wire.Node) bool {
	n, _ := r.routing().node(self.Name)
	n.Draining = self.Draining // the cluster decides about it
	return n == self
}
