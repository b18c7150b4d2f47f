// Package nemesis injects faults into real clusters. A Nemesis is one kind of fault, and knows how
// to inject and heal it. A Nemesis also returns a proof that the fault took effect, because a run
// whose faults had no effect shows nothing. A Schedule, generated from a seed, says which fault is
// injected when. A Target represents the cluster as handles for its processes or containers.
// Nemeses that need something that the target lacks are refused before the run starts.
package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// Nemesis is one kind of fault.
type Nemesis struct {
	Name   string
	Family string
	Does   string // description for people
	Needs  []Requirement
	// Nodes is the minimum number of nodes.
	Nodes int
	// Beyond is set if Raft does not promise to survive the fault, and gives the reason. Such a
	// nemesis is never part of "all", because a violation that it causes would not be a bug in
	// kvorum.
	Beyond string
	// Scope is the part of the cluster in which no other fault may be active at the same time.
	Scope Scope
	// NoShard is set if the fault does not belong to a shard.
	NoShard bool
	// Single is set only for nemeses that break one part of the cluster and leave a quorum. It
	// lists the roles of the victim for which the table of outages measures the nemesis. The role
	// is Either if the victim is not chosen by its role.
	Single []Role
	// Lasts estimates how long it takes to inject the fault and to recover from it, not counting
	// the time for which the fault is held. The schedule reserves this time.
	Lasts time.Duration
	// Inject injects the fault. When it returns, the fault is either over or lasts until Fault.Heal
	// is called. If Inject returns no Fault, there is nothing to heal. If it returns both a Fault
	// and an error, the error says which step failed. The error is an ErrBroken if the cluster did
	// not behave as it must.
	Inject func(ctx context.Context, t *Target, b Injection) (*Fault, error)
}

// Injection has the parameters of one fault from the schedule.
type Injection struct {
	Shard int           // the shard whose replicas are the victims, if the fault targets a shard
	Aim   Role          // the role that the victim should have, if the nemesis supports a choice
	For   time.Duration // how long the fault will be held
	Draw  *rand.Rand    // for random choices, such as that of the victims
}

// Fault is an injected fault.
type Fault struct {
	Victims []string
	Proof   string // shows that the fault took effect; may be known only after Heal
	Over    bool   // the fault had already ended when Inject returned
	// Heal ends the fault, waits until the victims are ready again, and returns additional proof.
	// The error is an ErrNoProof if the fault did not take effect. Any other error means that a
	// part did not recover.
	Heal func(ctx context.Context) (proof string, err error)
}

// ErrNoProof is returned if it is unknown whether a fault took effect.
var ErrNoProof = errors.New("no proof that it took effect")

// ErrBroken is returned if the cluster failed to do what it must do during such a fault.
var ErrBroken = errors.New("the cluster did not tolerate it")

// Scope is the part of the cluster that a fault affects. All shards have replicas on the same
// nodes, so a fault in one shard can take away the quorum of another.
type Scope string

// Scopes.
const (
	AtNodes Scope = "nodes"   // one or more nodes
	Front   Scope = "front"   // HAProxy and the router
	Layout  Scope = "layout"  // which shards there are
	Whole   Scope = "cluster" // everything
)

// Collides reports whether the two faults must not be active at the same time.
func (s Scope) Collides(other Scope) bool { return s == other || s == Whole || other == Whole }

// Families returns the families in the order in which they are listed.
func Families() []string {
	return []string{
		"kill", "pause", "slow", "restart", "partition", "link", "zone", "unplug", "disk", "disk-lying", "proxy",
		"router", "mixture", "grow",
	}
}

// List returns all nemeses, sorted by family.
func List() []Nemesis {
	var all []Nemesis
	for _, family := range [][]Nemesis{
		kills(), pauses(), slowness(), restarts(), partitions(), links(), zoneLosses(), unplugs(), disks(),
		lyingDisks(), proxies(), mixtures(), grows(),
	} {
		all = append(all, family...)
	}
	return all
}

// UnavailableFamily is a family of faults that this package does not have, and the reason.
type UnavailableFamily struct{ Family, Reason string }

// Unavailable returns families that users may expect but that do not exist here.
func Unavailable() []UnavailableFamily {
	return []UnavailableFamily{
		{
			"clock",
			"stays with the simulator, because the wall clock of one process or container can't be moved without the " +
				"host's own: kvsim run --faults all has offsets, jumps, drift and freezes, each for one host",
		},
	}
}
