package faults

import (
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// eventFaults lists faults that begin at an event, and combinations of two faults. Some bugs need
// such a coincidence, which independent faults rarely cause.
func eventFaults() map[string]class {
	return map[string]class{
		"error-on-event": {
			line: "a disk fails for a short time (EIO or ENOSPC), beginning with a rare event, such as a truncation, " +
				"the installation of a snapshot, an election, or a Raft message after which the node stores something",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				on := drawDiskEvent(d)
				if d.IntN(3) == 0 {
					on = drawMessage(d) // the disk fails while the node stores something in response to this message
				}
				return schedule.Fault{
					On:   on,
					For:  d.Between(20*time.Millisecond, 3*time.Second),
					Mode: d.Of("write", "write", "sync", "read", "space"),
				}
			},
			inject: func(inj *injection) func() {
				return inj.failCalls(func(c disk.Call) (disk.Verdict, bool) { return failsAs(inj.fault.Mode, c) })
			},
		},
		"stall-on-event": {
			line: "one sync or read takes seconds, right after a rare event, such as an election, " +
				"a vote or the arrival of a snapshot",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				hangs := d.Between(100*time.Millisecond, 8*time.Second)
				on := drawDiskEvent(d)
				if d.IntN(2) == 0 {
					on = drawMessage(d)
				}
				return schedule.Fault{
					On:     on,
					For:    hangs,
					Amount: time.Duration(hangs).Seconds(),
					Mode:   d.Of("sync", "sync", "sync", "read"),
				}
			},
			inject: diskStall,
		},
		"cut-on-event": {
			line: "a node is cut off from the other nodes at the moment when it sends or receives a certain Raft " +
				"message, such as a vote or the first message of a new leader. In some cases the next leaders " +
				"are cut off too",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				if d.IntN(4) == 0 {
					return schedule.Fault{
						On: &schedule.Event{
							Kind:  cluster.OnWire,
							Match: tap.EntriesTaken.Receiver(),
							Count: int(d.Count(1, 200)),
						},
						For:  d.Between(4*time.Second, 10*time.Second),
						Mode: inARow,
					}
				}
				return schedule.Fault{
					On:    drawMessage(d),
					Again: d.IntN(3),
					For:   d.Between(200*time.Millisecond, 8*time.Second),
					Mode:  d.Of("both", "out", "in"),
				}
			},
			inject: func(inj *injection) func() {
				if inj.fault.Mode == inARow && len(inj.nodes) > 0 {
					return inj.cutInARow()
				}
				return inj.isolate(inj.nodes, inj.fault.Mode)
			},
		},
		"transfer-cut": {
			line: "an administrator transfers the leadership of a shard, and the old leader is cut off from the " +
				"other nodes just after its last message to the new one (TimeoutNow)",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				shard := d.ShardName()
				return schedule.Fault{
					Nodes:  []string{"leader:" + shard},
					Mode:   shard,
					For:    d.Between(time.Second, 8*time.Second),
					Amount: time.Duration(d.Between(20*time.Microsecond, 300*time.Millisecond)).Seconds(),
				}
			},
			inject: func(inj *injection) func() {
				return inj.handOver(seconds(inj.fault.Amount), func() func() { return inj.isolate(inj.nodes, "both") })
			},
		},
		"transfer-lag": {
			line: "an administrator transfers the leadership of a shard, and after its last message to the new " +
				"leader (TimeoutNow) the old leader gets all messages late, but in order",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				shard := d.ShardName()
				// a leader's lease is 200 ms to 1 s
				return schedule.Fault{
					Nodes:  []string{"leader:" + shard},
					Mode:   shard,
					For:    d.Between(time.Second, 5*time.Second),
					Amount: time.Duration(d.Between(30*time.Millisecond, 700*time.Millisecond)).Seconds(),
				}
			},
			inject: func(inj *injection) func() {
				return inj.handOver(0, func() func() {
					return inj.degrade(inj.amongNodes(crossing(hostsOf(inj.nodes), "in")),
						func(c *vnet.Conditions) { c.Delay += seconds(inj.fault.Amount) }, func(l *vnet.Link) int64 {
							return l.Carried.Packets
						})
				})
			},
		},
	}
}

// inARow is the mode of cut-on-event that also cuts off the next leaders.
const inARow = "in a row"

