package sim

import (
	"errors"
	"fmt"
	"maps"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// monitor checks the Raft messages and the disks.
type monitor struct {
	simulation    *Simulation
	tap           *tap.Tap
	images        map[replica]*nodedisk.Image // durable data at the last crash
	records       map[*Node]*nodedisk.Node    // the same for node.json
	diskSnapshots []seenSnapshot
	onStart       func(node string) // if set, called at each start of a node
}

func newMonitor(w *Simulation) *monitor {
	m := &monitor{simulation: w, images: map[replica]*nodedisk.Image{}, records: map[*Node]*nodedisk.Node{}}
	m.tap = tap.New(tap.Config{Fail: w.fail, Voters: firstVoters(w.Shards, w.Nodes), PeerPort: peerPort, Message: w.nemesis.message, Signal: w.nemesis.signal, Durable: func(shard uint32, node string) (nodedisk.Image, error) {
		return replica{int(shard), w.node(tap.NodeOf(node))}.image()
	}})
	w.network.Tap, w.network.Fate = m.tap, w.nemesis.takeFate
	return m
}

// image reads the part of the replica's folder that would survive a power loss now.
func (r replica) image() (nodedisk.Image, error) {
	return nodedisk.Read(nodedisk.Folder(r.node.disk.Durable(), dataFolder+"/"+nodedisk.ReplicaFolder(uint32(r.shard))))
}

// reach counts all rare situations.
func (m *monitor) reach() map[string]int {
	all := maps.Clone(m.simulation.reached)
	for id, n := range m.tap.Reach() {
		all[id] += n
	}
	return all
}

// started is called when a node starts. If its disk is damaged, its earlier promises no longer
// count.
func (m *monitor) started(n *Node) {
	if m.onStart != nil {
		m.onStart(n.Name)
	}
	if n.isDamaged() {
		delete(m.records, n)
	}
	for _, shard := range m.simulation.shardNumbers() {
		m.tap.Started(uint32(shard), n.Name)
		if n.damage != damageWiped { // see wiped
			m.tap.SetWrongDisk(uint32(shard), n.Name, n.swapped)
		}
		if n.isDamaged() {
			m.forget(replica{shard, n})
		}
	}
}

// wiped is called when a node has lost its disk. The replicas that it had must not take part again;
// the cluster may give it new ones.
func (m *monitor) wiped(n *Node) {
	for _, shard := range m.simulation.shardNumbers() {
		m.tap.SetWrongDisk(uint32(shard), n.Name, true)
	}
}

// forget removes the promises of a replica whose disk is damaged.
func (m *monitor) forget(r replica) {
	m.tap.Forget(uint32(r.shard), r.node.Name)
	delete(m.images, r)
}

// crashed checks the durable data of a node that has crashed. It ignores disks that a fault has
// damaged, because the node itself must detect that.
func (m *monitor) crashed(n *Node) {
	if !n.isDamaged() {
		m.checkRecord(n)
	}
	for _, shard := range m.simulation.shardNumbers() {
		switch r := (replica{shard, n}); {
		case n.isDamaged():
			m.forget(r)
		case m.records[n].IsRemoved(uint32(shard)): // what is left of its files is deleted later
			delete(m.images, r)
		default:
			m.checkDisk(r)
		}
	}
}

func (m *monitor) checkRecord(n *Node) {
	files := nodedisk.Folder(n.disk.Durable(), dataFolder)
	now, err := nodedisk.ReadNode(files)
	if err != nil {
		m.simulation.fail("disk-readable", fmt.Sprintf("%s after a crash: %v", n.Name, err))
		return
	}
	for _, p := range nodedisk.CheckNode(m.records[n], now, files) {
		m.simulation.fail(p.Oracle, n.Name+": "+p.Detail)
	}
	m.records[n] = now
}

func (m *monitor) checkDisk(r replica) {
	now, err := r.image()
	if corrupt := (*nodedisk.Corrupt)(nil); errors.As(err, &corrupt) {
		m.simulation.fail("disk-readable", fmt.Sprintf("%s after a crash: %v", r, corrupt))
		return
	}
	if now.Identity == nil && !now.HasLog { // there is no such replica: checkRecord checks that
		delete(m.images, r)
		return
	}
	id := r.node.Name
	if now.Identity != nil {
		id = now.Identity.Node
	}
	m.tap.Audit(uint32(r.shard), id, now)
	var before nodedisk.Image
	if old := m.images[r]; old != nil && (old.Identity == nil || old.Identity.Node == id) {
		before = *old
	}
	// The log of a shard that was split off begins at entry 2. What comes before, the replica takes
	// from that of the parent until it has a snapshot.
	continuesParent := r.shard >= m.simulation.Shards && now.First == 2
	for _, p := range nodedisk.Check(before, now) {
		if p.Oracle == "disk-hole" && continuesParent {
			continue
		}
		m.simulation.fail(p.Oracle, fmt.Sprintf("%s: %s", r, p.Detail))
	}
	m.addDiskSnapshots(r, &now)
	m.images[r] = &now
}
