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
	// nameAttempts is how many times another node with this node's name must fail to answer before
	// it counts as gone.
	nameAttempts = 3
)

var errNameTaken = errors.New("another node of this name is running")

// Registrar writes the addresses of this node, and the members of the shards that it leads, to the
// slot table.
type Registrar struct {
	dir          Directory
	shards       Shards
	started      time.Time // distinguishes this process from another process with the same disk id
	timeout      time.Duration
	replaceAfter time.Duration
	log          *slog.Logger
}

// NodeLoop registers the local node in the slot table, and registers it again whenever the entry
// there differs from self. It returns nil when ctx ends or the node has been removed from the
// cluster. If it returns an error, the node must shut down; see CheckCopy.
func (r *Registrar) NodeLoop(ctx context.Context, self wire.Node) error {
	r.dir.SetSelf(self)
	var taken, warned time.Time // when another node with this name last answered, and when that was last logged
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
			// Keep waiting, because the other node may only be restarting. If this node took over
			// the name, the shards would lose the other node's votes.
		default:
			err = r.registerNode(ctx, self)
		}
		switch {
		case errors.Is(err, errNameTaken):
			if taken = time.Now(); time.Since(warned) > nameWarningInterval {
				r.logNameTaken(self)
				warned = taken
			}
		case err != nil && wire.AsError(err).Code == wire.CodeConflict:
			// the refusal is permanent, and every retry would cost a log entry
			r.log.Error("this node does not belong to the cluster any more, and only passes requests on", "reason", err)
			return nil
		case err != nil:
			r.log.Debug("the node is not registered yet", "error", err)
		}
	}
	return nil
}

// registerNode writes this node's entry to the slot table. It checks again before each attempt that
// the name is free, because it may wait a long time for shard 0 to get a leader, and the node whose
// return makes the election possible may be the one that owns the name.
func (r *Registrar) registerNode(ctx context.Context, self wire.Node) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	isTaken := false
	err := r.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error {
		if isTaken = r.nameIsTaken(ctx, self, 1); isTaken || r.CheckCopy(ctx, self) != nil {
			return nil // NodeLoop detects a copied data directory in its next iteration
		}
		return to.Admin.ChangeNode(ctx, kv.NodeChange{Kind: store.CommandRegisterNode, Node: store.Node(self)})
	})
	if isTaken {
		return errNameTaken
	}
	return err
}

// logNameTaken logs that another node uses this node's name. If this node has replicas, the message
// does not advise discarding its data, because a shard may need their votes.
func (r *Registrar) logNameTaken(self wire.Node) {
	other, _ := r.dir.Routing().Node(self.Name)
	advice := "another node of this name is running, so this one gets no data: give it another --name, " +
		"and an empty data directory"
	if len(r.dir.Locals()) > 0 {
		advice = "another node of this name has taken the place of this one: if that is a mistake, " +
			"stop the other node; keep this data directory until 'kvorum cluster status' shows all replicas up"
	}
	r.log.Error(advice, "name", self.Name, "other", other.PeerAddress)
}

// CheckCopy returns an error if another process with a copy of this node's data directory answers
// at the address that the slot table has for this node. The two processes would vote under the same
// Raft ids.
func (r *Registrar) CheckCopy(ctx context.Context, self wire.Node) error {
	return r.checkCopy(ctx, self, 1)
}

func (r *Registrar) checkCopy(ctx context.Context, self wire.Node, attempts int) error {
	n, known := r.dir.Routing().Node(self.Name)
	if !known || n.Disk != self.Disk || n.PeerAddress == self.PeerAddress {
		return nil
	}
	report := r.reportAtRegisteredAddress(ctx, n, attempts)
	// this node has moved, or the old address also leads to this process
	if report == nil || report.Started.Equal(r.started) {
		return nil
	}
	return fmt.Errorf("node %s runs already at %s, with the same data: this data directory is a copy of that "+
		"process's directory, or the other way round; keep the directory that was in use last, and delete the other",
		self.Name, n.PeerAddress)
}

// nameIsTaken reports whether a different node, with the same name but another disk id, answers
// within the given number of attempts.
func (r *Registrar) nameIsTaken(ctx context.Context, self wire.Node, attempts int) bool {
	n, known := r.dir.Routing().Node(self.Name)
	if !known || n.Disk == self.Disk {
		return false
	}
	if n.PeerAddress == self.PeerAddress { // this node now occupies that address, so the other node cannot be there
		return false
	}
	return r.reportAtRegisteredAddress(ctx, n, attempts) != nil
}

// reportAtRegisteredAddress requests a report from the address that the slot table has for n. It
// returns nil if no node with n's disk id answers within the given number of attempts.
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
	n.Draining = self.Draining // ignore Draining, which is set by the cluster and not by the node
	return n == self
}

// shardLoop keeps the members and addresses in the slot table up to date for every shard that a
// local replica leads.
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

// shardIsRegistered reports whether the slot table lists the shard's members as the local replica
// knows them. If no table is available yet, it reports false, because registering again does no
// harm.
func (r *Registrar) shardIsRegistered(local kv.Target) bool {
	byID := func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) }
	if r.dir.Routing().Table.Version == 0 {
		return false
	}
	if slices.ContainsFunc(local.Local.Members(), func(m wire.Member) bool { return m.PeerAddress == "" }) {
		return true // postpone registering until this node has learned the new member's address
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
