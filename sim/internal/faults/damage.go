package faults

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/schedule"
)

// damageFaults lists the faults that damage a disk while its node is down. At most a minority of a
// shard is ever damaged. The node must refuse to serve, and the checks then ignore it.
func damageFaults() map[string]class {
	draw := func(d *schedule.Drawer) schedule.Fault {
		return schedule.Fault{
			Nodes:  d.OneNode(),
			For:    d.Between(100*time.Millisecond, 4*time.Second),
			Amount: d.Float64(),
			Mode:   d.Of(logFile, logFile, journalFile, journalFile, "snapshots", "identity.json", nodeRecord, ""),
		}
	}
	// atRest returns a class that crashes a node, damages its disk, and starts the node again.
	atRest := func(line string, damage func(n *cluster.Node, inj *injection) string) class {
		return class{
			line:   line,
			tier:   Detectable,
			draw:   draw,
			inject: func(inj *injection) func() { return inj.damageWhileDown(damage) },
		}
	}
	all := map[string]class{
		"bit-flip": atRest("one bit of a file changes while the node is down", flipBit),
		"record-flip": atRest(
			"one bit of node.json, which names the node's cluster and its replicas, changes while the node is down",
			flipRecord),
		"truncation": atRest("the end of a file is lost while the node is down",
			func(n *cluster.Node, inj *injection) string {
				e, ok := pickFile(n, inj)
				if !ok || !n.Disk.Cut(e.Name, int64(inj.fault.Amount*float64(e.Size))) {
					return ""
				}
				return e.Name + " truncated"
			}),
		"vanished-file": atRest("a file is missing when the node starts again",
			func(n *cluster.Node, inj *injection) string {
				e, ok := pickFile(n, inj)
				if !ok || !n.Disk.Vanish(e.Name) {
					return ""
				}
				return e.Name + " gone"
			}),
		"wiped-disk": {
			line: "a node comes back with an empty disk and its old name: its old replicas must not take part again, " +
				"and the cluster gives it new ones",
			tier: Detectable, draw: draw, inject: wipe,
		},
		"swapped-disks": {
			line: "two nodes come back with each other's disks, and later with their own",
			tier: Detectable,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.Pair(), For: d.Between(2*time.Second, 6*time.Second)}
			},
			inject: swapDisks,
		},
		"old-image": {
			line: "a node comes back with an old copy of its disk, so it has forgotten votes and acknowledgements",
			tier: Beyond, draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(time.Second, 10*time.Second)}
			},
			inject: oldImage,
		},
	}
	maps.Copy(all, readDamage())
	for id, what := range map[string]disk.Kind{"lying-sync": disk.Sync, "lost-write": disk.Write} {
		all[id] = class{
			line: "a disk reports that a " + what.String() + " succeeded but keeps nothing of it; then the power fails",
			tier: Beyond,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(100*time.Millisecond, 5*time.Second),
					Amount: []float64{0.1, 1}[d.IntN(2)],
				}
			},
			inject: func(inj *injection) func() { return inj.fakeSuccess(what) },
		}
	}
	all["misdirected-write"] = class{
		line: "a write goes to a wrong place in its file and overwrites what is there; then the power fails, " +
			"and the node reads the damaged file",
		tier: Beyond,
		draw: func(d *schedule.Drawer) schedule.Fault {
			return schedule.Fault{
				Nodes: d.OneNode(),
				For:   d.Between(100*time.Millisecond, 5*time.Second),
				Mode:  d.Of(logFile, journalFile, ""),
				Bytes: 1 + int64(d.IntN(20)),
			}
		},
		inject: misdirect,
	}
	return all
}

// nodeRecord is the file that names a node's cluster and its replicas.
const nodeRecord = "node.json"

// flipRecord inverts a bit of the node's record. It never only changes the case of a letter,
// because the names of JSON fields may have any case.
func flipRecord(n *cluster.Node, inj *injection) string {
	name := cluster.DataDir + "/" + nodeRecord
	text := n.Disk.Durable()[name]
	if !bytes.Contains(text, []byte(`"created": true`)) {
		return "" // a field that is false may be missing, so damage to its name need not be detected
	}
	bit := []uint{0, 1, 2, 3, 4, 6, 7}[inj.draw.IntN(7)]
	n.MustRefuse = n.Disk.Flip(name, int64(inj.fault.Amount*float64(len(text))), bit)
	return "a bit of " + name + " flipped"
}

