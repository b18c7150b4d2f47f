package membership

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
)

// Node is one node of a cluster. Disk is the random id of its data directory. A node with a
// different disk id is a different node, even if it has the same name.
type Node struct {
	Name        string `json:"name"`
	Disk        string `json:"disk"`
	Zone        string `json:"zone,omitempty"`
	NonVoting   bool   `json:"non_voting,omitempty"`
	PeerAddress string `json:"peer_address"` // host:port, resolved at each dial
	APIAddress  string `json:"api_address"`
	Capacity    uint64 `json:"capacity_bytes,omitempty"` // when the cluster was created
}

// Settings are chosen when a cluster is created. Only Replicas can change later, and its current
// value is in the slot table, not here.
type Settings struct {
	ShardCount   uint32 `json:"shard_count"` // at creation
	SlotFunction string `json:"slot_function"`
	// IdempotencyBytes is the memory per shard for write ids and idempotency keys.
	IdempotencyBytes uint64 `json:"idempotency_bytes"`
	Replicas         uint32 `json:"replicas,omitempty"` // voters of each shard; 0: the default
}

// FirstSettings returns the settings with which the slot table starts instead of its defaults, or
// nil if the defaults apply.
func (s Settings) FirstSettings() *store.SettingsChange {
	if s.Replicas == 0 || s.Replicas == store.DefaultReplicas {
		return nil
	}
	return &store.SettingsChange{Replicas: &s.Replicas}
}

// Plan describes a cluster at the time of its creation.
type Plan struct {
	ID string `json:"id"` // random
	Settings
	Nodes  []Node     `json:"nodes"`  // the first one is the proposer
	Shards [][]string `json:"shards"` // by shard: the nodes with a replica, starting with the initial leader
}

// newPlan places the initial shards by the same rules as the balancer, so that no replica has to
// move afterwards.
func newPlan(id string, settings Settings, nodes []Node) Plan {
	p := Plan{ID: id, Settings: settings, Nodes: nodes}
	var candidates []placement.Node
	for _, n := range nodes {
		candidates = append(candidates, placement.Node{
			Name:      n.Name,
			Zone:      n.Zone,
			NonVoting: n.NonVoting,
			Capacity:  int64(n.Capacity),
		})
	}
	for _, s := range placement.Create(candidates, int(settings.ShardCount), int(settings.Replicas)) {
		names := []string{s.Leader}
		for _, name := range s.Voters {
			if name != s.Leader {
				names = append(names, name)
			}
		}
		p.Shards = append(p.Shards, names)
	}
	return p
}

// node returns the node with a name, or the zero Node.
func (p *Plan) node(name string) Node {
	for _, n := range p.Nodes {
		if n.Name == name {
			return n
		}
	}
	return Node{}
}

// hasDisk reports whether one of the nodes has this disk.
func (p *Plan) hasDisk(disk string) bool {
	for _, n := range p.Nodes {
		if n.Disk == disk {
			return true
		}
	}
	return false
}

// Members returns the initial members of each shard.
func (p *Plan) Members() map[wire.Shard][]wire.Member {
	members := map[wire.Shard][]wire.Member{}
	for shard, names := range p.Shards {
		for _, name := range names {
			n := p.node(name)
			members[wire.Shard(shard)] = append(members[wire.Shard(shard)], wire.Member{
				ID:          n.Name,
				PeerAddress: n.PeerAddress,
				APIAddress:  n.APIAddress,
			})
		}
	}
	return members
}

// Disks are the disk ids of all nodes, by name.
func (p *Plan) Disks() map[string]string {
	disks := map[string]string{}
	for _, n := range p.Nodes {
		disks[n.Name] = n.Disk
	}
	return disks
}

// check validates a plan, which may have been received from another node.
func (p *Plan) check() error {
	if p.ID == "" || len(p.Nodes) == 0 || len(p.Shards) != int(p.ShardCount) || p.ShardCount < 1 ||
		p.ShardCount > store.MaxShards {
		return fmt.Errorf("the plan of cluster %q is incomplete", p.ID)
	}
	if _, err := store.ParseSlotFunction(p.SlotFunction); err != nil {
		return err
	}
	if err := wire.CheckReplicas(p.Replicas); err != nil && p.Replicas != 0 {
		return err
	}
	names, disks := map[string]bool{}, map[string]bool{}
	for _, n := range p.Nodes {
		if n.Name == "" || n.Disk == "" || names[n.Name] || disks[n.Disk] {
			return fmt.Errorf("node %q is in the plan twice, or without a name or disk", n.Name)
		}
		names[n.Name], disks[n.Disk] = true, true
	}
	for shard, members := range p.Shards {
		for _, name := range members {
			if !names[name] {
				return fmt.Errorf("shard %d has a replica on node %q, which is not in the plan", shard, name)
			}
		}
	}
	return nil
}
