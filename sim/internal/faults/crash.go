package faults

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

// crash stops nodes now and returns a function that starts them again.
func (inj *injection) crash(nodes []*cluster.Node, power bool, plan disk.Plan) (end func()) {
	return inj.keepDown(nodes, func(n *cluster.Node) {
		if n.Up {
			inj.Supervisor.CountLoss(inj.Supervisor.Crash(n, power, plan))
			inj.countEffect()
		}
	})
}

// The modes of a crash. With byKill only the process ends. With byPower the machine loses power, so
// unsynced data may be lost.
const (
	byKill  = "kill"
	byPower = "power"
)

// crashAs crashes nodes in the given mode.
func (inj *injection) crashAs(mode string, nodes []*cluster.Node) (end func()) {
	if mode == byKill {
		return inj.crash(nodes, false, disk.Plan{})
	}
	return inj.crash(nodes, true, cluster.LossyPlan())
}

func crashFaults() map[string]class {
	downtime := func(d *schedule.Drawer) schedule.Duration { return d.Between(50*time.Millisecond, 8*time.Second) }
	one := func(d *schedule.Drawer) schedule.Fault {
		return schedule.Fault{Nodes: d.OneNode(), For: downtime(d)}
	}
	power := func(inj *injection) func() { return inj.crashAs(byPower, inj.nodes) }
	return map[string]class{
		"kill": {
			line:   "a process is killed and starts again: its memory is lost, everything it wrote to files stays",
			tier:   Tolerated,
			draw:   one,
			inject: func(inj *injection) func() { return inj.crashAs(byKill, inj.nodes) },
		},
		"power": {
			line: "a node loses its power and with it writes that were not synced: all of them, the last ones, " +
				"or any of them. One write may be left half done",
			tier: Tolerated, draw: one, inject: power,
		},
		"power-shard": {
			line: "all nodes of a shard, or a bare majority of them, lose their power at the same time",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.ShardOrMajority(), For: d.Between(50*time.Millisecond, 3*time.Second)}
			},
			inject: power,
		},
		"power-cluster": {
			line: "all nodes of the cluster lose their power at the same time",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{"all"}, For: d.Between(50*time.Millisecond, 3*time.Second)}
			},
			inject: power,
		},
		"crash-on-event": {
			line: "a node loses its power or is killed at a certain moment: at the n-th sync, write, rename, " +
				"truncation, creation or removal of a file, at a system call, at a line of its log, " +
				"or while it stores something after a Raft message",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{On: drawEvent(d), For: downtime(d), Mode: d.Of(byKill, byPower, byPower)}
				if f.On.Then != nil {
					f.Again, f.For = d.IntN(8), d.Between(50*time.Millisecond, 2*time.Second)
				}
				return f
			},
			inject: func(inj *injection) func() { return inj.crashAs(inj.fault.Mode, inj.nodes) },
		},
		"torn-frame": {
			line: "a node loses its power while it writes to its journal, and mostly keeps only the first " +
				"sectors of the frame",
			tier: Tolerated, draw: drawTornFrame,
			inject: func(inj *injection) func() {
				return inj.crash(inj.nodes, true, disk.Plan{Subset: 1, Torn: 1, Garbage: 0.5})
			},
		},
		"late-start": {
			line: "a node is switched on later than the others, which cannot create the cluster without it",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: []string{d.NodeName()},
					For:   d.Between(200*time.Millisecond, 8*time.Second),
				}
			},
			inject: func(inj *injection) func() {
				return inj.keepDown(inj.nodes, func(n *cluster.Node) {
					if !n.IsOn {
						inj.countEffect()
					}
				})
			},
		},
		"crash-loop": {
			line: "a node crashes again and again, each time soon after its start",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(2*time.Second, 12*time.Second),
					Mode:  d.Of(byKill, byPower),
				}
			},
			inject: crashLoop,
		},
		"crash-in-recovery": {
			line: "a node crashes, and crashes again during its restart, at the n-th access to its disk",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(2*time.Second, 6*time.Second),
					Mode:  d.Of(byKill, byPower, byPower),
					Bytes: d.Count(1, 300),
				}
			},
			inject: crashInRecovery,
		},
	}
}

func drawTornFrame(d *schedule.Drawer) schedule.Fault {
	// Use large values, because a small record fits into the same sector as the frame's header and
	// so cannot be torn.
	d.Schedule.Workload.ValueBytes = max(d.Schedule.Workload.ValueBytes, 8*disk.SectorBytes)
	on := &schedule.Event{Kind: "write", Node: d.NodeName(), Match: journalFile, Count: 3 + d.IntN(6)}
	return schedule.Fault{On: on, Again: 8, For: d.Between(50*time.Millisecond, 200*time.Millisecond)}
}

