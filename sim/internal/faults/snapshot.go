package faults

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// snapshotFaults lists faults in which a follower needs a snapshot and has problems to get it.
func snapshotFaults() map[string]class {
	return map[string]class{
		"left-behind": {
			line: "a follower is cut off until the leader has deleted log entries that the follower needs, " +
				"so that it gets a snapshot. In one case of three the follower's disk cannot read a part of that " +
				"snapshot for a while",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{Nodes: follower(d), For: d.Between(5*time.Second, 20*time.Second)}
				if d.IntN(3) == 0 {
					f.Mode = badSector
					f.Bytes = d.Count(100, 30_000)
					f.Amount = time.Duration(d.Between(100*time.Millisecond, 4*time.Second)).Seconds()
				}
				return f
			},
			inject: func(inj *injection) func() {
				if inj.fault.Mode == badSector {
					return inj.failRestore()
				}
				return inj.leaveBehind(func(*cluster.Node) { inj.countEffect() })
			},
		},
		"cut-snapshot": {
			line: "as left-behind, and the connections break while the snapshot is being sent",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: follower(d),
					For:   d.Between(6*time.Second, 20*time.Second),
					Bytes: d.Count(100, 60_000),
				}
			},
			inject: cutSnapshot,
		},
		"late-snapshot": {
			line: "as left-behind, and the snapshot arrives seconds late, after data on newer connections. " +
				"In half of the cases the leader is stopped at that moment for a while",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  follower(d),
					For:    d.Between(6*time.Second, 15*time.Second),
					Amount: time.Duration(d.Between(time.Second, 8*time.Second)).Seconds(),
					Mode:   d.Of("", leaderStops),
				}
			},
			inject: lateSnapshot,
		},
	}
}

// follower returns the name of a follower of a random shard.
func follower(d *schedule.Drawer) []string { return []string{"follower:" + d.ShardName()} }

// leaveBehind cuts off each node of the fault until its leader has deleted log entries that the
// node needs. compacted is called just before the node is connected again.
func (inj *injection) leaveBehind(compacted func(leader *cluster.Node)) (end func()) {
	if len(inj.nodes) == 0 {
		return nil // a single replica has no followers
	}
	all, shard := inj.scenario(), inj.subject()
	var cuts []*scenario
	for _, n := range inj.nodes {
		cut := inj.cutUntilCompaction(cluster.Replica{Shard: shard, Node: n}, compacted)
		cuts = append(cuts, cut)
		all.began(cut.end)
	}
	// Request snapshots explicitly, because with some flags the leader rarely takes one
	// automatically.
	connected := slices.DeleteFunc(inj.Topology.Voters(shard), func(n *cluster.Node) bool {
		return slices.Contains(inj.nodes, n)
	})
	all.began(inj.Timeline.Repeat(func() time.Duration { return 500 * time.Millisecond }, func() {
		if slices.ContainsFunc(cuts, func(c *scenario) bool { return !c.ended }) {
			all.began(inj.adminAction(fmt.Sprint("snapshot ", shard), connected, false))
		}
	}))
	return all.end
}

// cutUntilCompaction cuts off the node of a replica until the leader of the shard has deleted
// entries from its log.
func (inj *injection) cutUntilCompaction(r cluster.Replica, compacted func(leader *cluster.Node)) *scenario {
	cut, n := inj.scenario(), r.Node
	cut.began(inj.Rules.AddLink(&cluster.LinkRule{
		Covers: inj.amongNodes(crossing(hostsOf([]*cluster.Node{n}), "both")),
		Change: func(c *vnet.Conditions) { c.Cut = true },
	}))
	for _, other := range inj.Topology.Voters(r.Shard) {
		if other == n {
			continue
		}
		// Wait for the second compaction, because the first may delete only entries that the
		// follower already has.
		cut.on(schedule.Event{
			Kind:  cluster.OnLog,
			Node:  other.Name,
			Shard: &r.Shard,
			Match: "compacting logs",
			Count: 2,
		}, func(on *cluster.Node) {
			if on == inj.Topology.Leaders[r.Shard] {
				inj.Journal.Reach("log compacted past a follower")
				compacted(on)
				cut.end()
			}
		})
	}
	return cut
}

// badSector is the mode of left-behind in which the received snapshot cannot be restored.
const badSector = "bad sector"