func flipBit(n *cluster.Node, inj *injection) string {
	e, ok := pickFile(n, inj)
	offset := int64(inj.draw.Float64() * float64(e.Size))
	if e.Name == cluster.JournalPath {
		offset, ok = drawJournalOffset(n.Disk.Durable()[e.Name], inj)
	}
	if !ok || !n.Disk.Flip(e.Name, offset, uint(inj.draw.IntN(8))) {
		return ""
	}
	return "a bit of " + e.Name + " flipped"
}

// drawJournalOffset returns the offset of a random byte of the journal to damage. It skips zero
// bytes, because most of them are padding. It also skips bytes whose damage would look like a torn
// write, because such damage is outside the fault model.
func drawJournalOffset(file []byte, inj *injection) (offset int64, ok bool) {
	j, err := nodedisk.ReadJournal(file)
	if err != nil {
		return 0, false
	}
	candidates := 0
	for at, b := range file {
		if b != 0 && !j.LooksTorn(int64(at)) {
			if candidates++; inj.draw.IntN(candidates) == 0 {
				offset = int64(at)
			}
		}
	}
	return offset, true
}

// lacksJournal reports whether a replica of the node needs a journal that cannot be read.
func lacksJournal(n *cluster.Node) bool {
	record, _ := nodedisk.ReadNode(nodedisk.Directory(n.Disk.Durable(), cluster.DataDir))
	return record != nil && slices.ContainsFunc(record.Replicas, func(r nodedisk.Replica) bool {
		_, err := cluster.Replica{Shard: int(r.Shard), Node: n}.Image()
		var corrupt *nodedisk.Corrupt
		return !r.Removed && errors.As(err, &corrupt) && corrupt.File == journalFile
	})
}

// pickFile returns a random non-empty data file of the node whose path contains the fault's Mode.
// It returns false if there is none.
func pickFile(n *cluster.Node, inj *injection) (disk.Entry, bool) {
	var some []disk.Entry
	for _, e := range n.Disk.Files(cluster.DataDir) {
		if e.Size > 0 && strings.Contains(e.Name, inj.fault.Mode) && !strings.HasSuffix(e.Name, "reserve") {
			some = append(some, e)
		}
	}
	if len(some) == 0 {
		return disk.Entry{}, false
	}
	return some[inj.draw.IntN(len(some))], true
}

// diskToLose returns the first node of the fault whose disk may be damaged, or nil.
func (inj *injection) diskToLose() *cluster.Node {
	for _, n := range inj.nodes {
		if inj.Topology.MayLoseDisk(n) {
			return n
		}
	}
	return nil
}

func (inj *injection) damageWhileDown(damage func(n *cluster.Node, inj *injection) string) (end func()) {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	up := inj.Supervisor.PowerOff(n)
	if what := damage(n, inj); what != "" {
		inj.countEffect()
		n.Damage = what
		inj.Journal.LogEvent("%s: %s", n.Name, what)
		if strings.Contains(what, cluster.JournalPath) && lacksJournal(n) {
			n.LacksJournal = true
			inj.Journal.Reach("journal damaged")
		}
	}
	return up
}

func wipe(inj *injection) func() {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	inj.countEffect()
	return inj.Supervisor.WipeDisk(n)
}

func swapDisks(inj *injection) func() {
	if len(inj.nodes) < 2 || inj.nodes[0] == inj.nodes[1] || inj.nodes[0].HasLostDisk() || inj.nodes[1].HasLostDisk() ||
		inj.nodes[0].Swapped || inj.nodes[1].Swapped {
		return nil
	}
	a, b := inj.nodes[0], inj.nodes[1]
	exchange := func(swapped bool) {
		upA, upB := inj.Supervisor.PowerOff(a), inj.Supervisor.PowerOff(b)
		a.Disk.Swap(b.Disk)
		a.Swapped, b.Swapped = swapped, swapped
		inj.Timeline.After(50*time.Millisecond, func() {
			upA()
			upB()
		})
	}
	inj.countEffect()
	exchange(true)
	return func() { exchange(false) }
}

// oldImage copies the disk now and restores the copy at the end.
func oldImage(inj *injection) func() {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	image := n.Disk.Clone()
	return func() {
		up := inj.Supervisor.PowerOff(n)
		n.Disk.Restore(image)
		n.BeyondRaft = true
		inj.countEffect()
		up()
	}
}