// drawEvent returns a random event at which a node may crash, rare or frequent.
func drawEvent(d *schedule.Drawer) *schedule.Event {
	type kind struct {
		kind, match string
		most        int
	}
	if d.IntN(2) == 0 {
		return drawDiskCallAfterMessage(d)
	}
	if d.IntN(6) == 0 {
		return drawHostCall(d)
	}
	kinds := []kind{
		{"sync", "", 200},
		{"write", journalFile, 200},
		{"write", logFile, 100},
		{"write", "", 30},
		{"sync-directory", "", 4},
		{"rename", "", 4},
		{"rename", "snapshots", 2},
		{"create", "snapshots", 6},
		{"remove", "snapshots", 4},
		{"truncate", "", 3},
		{"sync", "snapshots", 4},
		{"sync", "identity", 3},
		{"write", "identity", 2},
		{"rename", "identity", 1},
		{"sync", "node.json", 8},
		{"write", "node.json", 6},
		{"rename", "node.json", 5},
		{cluster.OnLog, "leads the shard", 1},
		{cluster.OnLog, "compacting logs", 2},
		{cluster.OnLog, "starting snapshot", 3},
		{cluster.OnLog, "snapshot complete", 2},
		{cluster.OnLog, "creating new snapshot", 2},
		{cluster.OnLog, "installing snapshot", 1},
		{cluster.OnLog, "copied to local snapshot", 1},
		{cluster.OnLog, "Installed remote snapshot", 1},
		{cluster.OnLog, "clearing log suffix", 1},
		{cluster.OnLog, "entering candidate state", 2},
		// just before and after a commit is durable
		{"write", journalFile, 20},
		{"sync", journalFile, 40},
		{"sync", journalFile, 500},
		// a checkpoint or a vote
		{"write", logFile, 20},
		{"sync", logFile, 10},
		{"sync", logFile, 100},
	}
	k := kinds[d.IntN(len(kinds))]
	e := &schedule.Event{Kind: k.kind, Match: k.match, Count: 1 + d.IntN(k.most)}
	if k.kind != cluster.OnLog || d.IntN(3) == 0 {
		e.Node = d.NodeName()
	}
	return e
}

// drawHostCall returns a random system call of a node as an event.
func drawHostCall(d *schedule.Drawer) *schedule.Event {
	calls := hostCalls()
	c := calls[d.IntN(len(calls))]
	return &schedule.Event{Kind: c.name, Node: d.NodeName(), Count: int(d.Count(1, c.most))}
}

// hostCall is a system call, with an estimate of how often a node makes it in a short run.
type hostCall struct {
	name string
	most int64
}

// hostCalls lists the system calls that a simulated node makes.
func hostCalls() []hostCall {
	return []hostCall{
		{"args_get", 1},
		{"fd_prestat_get", 2},
		{"fd_prestat_dir_name", 1},
		{"socket_listen", 2},
		{"random_get", 40},
		{"clock_time_get", 50000},
		{"poll_oneoff", 5000},
		{"path_open", 20},
		{"path_filestat_get", 20},
		{"path_create_directory", 3},
		{"path_rename", 3},
		{"path_unlink_file", 4},
		{"path_remove_directory", 3},
		{"fd_fdstat_get", 20},
		{"fd_fdstat_set_flags", 20},
		{"fd_filestat_get", 10},
		{"fd_filestat_set_size", 3},
		{"fd_readdir", 10},
		{"fd_pread", 40},
		{"fd_pwrite", 400},
		{"fd_sync", 200},
		{"fd_read", 4000},
		{"fd_write", 4000},
		{"fd_close", 40},
		{"sock_accept", 30},
		{"socket_dial", 30},
		{"socket_connected", 30},
	}
}

// drawDiskCallAfterMessage returns a two-part event: a Raft message, and then one of the node's
// next disk accesses. At that moment the node is probably storing something in response to the
// message.
func drawDiskCallAfterMessage(d *schedule.Drawer) *schedule.Event {
	e, file := drawMessage(d), drawLogFile(d)
	if d.IntN(3) == 0 { // the term and the vote are stored one after the other
		file = logFile
		e = &schedule.Event{
			Kind:  cluster.OnWire,
			Match: d.Of(tap.VoteAsked.Sender(), tap.VoteAsked.Receiver(), tap.VoteAsked.Receiver()),
			Count: 1,
		}
	}
	e.Then = &schedule.Event{Kind: d.Of("sync", "sync", "write"), Match: file, Count: 1 + d.IntN(5)}
	if e.Match == tap.SnapshotSent.Receiver() || d.IntN(6) == 0 {
		e.Then = &schedule.Event{Kind: cluster.AnyDiskCall, Count: int(d.Count(1, 60))}
	}
	return e
}

func crashLoop(inj *injection) func() {
	var up func()
	stop := inj.Timeline.Repeat(func() time.Duration {
		return time.Duration(100+inj.draw.IntN(2500)) * time.Millisecond
	}, func() {
		if up != nil {
			up()
			up = nil
			return
		}
		up = inj.crashAs(inj.fault.Mode, inj.nodes)
	})
	up = inj.crashAs(inj.fault.Mode, inj.nodes)
	return func() {
		stop()
		if up != nil {
			up()
		}
	}
}

// crashInRecovery crashes nodes and starts them after 100 ms. It then crashes each node again at
// its n-th disk access, where n is the fault's Bytes.
func crashInRecovery(inj *injection) func() {
	c := inj.scenario()
	up := inj.crashAs(inj.fault.Mode, inj.nodes)
	inj.Timeline.After(100*time.Millisecond, func() {
		up()
		if inj.Events.Over || c.ended {
			return
		}
		for _, n := range inj.nodes {
			c.on(schedule.Event{Kind: cluster.AnyDiskCall, Node: n.Name, Count: int(inj.fault.Bytes)},
				func(*cluster.Node) {
					inj.Journal.Reach("crash in recovery")
					c.began(inj.crashAs(inj.fault.Mode, []*cluster.Node{n}))
				})
		}
	})
	return c.end
}
