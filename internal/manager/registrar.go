package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	registerInterval    = 500 * time.Millisecond // between two checks of what is registered
	nameWarningInterval = time.Minute
	// how often a node of the same name may fail to answer before it counts as gone
	nameAttempts = 3
)

var errNameTaken = errors.New("another node of this name is running")

// Registrar writes the addresses of this node, and the members of the shards that it leads, to the
// slot table.
type Registrar struct {
	dir          Directory
	shards       Shards
	started      time.Time // tells this process from another with the same disk id
	timeout      time.Duration
	replaceAfter time.Duration
	log          *slog.Logger
}

// NodeLoop registers the local node at shard 0, again whenever its addresses have
// changed, until ctx ends or the node was removed from the cluster. After an error the node must
// end: see CheckCopy.
func (r *Registrar) NodeLoop(ctx context.Context, self wire.Node) error {
	r.dir.SetSelf(self)
	var taken, warned time.Time // when another node of this name answered last, and was logged
	for ; ctx.Err() == nil; await.Sleep(ctx, registerInterval) {
		// Without the slot table the node cannot tell whether its name is taken.
		if !r.dir.Await(ctx, func(t *kv.Routing) bool { return t.Table.Version > 0 }) || r.nodeIsRegistered(self) {
			continue
		}
		if err := r.checkCopy(ctx, self, nameAttempts); err != nil {
			return err
		}
		var err error
		switch {
		case r.nameIsTaken(ctx, self, nameAttempts):
			err = errNameTaken
		case !taken.IsZero() && time.Since(taken) < r.replaceAfter && len(r.dir.Locals()) == 0:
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
func (r *Registrar) registerNode(ctx context.Context, self wire.Node) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	isTaken := false
	err := r.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error {
		if isTaken = r.nameIsTaken(ctx, self, 1); isTaken || r.CheckCopy(ctx, self) != nil {
			return nil // the caller finds a copy in its next pass
		}
		return to.Admin.ChangeNode(ctx, kv.NodeChange{Kind: store.CommandRegisterNode, Node: store.Node(self)})
	})
	if isTaken {
		return errNameTaken
	}
	return err
}

// logNameTaken never advises a node with replicas to give them up: a shard may need their votes.
func (r *Registrar) logNameTaken(self wire.Node) {
	other, _ := r.dir.Routing().Node(self.Name)
	advice := "another node of this name is running, so this one gets no data: give it another --name, and an empty data directory"
	if len(r.dir.Locals()) > 0 {
		advice = "another node of this name has taken the place of this one: if that is a mistake, stop the other; keep this data directory until 'kvorum cluster status' shows all replicas up"
	}
	r.log.Error(advice, "name", self.Name, "other", other.PeerAddress)
}

// CheckCopy returns an error if another process runs with a copy of this node's data directory: at
// the address where the cluster last knew the node. Both would vote with the same id.
func (r *Registrar) CheckCopy(ctx context.Context, self wire.Node) error {
	return r.checkCopy(ctx, self, 1)
}

func (r *Registrar) checkCopy(ctx context.Context, self wire.Node, attempts int) error {
	n, known := r.dir.Routing().Node(self.Name)
	if !known || n.Disk != self.Disk || n.PeerAddress == self.PeerAddress {
		return nil
	}
	report := r.reportAtRegisteredAddress(ctx, n, attempts)
	if report == nil || report.Started.Equal(r.started) { // it has moved, or the old address leads here, too
		return nil
	}
	return fmt.Errorf("node %s runs already at %s, with the same data: this data directory is a copy, or that one is; keep the directory that was in use last, and delete the other", self.Name, n.PeerAddress)
}

// nameIsTaken reports whether another node of the same name, one with another disk, answers in one
// of some attempts.
func (r *Registrar) nameIsTaken(ctx context.Context, self wire.Node, attempts int) bool {
	n, known := r.dir.Routing().Node(self.Name)
	if !known || n.Disk == self.Disk {
		return false
	}
	if n.PeerAddress == self.PeerAddress { // this one is there now
		return false
	}
	return r.reportAtRegisteredAddress(ctx, n, attempts) != nil
}

// reportAtRegisteredAddress is the report of a node at its address in the slot table; nil if there
// is none with its disk in some attempts.
func (r *Registrar) reportAtRegisteredAddress(ctx context.Context, n wire.Node, attempts int) *wire.NodeReport {
	for attempt := range attempts {
		if attempt > 0 {
			await.Sleep(ctx, registerInterval)
		}
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		report, err := r.dir.NodeAt(n.Name, n.PeerAddress).Report(ctx)
		cancel()
		if err == nil && report.Disk == n.Disk {
			return &report
		}
	}
	return nil
}

func (r *Registrar) nodeIsRegistered(self wire.Node) bool {
	n, _ := r.dir.Routing().Node(self.Name)
	n.Draining = self.Draining // the cluster decides about it
	return n == self
}

// shardLoop registers the addresses of a shard's replicas at shard 0 whenever they have
// changed and a local replica leads that shard.
func (r *Registrar) shardLoop(ctx context.Context) {
	for ctx.Err() == nil {
		for _, local := range r.dir.Locals() {
			if !local.Local.Leading() || r.shardIsRegistered(local) {
				continue
			}
			if err := r.registerShard(ctx, local); err != nil {
				r.log.Debug("shard is not registered yet", "shard", local.Shard, "error", err)
			}
		}
		await.Sleep(ctx, registerInterval)
	}
}

// shardIsRegistered reports whether the table has the members that the replica was configured with.
// Without a table it reports false: registering again does no harm.
func (r *Registrar) shardIsRegistered(local kv.Target) bool {
	byID := func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) }
	if r.dir.Routing().Table.Version == 0 {
		return false
	}
	if slices.ContainsFunc(local.Local.Members(), func(m wire.Member) bool { return m.PeerAddress == "" }) {
		return true // the address of a new node is not known here yet
	}
	there := slices.SortedFunc(slices.Values(r.dir.Routing().Table.Shards[local.Shard]), byID)
	return slices.Equal(there, slices.SortedFunc(slices.Values(local.Local.Members()), byID))
}

func (r *Registrar) registerShard(ctx context.Context, local kv.Target) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	registration := kv.Registration{Shard: local.Shard, Members: local.Local.Members()}
	return r.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error {
		return to.Admin.Register(ctx, registration)
	})
}
