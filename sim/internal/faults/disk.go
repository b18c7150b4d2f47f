package faults

import (
	"cmp"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/schedule"
)

func diskFaults() map[string]class {
	// failing returns a class in which disk calls fail. The fault's Amount is the probability that
	// a call fails.
	failing := func(line string, call func(inj *injection) func(disk.Call) (disk.Verdict, bool)) class {
		return class{
			line: line, tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(50*time.Millisecond, 6*time.Second),
					Amount: []float64{0.02, 0.2, 1}[d.IntN(3)],
				}
			},
			inject: func(inj *injection) func() { return inj.failCalls(call(inj)) },
		}
	}
	return map[string]class{
		"slow-disk": {
			line: "each sync takes longer, by 2 ms to 1 s; or each read or each write, by up to a tenth of that",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(time.Second, 15*time.Second),
					Amount: time.Duration(d.Between(2*time.Millisecond, time.Second)).Seconds(),
					Mode:   d.Of("sync", "sync", "read", "write"),
				}
				if f.Mode != "sync" {
					f.Amount /= 10 // reads and writes are much more frequent than syncs
				}
				return f
			},
			inject: slowDisk,
		},
		"disk-stall": {
			line: "one sync, read or write takes up to 20 s",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				hangs := d.Between(500*time.Millisecond, 20*time.Second)
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    hangs,
					Amount: time.Duration(hangs).Seconds(),
					Mode:   d.Of("sync", "sync", "write", "read"),
				}
			},
			inject: diskStall,
		},
		"stall-cut": {
			line: "a leader's sync hangs while it is cut off from the other nodes, but not from clients. " +
				"It loses the leadership while it has entries that are not synced",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				hangs := d.Between(time.Second, 12*time.Second)
				return schedule.Fault{
					Nodes:  []string{"leader:" + d.ShardName()},
					For:    hangs,
					Amount: time.Duration(hangs).Seconds() * (0.7 + 0.5*d.Float64()),
					Mode:   "sync",
				}
			},
			inject: func(inj *injection) func() {
				heal := inj.isolate(inj.nodes, "both")
				return allOf([]func(){heal, diskStall(inj)})
			},
		},
		"sync-error": {
			line: "one sync fails with EIO. In some cases a later sync saves the data; " +
				"in others later syncs succeed, but the data is lost, as on Linux (known as fsyncgate)",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(100*time.Millisecond, 8*time.Second),
					Mode:  d.Of("forgotten", "kept"),
					Bytes: 1 + int64(d.IntN(20)),
				}
			},
			inject: syncError,
		},
		"write-error": failing("writes fail with EIO; a part of the data may have been written",
			func(inj *injection) func(disk.Call) (disk.Verdict, bool) {
				return func(c disk.Call) (disk.Verdict, bool) {
					if c.Kind != disk.Write || inj.draw.Float64() >= inj.fault.Amount {
						return disk.Verdict{}, false
					}
					return disk.Verdict{Errno: disk.EIO, Partial: inj.draw.IntN(c.Bytes + 1)}, true
				}
			}),
		"read-error": failing("reads fail with EIO", func(inj *injection) func(disk.Call) (disk.Verdict, bool) {
			return func(c disk.Call) (disk.Verdict, bool) {
				return disk.Verdict{Errno: disk.EIO}, c.Kind == disk.Read && inj.draw.Float64() < inj.fault.Amount
			}
		}),
		"name-error": failing("files cannot be created, renamed or removed: EIO",
			func(inj *injection) func(disk.Call) (disk.Verdict, bool) {
				return func(c disk.Call) (disk.Verdict, bool) {
					name := c.Kind == disk.Create || c.Kind == disk.Rename || c.Kind == disk.Remove ||
						c.Kind == disk.SyncDirectory
					return disk.Verdict{Errno: disk.EIO}, name && inj.draw.Float64() < inj.fault.Amount
				}
			}),
		"short-io": failing("reads and writes handle fewer bytes than requested and report the smaller number",
			func(inj *injection) func(disk.Call) (disk.Verdict, bool) {
				return func(c disk.Call) (disk.Verdict, bool) {
					if (c.Kind != disk.Read && c.Kind != disk.Write) || c.Bytes < 2 ||
						inj.draw.Float64() >= inj.fault.Amount {
						return disk.Verdict{}, false
					}
					return disk.Verdict{Short: 1 + inj.draw.IntN(c.Bytes-1)}, true
				}
			}),
		"disk-full": {
			line: "a disk is full or almost full for a while: ENOSPC",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				nodes := d.OneNode()
				if d.IntN(2) == 0 {
					nodes = []string{"leader:" + d.ShardName()}
				}
				return schedule.Fault{
					Nodes: nodes,
					For:   d.Between(500*time.Millisecond, 12*time.Second),
					Bytes: d.Count(1, 200_000),
				}
			},
			inject: diskFull,
		},
	}
}

// failCalls lets call decide the results of the nodes' disk accesses, until end is called. Each
// access that call decides counts as an effect of the fault.
func (inj *injection) failCalls(call func(disk.Call) (disk.Verdict, bool)) (end func()) {
	counted := func(c disk.Call) (disk.Verdict, bool) {
		v, decided := call(c)
		if decided {
			inj.countEffect()
		}
		return v, decided
	}
	var ends []func()
	for _, n := range inj.nodes {
		ends = append(ends, inj.Rules.AddDisk(&cluster.DiskRule{Node: n, Call: counted}))
	}
	return allOf(ends)
}

// delayCalls makes disk accesses slower for a while.
func (inj *injection) delayCalls(delay func(disk.Kind) time.Duration) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		ends = append(ends, inj.Rules.AddDisk(&cluster.DiskRule{
			Node: n,
			Delay: func(kind disk.Kind, _ string, _ int) time.Duration {
				d := delay(kind)
				if d > 0 {
					inj.countEffect()
				}
				return d
			},
		}))
	}
	return allOf(ends)
}

// slowDisk slows down the kind of disk call that the fault's Mode names. The default is sync.
func slowDisk(inj *injection) func() {
	slow := cmp.Or(inj.fault.Mode, disk.Sync.String())
	return inj.delayCalls(func(kind disk.Kind) time.Duration {
		if kind.String() != slow {
			return 0
		}
		return seconds(inj.fault.Amount * (0.5 + inj.draw.Float64()))
	})
}

func diskStall(inj *injection) func() {
	stalled := false
	return inj.delayCalls(func(kind disk.Kind) time.Duration {
		if stalled || kind.String() != inj.fault.Mode {
			return 0
		}
		stalled = true
		return seconds(inj.fault.Amount)
	})
}

// syncError makes the n-th sync fail, where n is the fault's Bytes and counts from 1.
func syncError(inj *injection) func() {
	left := inj.fault.Bytes
	return inj.failCalls(func(c disk.Call) (disk.Verdict, bool) {
		if c.Kind != disk.Sync {
			return disk.Verdict{}, false
		}
		left--
		return disk.Verdict{Errno: disk.EIO, Dropped: inj.fault.Mode == "forgotten"}, left == 0
	})
}

func diskFull(inj *injection) func() {
	sum := func() (refused int64) {
		for _, n := range inj.nodes {
			refused += n.Disk.Refused
		}
		return refused
	}
	var ends []func()
	for _, n := range inj.nodes {
		ends = append(ends, inj.Rules.AddDisk(&cluster.DiskRule{Node: n, Capacity: n.Disk.Used() + inj.fault.Bytes}))
	}
	return inj.countIfGrown(sum, allOf(ends))
}
