package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
)

// Disk is the fault-injecting disk that holds a node's data.
type Disk interface {
	Set(faultfs.Faults) error
	Counters() (faultfs.Counters, error)
	// PowerCut calls kill at the moment of the power cut. It discards unsynced data, except for
	// what the plan keeps, and mounts the disk again.
	PowerCut(plan faultfs.Plan, seed uint64, kill func() error) (faultfs.Loss, error)
}

// slowFsync is the additional duration of each fsync, about ten times the normal one.
const slowFsync = 100 * time.Millisecond

func disks() []Nemesis {
	const lasts = 2 * time.Second
	failing := faultfs.Faults{FailWrites: true, FailFsyncs: true, ForgetOnEIO: true}
	return []Nemesis{
		atLeaderAndFollower(disk("disk-power-cut", "a random node loses power: unsynced data is lost or partly written",
			4*time.Second, powerCut(oneOrLeader))),
		disk("disk-power-cut-all", "all nodes with a replica of a shard lose power at once", 6*time.Second,
			powerCut(allOfShard)),
		atLeaderAndFollower(disk("disk-slow-fsync",
			fmt.Sprintf("each fsync of a random node takes %s longer", slowFsync), lasts,
			diskFault(oneOrLeader, faultfs.Faults{SlowFsync: slowFsync}))),
		atLeaderAndFollower(disk("disk-stalled-fsync", "fsyncs of a shard's leader do not come back", lasts,
			diskFault(leaderByDefault, faultfs.Faults{StallFsync: true}))),
		atLeaderAndFollower(disk("disk-eio",
			"writes and fsyncs of a random node fail with EIO, and the unsynced data is marked as written", lasts,
			diskFault(oneOrLeader, failing))),
		atLeaderAndFollower(disk("disk-eio-read",
			"reads of a random node fail with EIO during an election: pages of a mapped file end its process", lasts,
			diskFault(oneOrLeader, faultfs.Faults{FailReads: true}))),
		atLeaderAndFollower(disk("disk-full",
			"the disk of a random node is full (with copy-on-write: even existing data can't be overwritten)", lasts,
			diskFault(oneOrLeader, faultfs.Faults{Full: true, CopyOnWrite: true}))),
	}
}

func disk(
	name, does string, lasts time.Duration, inject func(context.Context, *Target, Injection) (*Fault, error),
) Nemesis {
	return Nemesis{
		Name:   name,
		Family: "disk",
		Does:   does,
		Needs:  []Requirement{FUSE},
		Scope:  AtNodes,
		Lasts:  lasts,
		Inject: inject,
	}
}

// atLeaderAndFollower includes the nemesis in the table of outages, once with a leader and once
// with a follower as the victim.
func atLeaderAndFollower(n Nemesis) Nemesis {
	n.Single = []Role{Leader, Follower}
	return n
}

// lyingDisks returns faults that Raft does not promise to survive. They are only used if the user
// names them.
func lyingDisks() []Nemesis {
	return []Nemesis{{
		Name:   "disk-lying-power-cut",
		Family: "disk-lying",
		Does:   "fsyncs of all nodes with a replica of a shard report success but do nothing; then the power is cut",
		Needs:  []Requirement{FUSE},
		Beyond: "fsync lied: acknowledged writes may be lost",
		Scope:  AtNodes,
		Lasts:  6 * time.Second,
		Inject: lyingPowerCut,
	}}
}

func leaderByDefault(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	n, err := chooseVictim(ctx, t, b, true)
	return []Node{n}, err
}

func oneOrLeader(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	n, err := chooseVictim(ctx, t, b, false)
	return []Node{n}, err
}

// allOfShard returns all nodes with a replica of the shard, beginning with the leader.
func allOfShard(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	leader, others, err := t.leaderAndOthers(ctx, b)
	return append([]Node{leader}, others...), err
}

// diskFault returns an Inject function that activates the disk faults f until they are healed. The
// proof is the number of affected calls. Only FailReads is allowed to make the node exit, because a
// failed read of a memory-mapped file is fatal. In that case the node is restarted.
func diskFault(choose victimChooser, f faultfs.Faults) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, err
		}
		disk := t.Disks[victims[0].ID()]
		before, err := disk.Counters()
		if err != nil {
			return nil, err
		}
		if err = disk.Set(f); err == nil && f.FailReads {
			// A running node seldom reads its disk, but it has to read in order to store a new
			// term, so force an election. Ignore the error, because the node may exit before it
			// replies.
			_ = t.TransferLeader(ctx, b.Shard)
		}
		return &Fault{Victims: ids(victims), Heal: func(ctx context.Context) (string, error) {
			after, counting := disk.Counters()
			err := errors.Join(counting, disk.Set(faultfs.Faults{}))
			effect := after.Minus(before)
			if err == nil && effect.Effect() == 0 {
				err = fmt.Errorf("%w: no call met the fault", ErrNoProof)
			}
			proof, healing := countersText(effect), waitReady(ctx, victims)
			if healing != nil && f.FailReads {
				var ended string
				ended, healing = restartAfterReadError(ctx, victims[0], healing)
				proof += ended
			}
			return proof, errors.Join(err, healing)
		}}, err
	}
}

