package shardrouter

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Local returns the replica of a shard in this process, if there is one.
func (d *Directory) Local(shard wire.Shard) (kv.Target, bool) {
	if d.local == nil {
		return kv.Target{}, false
	}
	return d.local.Target(shard)
}

// Locals returns all replicas in this process, by shard.
func (d *Directory) Locals() []kv.Target {
	if d.local == nil {
		return nil
	}
	return d.local.Targets()
}

// Targets returns the known voters of a shard.
func (d *Directory) Targets(shard wire.Shard) []kv.Target {
	members := d.Routing().Members[shard]
	targets := make([]kv.Target, len(members))
	for i, m := range members {
		targets[i] = d.TargetFor(shard, m)
	}
	if local, ok := d.Local(shard); ok && len(targets) == 0 {
		targets = append(targets, local)
	}
	return targets
}

// readTargets returns the known voters and read replicas of a shard.
func (d *Directory) readTargets(shard wire.Shard) []kv.Target {
	targets := d.Targets(shard)
	for _, m := range d.Routing().Table.ReadReplicas[shard] {
		if to := d.TargetFor(shard, d.locate(m)); !slices.Contains(targets, to) {
			targets = append(targets, to)
		}
	}
	return targets
}

// TargetFor returns the replica of a shard at one of its members.
func (d *Directory) TargetFor(shard wire.Shard, m wire.Member) kv.Target {
	if local, ok := d.Local(shard); ok && m.ID == d.name {
		return local
	}
	return d.peers.Replica(shard, m.ID, m.PeerAddress)
}

// targetOf finds the replica of a shard on one node.
func (d *Directory) targetOf(shard wire.Shard, node string) (kv.Target, bool) {
	if node == "" {
		return kv.Target{}, false
	}
	if local, ok := d.Local(shard); ok && node == d.name {
		return local, true
	}
	for _, m := range d.Routing().Members[shard] {
		if m.ID == node {
			return d.TargetFor(shard, m), true
		}
	}
	return kv.Target{}, false
}

// Node returns a handle for calling a node of the cluster at its current address.
func (d *Directory) Node(n wire.Node) kv.Node {
	return d.peers.Node(n.Name, d.locate(kv.MemberOf(n)).PeerAddress)
}

// NodeAt returns a handle for calling the node at a peer address. If name is "", any node at that
// address is accepted.
func (d *Directory) NodeAt(name, address string) kv.Node { return d.peers.Node(name, address) }

// SetSelf records the description with which the local node registers itself.
func (d *Directory) SetSelf(self wire.Node) { d.self.Store(&self) }

// Self is the local node; nil before it has joined.
func (d *Directory) Self() *wire.Node { return d.self.Load() }

// Member returns the current addresses of a node, if they are known.
func (d *Directory) Member(name string) (wire.Member, bool) {
	n, known := d.Routing().Node(name)
	n.Name = name
	now := d.locate(kv.MemberOf(n))
	return now, known || now.PeerAddress != ""
}

// locate returns node with its current addresses. Config.Addresses takes precedence, followed by
// the results of the address search.
func (d *Directory) locate(node wire.Member) wire.Member {
	if now, known := d.addresses[node.ID]; known {
		return now
	}
	if all := d.newAddresses.Load(); all != nil {
		if found, known := (*all)[node.ID]; known {
			return found.now
		}
	}
	return node
}

// newAddress is the address of a node that has moved but has not yet registered its new address.
type newAddress struct {
	old string // the node's peer address in the slot table, or "" if the table does not list the node
	now wire.Member
}

// setNewAddresses takes the result of an addressSearch.
func (d *Directory) setNewAddresses(found map[string]newAddress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.keepUnregistered(found, d.Routing())
	next := *d.Routing()
	next.Members = d.mergeMembers(next.Table)
	d.current.Store(&next)
}

// keepUnregistered stores found in d.newAddresses, except for nodes whose address in the slot table
// has changed since they were found. The caller must hold d.mu.
func (d *Directory) keepUnregistered(found map[string]newAddress, routing *kv.Routing) {
	found = maps.Clone(found)
	maps.DeleteFunc(found, func(name string, a newAddress) bool {
		listed, _ := routing.Node(name)
		return listed.PeerAddress != a.old
	})
	if len(found) == 0 {
		d.newAddresses.Store(nil)
		return
	}
	d.newAddresses.Store(&found)
}