// fakeSuccess makes disk calls of the given kind report success without making their data durable.
// A power loss at the end of the fault destroys that data.
func (inj *injection) fakeSuccess(kind disk.Kind) (end func()) {
	return inj.failSilently(func(_ *cluster.Node, c disk.Call) (disk.Verdict, bool) {
		return disk.Verdict{NotDurable: true}, c.Kind == kind && inj.draw.Float64() < inj.fault.Amount
	})
}

// failSilently makes disk calls report success although they do something else. A power loss at the
// end makes this visible.
func (inj *injection) failSilently(call func(*cluster.Node, disk.Call) (disk.Verdict, bool)) (end func()) {
	n := inj.diskToLose()
	if n == nil {
		return nil
	}
	inj.nodes = []*cluster.Node{n}
	stop := inj.failCalls(func(c disk.Call) (disk.Verdict, bool) {
		if !n.BeyondRaft && !inj.Topology.MayLoseDisk(n) {
			// check again, because another node may have lost its disk since the fault began
			return disk.Verdict{}, false
		}
		v, decided := call(n, c)
		n.BeyondRaft = n.BeyondRaft || decided
		return v, decided
	})
	return func() {
		stop()
		inj.Supervisor.PowerOff(n)()
	}
}

// misdirect makes one write go to a wrong offset in its file. It affects the n-th write to a file
// whose path contains the fault's Mode, where n is the fault's Bytes.
func misdirect(inj *injection) (end func()) {
	left := inj.fault.Bytes
	return inj.failSilently(func(n *cluster.Node, c disk.Call) (disk.Verdict, bool) {
		if left <= 0 || c.Kind != disk.Write || !strings.Contains(c.Path, inj.fault.Mode) {
			return disk.Verdict{}, false
		}
		info, _ := n.Disk.Stat(c.Path)
		to := anotherSector(inj, c, info.Size)
		if left--; left > 0 || to == c.Offset {
			left = max(left, 1) // if no other offset was found, try the next write
			return disk.Verdict{}, false
		}
		left = 0
		inj.Journal.LogEvent("%s: a write of %d bytes to %s at %d goes to %d", n.Name, c.Bytes, c.Path, c.Offset, to)
		return disk.Verdict{MisdirectTo: &to}, true
	})
}

// anotherSector returns the offset of a random sector of the file at which the write fits. It
// returns the write's own offset if there is no such sector.
func anotherSector(inj *injection, c disk.Call, size int64) int64 {
	sector := drawSector(inj)
	places := (size-int64(c.Bytes))/sector + 1
	if places < 1 || int64(c.Bytes) > size {
		return c.Offset
	}
	return inj.draw.Int64N(places) * sector
}

// drawSector returns a random sector size: 512 bytes, or 4096 bytes, which is the sector size of
// newer disks and also bbolt's page size.
func drawSector(inj *injection) int64 { return disk.SectorBytes << (3 * inj.draw.IntN(2)) }

const wipedFirstNode = "wiped-first-node"

func creationFaults() map[string]class {
	return map[string]class{wipedFirstNode: {
		line: "the first node comes back with an empty disk, cut off from the others: " +
			"first with only itself in --join, then with all, while an administrator repeats 'cluster init'",
		tier: Detectable,
		draw: func(d *schedule.Drawer) schedule.Fault {
			return schedule.Fault{For: d.Between(6*time.Second, 15*time.Second)}
		},
		inject: wipeFirstNode,
	}}
}

func wipeFirstNode(inj *injection) (end func()) {
	inj.nodes = inj.Topology.Founders()[:1]
	if admin := inj.Clients.InitClient; len(inj.Topology.Leaders) == 0 || (admin != nil && !admin.Done) {
		// a pending 'cluster init' could reach the wiped node, whose --join names only itself, and
		// rightly create a second cluster
		return nil
	}
	start := wipe(inj)
	if start == nil {
		return nil
	}
	n, steps := inj.nodes[0], inj.scenario()
	steps.began(inj.isolate(inj.nodes, "both"))
	n.JoinsOnlyItself = true
	start()
	correctJoin := steps.began(func() {
		n.JoinsOnlyItself = false
		inj.Supervisor.PowerOff(n)()
	})
	steps.after(time.Duration(inj.fault.For)/2, func() {
		correctJoin()
		inj.Clients.Start(inj.Clients.Host, n.Endpoint, "-action", "init", "-for",
			time.Duration(inj.fault.For).String())
	})
	return steps.end
}