// restartAfterReadError starts a node again if it is not ready because a page could not be read.
func restartAfterReadError(ctx context.Context, n Node, notReady error) (string, error) {
	ended, err := n.EndedByReadError()
	if err != nil || !ended {
		return "", errors.Join(notReady, err)
	}
	return "; " + n.ID() + " ended by a read error", restartAll(ctx, []Node{n})
}

// countersText returns the number of calls that a fault affected, as text.
func countersText(c faultfs.Counters) string {
	var all []string
	for _, t := range []struct {
		n    int64
		what string
	}{
		{c.Delayed, "fsyncs were late"},
		{c.Stalled, "fsyncs stalled"},
		{c.Lied, "fsyncs lied"},
		{c.ReadErrors, "reads failed"},
		{c.WriteErrors, "writes failed"},
		{c.FsyncErrors, "fsyncs failed"},
		{c.NoSpace, "times no space"},
	} {
		if t.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", t.n, t.what))
		}
	}
	return strings.Join(all, ", ")
}

// cutsAtMost limits how often powerCut repeats a power cut that destroyed nothing. A cut destroys
// nothing if all data happened to be synced.
const cutsAtMost = 5

// powerCut cuts the power of all victims at the same moment. It repeats this until data was lost.
func powerCut(choose victimChooser) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		for attempt := 1; ; attempt++ {
			victims, err := choose(ctx, t, b)
			if err != nil {
				return nil, err
			}
			loss, err := cutPower(ctx, t, b, victims, faultfs.Mixed())
			s := &Fault{
				Victims: ids(victims),
				Heal:    func(ctx context.Context) (string, error) { return "", restartAll(ctx, victims) },
			}
			if err != nil {
				return s, err
			}
			if loss.Effect() > 0 {
				s.Proof = fmt.Sprintf("cut %d took %d writes (%d bytes) and %d names, and tore %d",
					attempt, loss.Writes, loss.Bytes, loss.Names, loss.Torn)
				return s, nil
			}
			if attempt == cutsAtMost {
				return s, fmt.Errorf("%w: %d cuts took nothing", ErrNoProof, attempt)
			}
			if err := restartAll(ctx, victims); err != nil {
				return s, err
			}
		}
	}
}

// cutPower cuts the power of the first victim when the plan says so, and that of the others at the
// same moment.
func cutPower(
	ctx context.Context, t *Target, b Injection, victims []Node, plan faultfs.Plan,
) (all faultfs.Loss, err error) {
	atOnce := plan
	atOnce.MidFsync = 0
	losses := make([]faultfs.Loss, len(victims))
	killOne := func(i int) func() error {
		return func() error {
			_, err := victims[i].Kill(ctx)
			return err
		}
	}
	losses[0], err = t.Disks[victims[0].ID()].PowerCut(plan, b.Draw.Uint64(), func() error {
		seed := b.Draw.Uint64()
		errs := await.Each(victims, func(i int, victim Node) (err error) {
			if i == 0 {
				return killOne(0)()
			}
			losses[i], err = t.Disks[victim.ID()].PowerCut(atOnce, seed+uint64(i), killOne(i))
			return err
		})
		return errors.Join(errs...)
	})
	for _, l := range losses {
		all.Writes = all.Writes + l.Writes
		all.Bytes = all.Bytes + l.Bytes
		all.Names = all.Names + l.Names
		all.Torn = all.Torn + l.Torn
	}
	return all, err
}

// lyingPowerCut makes all disks of a shard lie about fsync, and cuts the power when the fault is
// healed.
func lyingPowerCut(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	victims, err := allOfShard(ctx, t, b)
	if err != nil {
		return nil, err
	}
	set := func(f faultfs.Faults) error {
		var errs []error
		for _, n := range victims {
			errs = append(errs, t.Disks[n.ID()].Set(f))
		}
		return errors.Join(errs...)
	}
	return &Fault{Victims: ids(victims), Heal: func(ctx context.Context) (string, error) {
		loss, err := cutPower(ctx, t, b, victims, faultfs.DropAll())
		if err == nil && loss.Effect() == 0 {
			err = fmt.Errorf("%w: the cut took nothing", ErrNoProof)
		}
		proof := fmt.Sprintf("the cut took %d writes (%d bytes) that fsync had said were safe", loss.Writes, loss.Bytes)
		return proof, errors.Join(err, set(faultfs.Faults{}), restartAll(ctx, victims))
	}}, set(faultfs.Faults{LyingFsync: true})
}
