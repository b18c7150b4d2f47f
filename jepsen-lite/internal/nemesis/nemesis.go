// Package nemesis injects faults into real clusters. A Nemesis is one kind of fault: it knows how
// to inject it and how to heal it. It also gives proof that the fault took effect, because a run
// without an effective fault proves nothing. A Schedule, drawn from a seed, says which fault is
// injected when. A Target is the cluster, made of handles for processes or containers; nemeses
// whose handle is missing are refused before the start.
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
	// Beyond is set if Raft does not promise to survive the fault, and says why. Such a nemesis is
	// never part of "all", because a violation would not be a bug of the program.
	Beyond string
	// Scope is the part of the cluster in which no other fault may be active at the same time.
	Scope Scope
	// NoShard is set if the fault does not belong to a shard.
	NoShard bool
	// Single lists the roles of the victim for the table of outages. It is only set for nemeses
	// that break one part and leave a quorum. The role is Either if the victim has no role.
	Single []Role
	// Lasts is about how long the fault takes in addition to the time for which it is held. The
	// schedule reserves this time.
	Lasts time.Duration
	// Inject injects the fault. The fault is then over, or lasts until Heal. If Inject returns no
	// Fault, nothing is broken any more. If it returns a Fault and an error, the error says which
	// part failed. The error is an ErrBroken if the cluster did not do what it must.
	Inject func(ctx context.Context, t *Target, b Injection) (*Fault, error)
}

// Injection has the parameters of one fault from the schedule.
type Injection struct {
	Shard int           // of the victims, if they belong to one shard
	Aim   Role          // of the victim, if it can be selected
	For   time.Duration // how long the fault will be held
	Draw  *rand.Rand    // for random choices, such as that of the victims
}

// Fault is an injected fault.
type Fault struct {
	Victims []string
	Proof   string // shows that the fault took effect; may be known only after Heal
	Over    bool   // the fault has ended by itself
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
	return []string{"kill", "pause", "slow", "restart", "partition", "link", "zone", "unplug", "disk", "disk-lying", "proxy", "router", "mixture", "grow"}
}

// List returns all nemeses, sorted by family.
func List() []Nemesis {
	var all []Nemesis
	for _, family := range [][]Nemesis{kills(), pauses(), slowness(), restarts(), partitions(), links(), zoneLosses(), unplugs(), disks(), lyingDisks(), proxies(), mixtures(), grows()} {
		all = append(all, family...)
	}
	return all
}

// UnavailableFamily is a family of faults that this package does not have, and the reason.
type UnavailableFamily struct{ Family, Reason string }

// Unavailable returns families that users may expect but that do not exist here.
func Unavailable() []UnavailableFamily {
	return []UnavailableFamily{
		{"clock", "stays with the simulator, because the wall clock of one process or container can't be moved without the host's own: kvsim run --faults all has offsets, jumps, drift and freezes, each for one host"},
	}
}
