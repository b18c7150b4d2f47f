package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

func mixtures() []Nemesis {
	return []Nemesis{
		{
			Name:   "mix-pause-kill",
			Family: "mixture",
			Does: "SIGSTOP of a leader; when another leads, kill -9 of that one and SIGCONT of the first: " +
				"only the third node knows that the old leader was replaced",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  6 * time.Second,
			Inject: pauseThenKill,
		},
		{
			Name:   "mix-kill-pause",
			Family: "mixture",
			Does:   "kill -9 of a leader and SIGSTOP of another node at once: no quorum",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  4 * time.Second,
			Inject: killAndPause,
		},
		{
			Name:   "mix-hold-kill",
			Family: "mixture",
			Does: "a leader is stopped while requests collect there; it continues while its followers are stopped, " +
				"and gets kill -9 after " + unreadFor.String() +
				"; then the followers continue and execute writes whose clients got no reply",
			Needs:  []Requirement{Linux, Process},
			Scope:  AtNodes,
			Lasts:  4 * time.Second,
			Inject: killWithUnreadMessages,
		},
		{
			Name:   "mix-reload-kill",
			Family: "mixture",
			Does:   "HAProxy reloads while a shard's leader is killed with -9",
			Needs:  []Requirement{HAProxy},
			Scope:  Whole,
			Lasts:  4 * time.Second,
			Inject: reloadAndKill,
		},
		{
			Name:   "mix-stall-cut",
			Family: "mixture",
			Does: "fsyncs of a leader block, and it is cut off from the others: it loses the leadership while it " +
				"has entries that are not synced",
			Needs:  []Requirement{FUSE, OwnNetwork},
			Scope:  AtNodes,
			Lasts:  4 * time.Second,
			Inject: stallAndCut,
		},
		{
			Name:   "mix-lease-cut",
			Family: "mixture",
			Does: "a node is restarted with a long leader lease, made the leader, and cut off: " +
				"it does not notice that another one leads",
			Needs:  []Requirement{Process, OwnNetwork},
			Scope:  AtNodes,
			Lasts:  8 * time.Second,
			Inject: cutWithLongLease,
		},
	}
}

