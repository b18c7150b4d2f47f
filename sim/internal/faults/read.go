package faults

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/schedule"
)

// readDamage lists the faults that corrupt a single read: the file is correct, but the process gets
// wrong data. A process reads the most while it starts, so these faults kill and restart it. If the
// chosen read does not happen during the start, a later read is corrupted, as long as the fault
// lasts.
func readDamage() map[string]class {
	// The fault ends before the node can become leader. Otherwise the wrong bit could be in a
	// snapshot that the node sends, and the follower, not the node itself, would detect it.
	flip := func(line string, tier Tier, mark func(n *cluster.Node, what string), modes ...string) class {
		return class{
			line: line, tier: tier,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(50*time.Millisecond, 250*time.Millisecond),
					Amount: d.Float64(),
					Mode:   d.Of(modes...),
				}
			},
			inject: func(inj *injection) func() { return flipRead(inj, mark) },
		}
	}
	return map[string]class{
		"read-flip": flip("when a node starts, it reads one wrong bit, once, from a snapshot or from identity.json; "+
			"the file itself is correct",
			Detectable, func(n *cluster.Node, what string) { n.Damage = what }, "snapshots", "identity.json"),
		// A node checks its log when it starts, and then reads the log again. During the second
		// read, a checksum detects a wrong bit in an entry, and the node exits. But nothing
		// verifies bbolt's pages, the term or the vote at that point, and damage to the last frame
		// of the journal may look like a torn write. This fault is therefore beyond what Raft
		// tolerates.
		"log-read-flip": flip(
			"when a node starts, it reads one wrong bit, once, from raft.db or the journal; the file itself is correct",
			Beyond, func(n *cluster.Node, _ string) { n.BeyondRaft = true }, logFile, journalFile),
		"stale-read": {
			line: "when a node starts, it reads one sector of its log as it was some time ago, once; " +
				"the file itself is correct",
			tier: Beyond,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(time.Second, 8*time.Second),
					Amount: d.Float64(),
					Mode:   drawLogFile(d),
				}
			},
			inject: staleRead,
		},
	}
}

const (
	logFile     = "raft.db" // has the term, the vote and the older entries of a replica
	journalFile = nodedisk.JournalName
)

func drawLogFile(d *schedule.Drawer) string { return d.Of(journalFile, journalFile, logFile) }

// flipRead inverts one bit of a read.
func flipRead(inj *injection, mark func(n *cluster.Node, what string)) (end func()) {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	end = inj.alterRead(n, func(_ disk.Call, p []byte, at int) string {
		p[at] ^= 1 << inj.draw.IntN(8)
		return "a bit flipped"
	}, func(what string) { mark(n, what) })
	inj.Supervisor.RestartProcess(n)
	return end
}

// staleRead copies the disk now, and restarts the process in the middle of the fault.
func staleRead(inj *injection) (end func()) {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	image := n.Disk.Clone()
	image.Watch = nil
	sector := drawSector(inj)
	over := false
	end = func() { over = true }
	inj.Timeline.After(time.Duration(inj.fault.For)/2, func() {
		if over || n.HasLostDisk() || n.Swapped {
			return
		}
		end = inj.alterRead(n, func(c disk.Call, p []byte, at int) string {
			return restoreOldSector(image, c, p, at, sector)
		}, func(string) { n.BeyondRaft = true })
		inj.Supervisor.RestartProcess(n)
	})
	return func() { end() }
}

// restoreOldSector replaces one sector of p, the data that was read, with its old content from
// image. It picks the first sector that has changed, starting with the sector that contains p[at].
func restoreOldSector(image *disk.Disk, c disk.Call, p []byte, at int, sector int64) string {
	f, errno := image.Open(c.Path, disk.Open{})
	if errno != 0 {
		return ""
	}
	old := make([]byte, len(p)) // zeros after the old end, as in a file that has grown
	_, _ = f.ReadAt(old, c.Offset)
	end := c.Offset + int64(len(p))
	for start := (c.Offset + int64(at)) / sector * sector; start < end; start += sector {
		from, to := max(start-c.Offset, 0), min(start+sector, end)-c.Offset
		if !bytes.Equal(p[from:to], old[from:to]) {
			copy(p[from:to], old[from:to])
			return fmt.Sprintf("%d stale bytes", to-from)
		}
	}
	return ""
}

// readsAtStart estimates how many times a node reads the given files in full when it starts. If the
// estimate is too high, most faults wait for a read that never comes.
func readsAtStart(files string) float64 {
	switch files {
	case "identity.json":
		return 1
	case "snapshots": // to check it, and to restore it
		return 2
	}
	return 4 // the log: three times to map it, and once page by page
}

// alterRead corrupts one read of the files whose path contains the fault's Mode. The fault's
// Amount, from 0 to 1, selects one of the bytes that a node reads when it starts. alterRead
// corrupts the read that contains this byte or, if change has no effect there, the next read for
// which it does.
//
// change gets the data and the position of the byte. It returns a description of what it did, or ""
// if it changed nothing. The description is passed to mark, together with the name of the file.
func (inj *injection) alterRead(
	n *cluster.Node, change func(c disk.Call, p []byte, at int) string, mark func(what string),
) (end func()) {
	var total int64
	for _, e := range n.Disk.Files(cluster.DataDir) {
		if strings.Contains(e.Name, inj.fault.Mode) {
			total += e.Size
		}
	}
	left, done := int64(inj.fault.Amount*readsAtStart(inj.fault.Mode)*float64(total)), false
	alter := func(c disk.Call, p []byte) {
		at := min(left, int64(len(p)))
		if left -= at; done || at == int64(len(p)) || !inj.Topology.MayLoseDisk(n) {
			return
		}
		if what := change(c, p, int(at)); what != "" {
			done = true
			what = fmt.Sprintf("%s in a read of %s, %d bytes at %d, from byte %d on",
				what, c.Path, len(p), c.Offset, at)
			inj.countEffect()
			inj.Journal.LogEvent("%s: %s", n.Name, what)
			mark(what)
		}
	}
	return inj.Rules.AddDisk(&cluster.DiskRule{Node: n, Call: func(c disk.Call) (disk.Verdict, bool) {
		if done || c.Kind != disk.Read || !strings.Contains(c.Path, inj.fault.Mode) {
			return disk.Verdict{}, false
		}
		return disk.Verdict{Alter: func(p []byte) { alter(c, p) }}, true
	}})
}
