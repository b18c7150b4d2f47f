package sim

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/kvorum/kvorum/sim/tap"
)

// Some rules of splits and moves matter only in a sequence that independent faults rarely make.

// A sequence returns the faults that make it, given the other faults of the seed's growth.
type sequence func(d *schedule.Drawer, others []schedule.Fault) []schedule.Fault

// sequenceIn: one in this many seeds that grow has each sequence.
const sequenceIn = 3

func drawSequences(d *schedule.Drawer, others []schedule.Fault) (list []schedule.Fault) {
	for _, draw := range []sequence{splitTwiceAtOnce, missSplit, slowLearner, crashInNewFolder, restartAfterMove, moveBack} {
		if d.IntN(sequenceIn) == 0 {
			list = append(list, draw(d, others)...)
		}
	}
	return list
}

// firstSplit returns the split that was drawn first. Its shard exists from the start.
func firstSplit(faults []schedule.Fault) schedule.Fault {
	return faults[slices.IndexFunc(faults, func(f schedule.Fault) bool { return f.ID == "split" })]
}

// splitTwiceAtOnce: a router refuses a second split by itself as soon as it knows of the first one.
func splitTwiceAtOnce(_ *schedule.Drawer, others []schedule.Fault) []schedule.Fault {
	return []schedule.Fault{firstSplit(others)}
}

// missSplit: a node is down during a split. Then it answers for a while without a replica of the
// new shard, because its disk hangs before it has stored the split.
func missSplit(d *schedule.Drawer, others []schedule.Fault) []schedule.Fault {
	at, node := firstSplit(others).At, d.NodeName()
	down := schedule.Fault{ID: "kill", Nodes: []string{node}, For: d.Between(time.Second, 5*time.Second)}
	down.At = max(0, at-schedule.Duration(100*time.Millisecond))
	stall := stallOn(d, &schedule.Event{Kind: onWire, Node: node, Match: tap.EntriesSent.Receiver()})
	stall.At = at
	return []schedule.Fault{down, stall}
}

// stallOn lets the next sync after an event hang.
func stallOn(d *schedule.Drawer, on *schedule.Event) schedule.Fault {
	hangs := d.Between(500*time.Millisecond, 4*time.Second)
	return schedule.Fault{ID: "stall-on-event", On: on, For: hangs, Amount: time.Duration(hangs).Seconds(), Mode: "sync"}
}

// restartOn crashes the node of an event, for a short time.
func restartOn(d *schedule.Drawer, on *schedule.Event) schedule.Fault {
	return schedule.Fault{ID: "crash-on-event", On: on, For: d.Between(50*time.Millisecond, time.Second), Mode: d.Of(byKill, byPower)}
}

// onNewReplica is the event that a node has made a replica for a move.
func onNewReplica() *schedule.Event {
	return &schedule.Event{Kind: onLog, Match: "made a replica of a shard"}
}

// slowLearner: a learner usually catches up before anybody looks whether it has.
func slowLearner(d *schedule.Drawer, _ []schedule.Fault) []schedule.Fault {
	return []schedule.Fault{stallOn(d, onNewReplica())}
}

// crashInNewFolder: a spare node crashes when a replica has its folder, and is not recorded yet.
func crashInNewFolder(d *schedule.Drawer, _ []schedule.Fault) []schedule.Fault {
	if d.Schedule.Spares == 0 {
		return nil
	}
	return []schedule.Fault{restartOn(d, &schedule.Event{Kind: "rename", Node: d.SpareName(), Match: "identity.json"})}
}

// restartAfterMove: a node has given away its replica of a new shard, and starts from a snapshot of
// the parent that still has the part. From the log alone, it would apply the split and the release
// of the part so fast that nothing happens in between.
func restartAfterMove(d *schedule.Drawer, others []schedule.Fault) []schedule.Fault {
	newShard := d.Schedule.Shards
	snapshot := schedule.Fault{ID: "snapshot", Mode: firstSplit(others).Mode, For: schedule.Duration(6 * time.Second)}
	snapshot.On = &schedule.Event{Kind: onLog, Match: "made a replica of a new shard", Shard: &newShard}
	restart := restartOn(d, &schedule.Event{Kind: onLog, Match: "deleted a replica", Shard: &newShard})
	restart.Again = 1
	return []schedule.Fault{snapshot, restart}
}

// moveBack: a node is drained for a moment when it gets a replica, so it gets a second one of the
// same shard. Not if another node leaves: too few would stay if the undrain fails.
func moveBack(d *schedule.Drawer, others []schedule.Fault) []schedule.Fault {
	if d.Schedule.Spares == 0 || slices.ContainsFunc(others, func(f schedule.Fault) bool { return slices.Contains(departures(), f.ID) }) {
		return nil
	}
	return []schedule.Fault{{ID: "drain", On: onNewReplica(), For: d.Between(200*time.Millisecond, 2*time.Second)}}
}