// failRestore makes followers need a snapshot that they then fail to restore. Each follower can
// read the snapshot once to check it. When it reads the snapshot again to restore it, reads fail
// from the offset Bytes on, for Amount seconds.
func (inj *injection) failRestore() (end func()) {
	if len(inj.nodes) == 0 {
		return nil
	}
	c, shard := inj.scenario(), inj.subject()
	c.began(inj.leaveBehind(func(*cluster.Node) {}))
	for _, n := range inj.nodes {
		c.on(schedule.Event{Kind: cluster.OnLog, Node: n.Name, Shard: &shard, Match: "copied to local snapshot"},
			func(*cluster.Node) {
				one := *inj
				one.nodes = []*cluster.Node{n}
				endNow := c.began(one.failCalls(unreadableFrom(shard, inj.fault.Bytes)))
				inj.Timeline.After(seconds(inj.fault.Amount), endNow)
			})
	}
	return c.end
}

// unreadableFrom allows one complete read of a snapshot of the shard. After that, reads fail at and
// beyond the given offset, as on a disk with a bad sector. A read that begins before the offset
// returns the bytes up to it.
func unreadableFrom(shard int, place int64) func(disk.Call) (disk.Verdict, bool) {
	checked := false
	return func(c disk.Call) (disk.Verdict, bool) {
		if c.Kind != disk.Read || path.Base(c.Path) != "state.bin" || cluster.ShardOfPath(c.Path) != shard ||
			c.Offset+int64(c.Bytes) <= place {
			return disk.Verdict{}, false
		}
		if !checked {
			checked = c.Offset > place // the first pass is over once a read begins beyond the bad offset
			return disk.Verdict{}, false
		}
		if before := place - c.Offset; before > 0 {
			return disk.Verdict{Short: int(before)}, true
		}
		return disk.Verdict{Errno: disk.EIO}, true
	}
}

// cutSnapshot breaks the connection on which a follower receives a snapshot, after the number of
// bytes in the fault's Bytes. The leader sends the snapshot only after the follower has been
// reconnected, so this step outlasts leaveBehind: it waits up to 8 s for the snapshot, and ends 2 s
// after the fault.
func cutSnapshot(inj *injection) func() {
	if len(inj.nodes) == 0 {
		return nil
	}
	var armed []*vnet.Link
	shard := inj.subject()
	end := inj.leaveBehind(func(leader *cluster.Node) {
		sending := inj.scenario()
		sending.on(schedule.Event{Kind: cluster.OnLog, Node: leader.Name, Shard: &shard, Match: "installing snapshot"},
			func(*cluster.Node) {
				link := inj.Network.Link(leader.Host, inj.nodes[0].Host)
				link.CutAfter(inj.fault.Bytes, func() { inj.countEffect() })
				armed = append(armed, link)
			})
		inj.Timeline.After(seconds(8), sending.end)
	})
	return func() {
		end()
		inj.Timeline.After(seconds(2), func() {
			for _, link := range armed {
				link.CutAfter(-1, nil)
			}
		})
	}
}

// leaderStops is the mode of late-snapshot in which the leader is paused when the snapshot arrives.
// If the late snapshot damages the follower's state, the paused leader cannot repair the damage
// before the next election.
const leaderStops = "leader stops"

// leaderPause is longer than the time until the next election begins.
const leaderPause = 2 * time.Second

// lateSnapshot holds back all data between leader and follower for Amount seconds while the leader
// sends a snapshot.
func lateSnapshot(inj *injection) func() {
	if len(inj.nodes) == 0 {
		return nil
	}
	c, shard := inj.scenario(), inj.subject()
	c.began(inj.leaveBehind(func(leader *cluster.Node) {
		c.on(schedule.Event{Kind: cluster.OnLog, Node: leader.Name, Shard: &shard, Match: "installing snapshot"},
			func(*cluster.Node) {
				held := inj.Network.Hold(leader.Host, inj.nodes[0].Host, 1, inj.draw)
				release := c.began(func() {
					if inj.fault.Mode == leaderStops && !c.ended {
						c.began(inj.pauseFor(leaderPause, inj.ofRole("leader", shard)))
					}
					inj.releaseHeld(held)
				})
				inj.Timeline.After(seconds(inj.fault.Amount), release)
			})
	}))
	return c.end
}
