package oracles

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/store"
)

// diskChecker checks the disks of nodes that have crashed. It is a cluster.Observer.
type diskChecker struct {
	*cluster.Cluster
	images        map[cluster.Replica]*nodedisk.Image // durable data at the last crash
	records       map[*cluster.Node]*nodedisk.Node    // the same for node.json
	diskSnapshots []seenSnapshot
}

// addDiskSnapshots saves the snapshots on a disk, each only once.
func (m *diskChecker) addDiskSnapshots(r cluster.Replica, image *nodedisk.Image) {
	for _, s := range image.Snapshots {
		name := fmt.Sprintf("the snapshot %s of %s", s.ID, r)
		if !s.Good || slices.ContainsFunc(m.diskSnapshots, func(k seenSnapshot) bool { return k.source == name }) {
			continue
		}
		machine := store.New()
		if err := machine.Restore(bytes.NewReader(s.State)); err != nil {
			m.Journal.Fail("disk-snapshot",
				fmt.Sprintf("%s has the checksum of its description and can't be restored: %v", name, err))
			continue
		}
		m.diskSnapshots = append(m.diskSnapshots, seenSnapshot{
			name, wire.Shard(r.Shard), s.Index, machine.View(), m.Timeline.Now(),
		})
	}
}

// Started is called when a node starts. If the node's disk is damaged, the oracles forget what the
// node had promised before, such as its votes and acknowledged entries.
func (m *diskChecker) Started(n *cluster.Node) {
	if n.IsDamaged() {
		delete(m.records, n)
	}
	for _, shard := range m.Topology.ShardNumbers() {
		m.Tap.Started(wire.Shard(shard), n.Name)
		if n.Damage != cluster.DamageWiped { // see Wiped
			m.Tap.SetWrongDisk(wire.Shard(shard), n.Name, n.Swapped)
		}
		if n.IsDamaged() {
			m.forget(cluster.Replica{Shard: shard, Node: n})
		}
	}
}

// Wiped is called when a node has lost its disk. The replicas that it had must not take part again;
// the cluster may give it new ones.
func (m *diskChecker) Wiped(n *cluster.Node) {
	for _, shard := range m.Topology.ShardNumbers() {
		m.Tap.SetWrongDisk(wire.Shard(shard), n.Name, true)
	}
}

// forget makes the oracles forget the votes and acknowledgements of a replica whose disk is
// damaged.
func (m *diskChecker) forget(r cluster.Replica) {
	m.Tap.Forget(wire.Shard(r.Shard), r.Node.Name)
	delete(m.images, r)
}

// Crashed checks the durable data of a node that has crashed. It ignores disks that a fault has
// damaged, because the node itself must detect that.
func (m *diskChecker) Crashed(n *cluster.Node) {
	if !n.IsDamaged() {
		m.checkRecord(n)
		m.reachedByJournal(n)
	}
	for _, shard := range m.Topology.ShardNumbers() {
		switch r := (cluster.Replica{Shard: shard, Node: n}); {
		case n.IsDamaged():
			m.forget(r)
		case m.records[n].IsRemoved(wire.Shard(shard)): // what is left of its files is deleted later
			delete(m.images, r)
		default:
			m.checkDisk(r)
		}
	}
}

func (m *diskChecker) checkRecord(n *cluster.Node) {
	files := nodedisk.Directory(n.Disk.Durable(), cluster.DataDir)
	now, err := nodedisk.ReadNode(files)
	if err != nil {
		m.Journal.Fail("disk-readable", fmt.Sprintf("%s after a crash: %v", n.Name, err))
		return
	}
	for _, p := range nodedisk.CheckNode(m.records[n], now, files) {
		m.Journal.Fail(p.Oracle, n.Name+": "+p.Detail)
	}
	m.records[n] = now
}

func (m *diskChecker) checkDisk(r cluster.Replica) {
	now, err := r.Image()
	if corrupt := (*nodedisk.Corrupt)(nil); errors.As(err, &corrupt) {
		m.Journal.Fail("disk-readable", fmt.Sprintf("%s after a crash: %v", r, corrupt))
		return
	}
	if now.Identity == nil && !now.HasLog { // the replica does not exist; checkRecord checks whether it should
		delete(m.images, r)
		return
	}
	id := r.Node.Name
	if now.Identity != nil {
		id = now.Identity.Node
	}
	m.Tap.Audit(wire.Shard(r.Shard), id, now)
	var before nodedisk.Image
	if old := m.images[r]; old != nil && (old.Identity == nil || old.Identity.Node == id) {
		before = *old
	}
	// The log of a shard that was created by a split begins at entry 2. Until the replica has a
	// snapshot, it takes its earlier state from the parent shard's replica, so the missing entry is
	// not a hole.
	continuesParent := r.Shard >= m.Schedule.Shards && now.First == 2
	for _, p := range nodedisk.Check(before, now) {
		if p.Oracle == "disk-hole" && continuesParent {
			continue
		}
		m.Journal.Fail(p.Oracle, fmt.Sprintf("%s: %s", r, p.Detail))
	}
	m.addDiskSnapshots(r, &now)
	m.images[r] = &now
}