// cutInARow cuts off a leader, and then each later leader as soon as a follower has stored its
// entries. The old leaders thus hold conflicting entries of different terms at the same indexes. In
// the second half of the fault, the nodes are reconnected in the order in which they were cut off.
// This can expose a bug that wrongly commits the entries of an old leader (figure 8 of the Raft
// paper).
func (inj *injection) cutInARow() (end func()) {
	c, shard := inj.scenario(), inj.subject()
	isolated := map[*cluster.Node]bool{}
	var reconnect []func() // in the order of the cuts
	isolate := func(n *cluster.Node) {
		isolated[n] = true
		reconnect = append(reconnect, c.began(inj.isolate([]*cluster.Node{n}, "both")))
	}
	for _, n := range inj.nodes {
		isolate(n)
	}
	var isolateNext func()
	isolateNext = func() {
		c.on(schedule.Event{Kind: cluster.OnWire, Shard: &shard, Match: tap.EntriesTaken.Receiver()},
			func(leader *cluster.Node) {
				if !isolated[leader] {
					isolate(leader)
					inj.nodes = append(slices.Clone(inj.nodes), leader)
				}
				isolateNext()
			})
	}
	isolateNext()
	for quarters := 2; quarters < 4; quarters++ {
		c.after(time.Duration(quarters)*time.Duration(inj.fault.For)/4, func() {
			if len(reconnect) > 0 {
				reconnect[0]()
				reconnect = reconnect[1:]
			}
		})
	}
	return c.end
}

// drawMessage returns a random Raft message as an event, at its sender or at its receiver.
func drawMessage(d *schedule.Drawer) *schedule.Event {
	// Vote requests are listed twice, because a partly stored vote would be dangerous.
	few := []tap.Message{
		tap.VoteAsked, tap.VoteAsked, tap.VoteGranted, tap.EntriesConflict, tap.SnapshotSent, tap.SnapshotTaken,
		tap.TimeoutNowSent, tap.FirstMessageOfLeader,
	}
	many := []tap.Message{tap.EntriesSent, tap.EntriesTaken}
	e := &schedule.Event{Kind: cluster.OnWire, Count: 1}
	m := many[d.IntN(len(many))]
	if n := d.IntN(len(few) + len(many)); n < len(few) {
		m = few[n]
	} else {
		e.Count = int(d.Count(1, 200))
	}
	e.Match = d.Of(m.Sender(), m.Receiver())
	return e
}

// drawDiskEvent returns a random event after which a node writes important data, such as the
// entries that follow a truncation of the log. In some cases the event is instead one of the next
// syncs of the log after such an event.
func drawDiskEvent(d *schedule.Drawer) *schedule.Event {
	logs := []string{
		"clearing log suffix", "clearing log suffix", "clearing log suffix", "installing snapshot",
		"copied to local snapshot", "Installed remote snapshot", "starting snapshot", "creating new snapshot",
		"compacting logs", "entering candidate state", "leads the shard", "entering follower state",
	}
	if n := d.IntN(len(logs) + 3); n < len(logs) {
		e := &schedule.Event{Kind: cluster.OnLog, Match: logs[n], Count: 1 + d.IntN(2)}
		if d.IntN(2) == 0 {
			e.Then = &schedule.Event{Kind: "sync", Match: drawLogFile(d), Count: 1 + d.IntN(4)}
		}
		return e
	}
	kind := d.Of("rename", "truncate", "create")
	return &schedule.Event{Kind: kind, Count: 1 + d.IntN(4)}
}

func failsAs(mode string, c disk.Call) (disk.Verdict, bool) {
	switch mode {
	case "read":
		return disk.Verdict{Errno: disk.EIO}, c.Kind == disk.Read
	case "sync":
		return disk.Verdict{Errno: disk.EIO}, c.Kind == disk.Sync
	case "space":
		return disk.Verdict{Errno: disk.ENOSPC}, c.Kind == disk.Write
	}
	return disk.Verdict{Errno: disk.EIO}, c.Kind == disk.Write
}

// timeoutNowWait is the maximum time between the administrator's command and the fault, if the
// leader does not send TimeoutNow.
const timeoutNowWait = 2 * time.Second

// handOver transfers the leadership of the shard that the fault's Mode names. It calls begin when
// delay has passed since the leader sent TimeoutNow, or after timeoutNowWait at the latest.
func (inj *injection) handOver(delay time.Duration, begin func() (end func())) func() {
	c := inj.scenario()
	c.began(inj.adminAction("transfer "+inj.fault.Mode, inj.Topology.Present(), false))
	beginOnce := sync.OnceFunc(func() { c.began(begin()) })
	for _, n := range inj.nodes {
		c.on(schedule.Event{Kind: cluster.OnWire, Node: n.Name, Match: tap.TimeoutNowSent.Sender()},
			func(*cluster.Node) { c.after(delay, beginOnce) })
	}
	c.after(timeoutNowWait, beginOnce)
	return c.end
}

// pauseFor pauses processes for a time, or until end is called.
func (inj *injection) pauseFor(d time.Duration, nodes []*cluster.Node) (end func()) {
	end = sync.OnceFunc(inj.Supervisor.Pause(nodes))
	inj.Timeline.After(d, end)
	return end
}