func pauseThenKill(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	old, err := t.Leader(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	stopped, err := old.Pause(ctx)
	if err != nil {
		return nil, errors.Join(err, old.Resume(ctx))
	}
	next, err := t.Leader(ctx, b.Shard) // only asks running nodes
	if err != nil {
		return &Fault{Victims: []string{old.ID()}, Proof: stopped, Heal: func(ctx context.Context) (string, error) {
			_, going := resumeAll(ctx, []Node{old})
			return "", errors.Join(going, old.Ready(ctx))
		}}, err
	}
	gone, killing := next.Kill(ctx)
	still, err := resumeAll(ctx, []Node{old})
	s := &Fault{Victims: []string{old.ID(), next.ID()}, Proof: stopped + "; " + gone + "; " + still}
	s.Heal = func(ctx context.Context) (string, error) {
		return "", errors.Join(restartAll(ctx, []Node{next}), old.Ready(ctx))
	}
	return s, errors.Join(killing, err)
}

func killAndPause(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	first, others, err := t.leaderAndOthers(ctx, b)
	if err != nil {
		return nil, err
	}
	other := others[0]
	proof, err := onAllNodes([]Node{first, other}, func(n Node) (string, error) {
		if n == first {
			return n.Kill(ctx)
		}
		return n.Pause(ctx)
	})
	return &Fault{
		Victims: []string{first.ID(), other.ID()},
		Proof:   proof,
		Heal: func(ctx context.Context) (string, error) {
			still, err := resumeAll(ctx, []Node{other})
			return still, errors.Join(err, restartAll(ctx, []Node{first}), other.Ready(ctx))
		},
	}, err
}

// collectFor is how long mix-hold-kill lets requests collect at a paused leader. unreadFor is how
// long the leader's messages then wait unread at its followers. Both are long enough for many
// writes. Together they must be shorter than --leader-lease-timeout. Otherwise the leader steps
// down and refuses the writes, and no connection breaks.
const (
	collectFor = 80 * time.Millisecond
	unreadFor  = 150 * time.Millisecond
)

// killWithUnreadMessages creates many writes that are executed although their clients only see a
// broken connection. This finds clients and proxies that repeat such a write without an idempotency
// key, or that report it as failed. A plain kill creates at most one or two such writes.
func killWithUnreadMessages(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	first, followers, err := t.leaderAndOthers(ctx, b)
	if err != nil {
		return nil, err
	}
	proof, err := collectRequests(ctx, first, followers)
	if err != nil && !errors.Is(err, ErrNoProof) {
		_, more := resumeAll(ctx, append(followers, first))
		return nil, errors.Join(err, more)
	}
	gone, killing := first.Kill(ctx)
	still, goingOn := resumeAll(ctx, followers)
	return &Fault{
		Victims: append([]string{first.ID()}, ids(followers)...),
		Proof:   proof + "; " + gone + "; " + still,
		Heal: func(ctx context.Context) (string, error) {
			return "", errors.Join(restartAll(ctx, []Node{first}), waitReady(ctx, followers))
		},
	}, errors.Join(err, killing, goingOn)
}

// collectRequests pauses the followers, with unread messages from the leader that contain the
// collected requests.
func collectRequests(ctx context.Context, leader Node, followers []Node) (string, error) {
	if _, err := leader.Pause(ctx); err != nil {
		return "", err
	}
	wait(collectFor, ctx.Done())
	proof, err := onAllNodes(followers, func(n Node) (string, error) { return n.Pause(ctx) })
	var unproved error // set if the leader did not stay paused
	if still := leader.Paused(); still != nil {
		unproved = fmt.Errorf("%w: %w", ErrNoProof, still)
	}
	if err = errors.Join(err, leader.Resume(ctx)); err != nil {
		return "", err
	}
	wait(unreadFor, ctx.Done())
	return proof, unproved
}

func reloadAndKill(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	victim, err := t.Leader(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	gone, err := victim.Kill(ctx)
	if err != nil {
		return nil, err
	}
	reloaded, err := t.Proxy.Reload(ctx)
	return &Fault{
		Victims: []string{victim.ID(), t.Proxy.ID()},
		Proof:   gone + "; " + reloaded,
		Heal: func(ctx context.Context) (string, error) {
			return "", errors.Join(restartAll(ctx, []Node{victim}), t.Proxy.Ready(ctx))
		},
	}, err
}

// stallAndCut blocks the leader's fsyncs and cuts it off from the others. So it loses the
// leadership while it has entries that are not synced.
func stallAndCut(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	old, err := t.Leader(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	disk := t.Disks[old.ID()]
	before, err := disk.Counters()
	if err != nil {
		return nil, err
	}
	alone := func(context.Context, *Target, Injection) ([]Node, error) { return []Node{old}, nil }
	stall, err := diskFault(alone, faultfs.Faults{StallFsync: true})(ctx, t, b)
	if err != nil {
		return stall, err
	}
	if err := waitStalled(ctx, disk, before); err != nil {
		_, healing := stall.Heal(ctx)
		return nil, errors.Join(err, healing)
	}
	links := netns.One(ids(t.Nodes), old.ID())
	cut, err := cutLinks(ctx, t, links)
	if err != nil {
		_, healing := stall.Heal(ctx)
		return nil, errors.Join(err, healing)
	}
	return &Fault{Victims: stall.Victims, Heal: func(ctx context.Context) (string, error) {
		separate, cutting := cut(ctx)
		stalled, stalling := stall.Heal(ctx)
		return separate + "; " + stalled, errors.Join(cutting, stalling, waitReady(ctx, t.Nodes))
	}}, nil
}

// waitStalled waits until another fsync has been blocked.
func waitStalled(ctx context.Context, d Disk, before faultfs.Counters) error {
	for {
		now, err := d.Counters()
		if err != nil || now.Minus(before).Effect() > 0 {
			return err
		}
		if wait(stalledEvery, ctx.Done()) {
			return fmt.Errorf("%w: no fsync began: %w", ErrNoProof, ctx.Err())
		}
	}
}

const stalledEvery = 10 * time.Millisecond
