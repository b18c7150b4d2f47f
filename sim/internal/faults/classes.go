package faults

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/sim/internal/overlap"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Tier says how a cluster must handle a fault.
type Tier string

// The tiers of the fault model, see ARCHITECTURE.md, "Fault model".
const (
	Tolerated Tier = "tolerated" // all promises hold
	// A Shortage must be tolerated too, but only the seeds of DrawShortage have one.
	Shortage   Tier = "shortage"
	Detectable Tier = "detectable"  // the node must refuse to serve
	Beyond     Tier = "beyond Raft" // Raft promises nothing; failures are reported separately
)

// class is one kind of fault, and how it is caused.
type class struct {
	line string // the description that 'kvsim faults' prints
	tier Tier
	draw func(d *schedule.Drawer) schedule.Fault // generates the fault's parameters; the caller sets At
	// inject begins the fault and returns the function that ends it, or nil if nothing has to end.
	// It calls countEffect when the fault has really had an effect, which for some faults is known
	// only when they end.
	inject func(inj *injection) (end func())
	// lasts is set if a node outside the healthy majority may keep the fault while that majority
	// recovers. Such a fault stops the node, cuts it off or fills its disk, so the other nodes must
	// continue without it. It is not set for faults that only make a node slow, because a slow node
	// could remain the leader.
	lasts bool
}

// Class is the human-readable description of a fault class.
type Class struct {
	ID, Line string
	Tier     Tier
}

// Classes lists all fault classes by id.
func Classes() (list []Class) {
	all := classes()
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, Class{id, all[id].line, all[id].tier})
	}
	return list
}

// ClassesOf lists the ids of a tier's classes.
func ClassesOf(tier Tier) (ids []string) {
	for _, c := range Classes() {
		if c.Tier == tier {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// CommonClasses lists the ids of the tolerated classes that test a replicated store hardest: they
// separate a leader from its followers, or make a node lose its memory or its unsynced data. Most
// seeds include some of them.
func CommonClasses() []string {
	return []string{
		"crash-on-event", "cut-on-event", "deposed-minority", "error-on-event", "freeze", "isolate", "kill",
		"late-connection", "late-snapshot", "left-behind", "partition", "pause-leader", "power", "stall-cut",
		"stall-on-event", "suspend", "transfer-cut", "transfer-lag",
	}
}

// BriefClasses lists the ids of the classes that consist of a single interruption, and so have an
// effect however short they are.
func BriefClasses() []string {
	return []string{
		"bridge", "clients-cut", "clog", "clog-pair", "crash-on-event", "cut-on-event", "disk-full", "disk-stall",
		"error-on-event", "freeze", "isolate", "kill", "late-connection", "partition", "pause", "pause-leader",
		"power", "refuse", "stall-on-event", "thirds",
	}
}

// CreationClasses lists the ids of the classes that a few seeds inject while the nodes are creating
// their cluster.
func CreationClasses() []string {
	return []string{"late-start", "kill", "power", "power-cluster", "partition", "isolate", "pause", "reset"}
}

// LastingClasses lists the ids of the classes that a node outside the healthy majority may keep
// while that majority recovers.
func LastingClasses() (ids []string) {
	all := classes()
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if all[id].lasts {
			ids = append(ids, id)
		}
	}
	return ids
}

// DrawFault generates random parameters for a fault of the given class. It returns false if the
// class is unknown.
func DrawFault(id string, d *schedule.Drawer) (schedule.Fault, bool) {
	c, ok := classes()[id]
	if !ok {
		return schedule.Fault{}, false
	}
	return c.draw(d), true
}

func classes() map[string]class {
	all := map[string]class{}
	for _, family := range []map[string]class{
		crashFaults(), processFaults(), cutFaults(), snapshotFaults(), linkFaults(), connectionFaults(), diskFaults(),
		damageFaults(), creationFaults(), clockFaults(), operations(), growth(), zoneFaults(), eventFaults(),
		messageFaults(), shortages(),
	} {
		maps.Copy(all, family)
	}
	return all
}

// LeftOut lists the known kinds of faults that are not injected, each with the reason.
func LeftOut() []Class {
	return []Class{
		{
			"duplicated, reordered, replayed or corrupted packets",
			"TCP hides the first three from the program, and finds the fourth by its checksum. " +
				"Messages are repeated when a connection is reset and a new one opened",
			Beyond,
		},
		{
			"a leader reads one wrong bit of a snapshot that it sends",
			"the follower detects it and the leader sends the snapshot again (tested by hand), " +
				"but the oracle raft-snapshot would report it as a bug",
			Detectable,
		},
		{"out of memory", "Go ends the process, which is the same as kill", Tolerated},
		{
			"a goroutine that stops while it holds a lock",
			"for other processes it is the same as pause; for goroutines of the same process the random " +
				"scheduler does it",
			Tolerated,
		},
		{
			"random priorities of goroutines (PCT)",
			"the simulator does not know which goroutine it picks. It often prefers the newest or the oldest for a " +
				"while, as the class starve does, with a similar effect",
			Tolerated,
		},
		{
			"other seeds for memory allocation and hash maps",
			"not a fault: a node gets new ones at each start",
			Tolerated,
		},
		{"other settings of a node", "not a fault: every seed draws the nodes' flags", Tolerated},
		{"nodes of different versions", "make upgrade tests them with real processes", Tolerated},
		{
			"a wrong slot table",
			"not a fault of its own: splits make tables outdated, and every run has clients that send requests " +
				"to the wrong node",
			Tolerated,
		},
		{
			"a client that dies",
			"for the cluster it is a connection that ends during a request, which reset and clients-cut cause. " +
				"Clients also give up one operation in eight early",
			Tolerated,
		},
		{
			"many retries with one idempotency key at the same time",
			"ordinary tests check it. In every run, clients repeat a write with the same idempotency key when they " +
				"do not know its outcome",
			Tolerated,
		},
	}
}

// FeatureOfClass returns the feature as which package overlap counts a fault of the given class, or
// "" if there is none.
func FeatureOfClass(id string) overlap.Feature {
	switch {
	case diskFaults()[id].inject != nil:
		return overlap.DiskFault
	case clockFaults()[id].inject != nil:
		return overlap.ClockFault
	}
	return ""
}
