package sim

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

// lossyPlan says which unsynced data a power loss destroys.
func lossyPlan() disk.Plan {
	return disk.Plan{KeepAll: 0.2, KeepNone: 0.3, Subset: 0.5, Torn: 0.5, Garbage: 0.3, Names: true}
}

// The modes of crashes: only the process ends, or the power fails.
const (
	byKill  = "kill"
	byPower = "power"
)

// crashAs crashes nodes in the given mode.
func (x *nemesis) crashAs(inj *injection, mode string, nodes []*Node) (end func()) {
	if mode == byKill {
		return x.crash(inj, nodes, false, disk.Plan{})
	}
	return x.crash(inj, nodes, true, lossyPlan())
}

func crashFaults() map[string]class {
	downtime := func(d *schedule.Drawer) schedule.Duration { return d.Between(50*time.Millisecond, 8*time.Second) }
	one := func(d *schedule.Drawer) schedule.Fault {
		return schedule.Fault{Nodes: d.OneNode(), For: downtime(d)}
	}
	power := func(x *nemesis, inj *injection) func() { return x.crashAs(inj, byPower, inj.nodes) }
	return map[string]class{
		"kill": {
			line:   "a process is killed and starts again: its memory is lost, everything it wrote to files stays",
			tier:   Tolerated,
			draw:   one,
			inject: func(x *nemesis, inj *injection) func() { return x.crashAs(inj, byKill, inj.nodes) },
		},
		"power": {
			line: "a node loses its power and with it writes that were not synced: all of them, the last ones, or any of them. One write may be left half done",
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
			line: "a node loses its power or is killed at a certain moment: at the n-th sync, write, rename, truncation, creation or removal of a file, at a system call, at a line of its log, or while it stores something after a Raft message",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{On: drawEvent(d), For: downtime(d), Mode: d.Of(byKill, byPower, byPower)}
				if f.On.Then != nil {
					f.Again, f.For = d.IntN(8), d.Between(50*time.Millisecond, 2*time.Second)
				}
				return f
			},
			inject: func(x *nemesis, inj *injection) func() { return x.crashAs(inj, inj.fault.Mode, inj.nodes) },
		},
		"late-start": {
			line: "a node is switched on later than the others, which cannot create the cluster without it",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Between(200*time.Millisecond, 8*time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				for _, n := range inj.nodes {
					x.keepDown(n)
					if !n.isOn {
						x.countEffect(inj)
					}
				}
				return func() {
					for _, n := range inj.nodes {
						x.allowStart(n)
					}
				}
			},
		},
		"crash-loop": {
			line: "a node crashes again and again, each time soon after its start",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(2*time.Second, 12*time.Second), Mode: d.Of(byKill, byPower)}
			},
			inject: crashLoop,
		},
		"crash-in-recovery": {
			line: "a node crashes, and crashes again during its restart, at the n-th access to its disk",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(2*time.Second, 6*time.Second), Mode: d.Of(byKill, byPower, byPower), Bytes: d.Count(1, 300)}
			},
			inject: crashInRecovery,
		},
	}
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
		{"sync", "", 200}, {"write", "raft.db", 400}, {"write", "", 30}, {"sync-folder", "", 4}, {"rename", "", 4}, {"rename", "snapshots", 2}, {"create", "snapshots", 6},
		{"remove", "snapshots", 4}, {"truncate", "", 3}, {"sync", "snapshots", 4}, {"sync", "identity", 3}, {"write", "identity", 2}, {"rename", "identity", 1},
		{"sync", "node.json", 8}, {"write", "node.json", 6}, {"rename", "node.json", 5},
		{onLog, "leads the shard", 1}, {onLog, "compacting logs", 2}, {onLog, "starting snapshot", 3}, {onLog, "snapshot complete", 2}, {onLog, "creating new snapshot", 2},
		{onLog, "installing snapshot", 1}, {onLog, "copied to local snapshot", 1}, {onLog, "Installed remote snapshot", 1}, {onLog, "clearing log suffix", 1}, {onLog, "entering candidate state", 2},
		// at this time, the data of a commit is being written
		{"sync", "raft.db", 40}, {"sync", "raft.db", 200}, {"sync", "raft.db", 1000},
	}
	k := kinds[d.IntN(len(kinds))]
	e := &schedule.Event{Kind: k.kind, Match: k.match, Count: 1 + d.IntN(k.most)}
	if k.kind != onLog || d.IntN(3) == 0 {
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

// hostCall is a system call, and how often a node may make it in a short run.
type hostCall struct {
	name string
	most int64
}

// hostCalls lists the system calls that a simulated node makes.
func hostCalls() []hostCall {
	return []hostCall{
		{"args_get", 1}, {"fd_prestat_get", 2}, {"fd_prestat_dir_name", 1}, {"socket_listen", 2}, {"random_get", 40},
		{"clock_time_get", 50000}, {"poll_oneoff", 5000},
		{"path_open", 20}, {"path_filestat_get", 20}, {"path_create_directory", 3}, {"path_rename", 3}, {"path_unlink_file", 4}, {"path_remove_directory", 3},
		{"fd_fdstat_get", 20}, {"fd_fdstat_set_flags", 20}, {"fd_filestat_get", 10}, {"fd_filestat_set_size", 3}, {"fd_readdir", 10},
		{"fd_pread", 40}, {"fd_pwrite", 400}, {"fd_sync", 200}, {"fd_read", 4000}, {"fd_write", 4000}, {"fd_close", 40},
		{"sock_accept", 30}, {"socket_dial", 30}, {"socket_connected", 30},
	}
}

// drawDiskCallAfterMessage returns a Raft message, followed by one of the next accesses to the
// disk. At that time, the node is storing something because of the message.
func drawDiskCallAfterMessage(d *schedule.Drawer) *schedule.Event {
	e := drawMessage(d)
	if d.IntN(3) == 0 { // the term and the vote are stored one after the other
		e = &schedule.Event{Kind: onWire, Match: d.Of(tap.VoteAsked.Sender(), tap.VoteAsked.Receiver(), tap.VoteAsked.Receiver()), Count: 1}
	}
	e.Then = &schedule.Event{Kind: d.Of("sync", "sync", "write"), Match: "raft.db", Count: 1 + d.IntN(5)}
	if e.Match == tap.SnapshotSent.Receiver() || d.IntN(6) == 0 {
		e.Then = &schedule.Event{Kind: anyDiskCall, Count: int(d.Count(1, 60))}
	}
	return e
}

func crashLoop(x *nemesis, inj *injection) func() {
	var up func()
	stop := x.repeat(func() time.Duration { return time.Duration(100+inj.draw.IntN(2500)) * time.Millisecond }, func() {
		if up != nil {
			up()
			up = nil
			return
		}
		up = x.crashAs(inj, inj.fault.Mode, inj.nodes)
	})
	up = x.crashAs(inj, inj.fault.Mode, inj.nodes)
	return func() {
		stop()
		if up != nil {
			up()
		}
	}
}

// crashInRecovery crashes nodes, starts them after 100 ms, and crashes each again at its disk
// access number Bytes.
func crashInRecovery(x *nemesis, inj *injection) func() {
	c := x.scenario()
	up := x.crashAs(inj, inj.fault.Mode, inj.nodes)
	x.simulation.timeline.After(100*time.Millisecond, func() {
		up()
		if x.over || c.ended {
			return
		}
		for _, n := range inj.nodes {
			c.on(schedule.Event{Kind: anyDiskCall, Node: n.Name, Count: int(inj.fault.Bytes)}, func(*Node) {
				x.simulation.reach("crash in recovery")
				c.began(x.crashAs(inj, inj.fault.Mode, []*Node{n}))
			})
		}
	})
	return c.end
}

// anyDiskCall is the kind of event for every access to the disk.
const anyDiskCall = "disk"
