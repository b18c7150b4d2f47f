package node

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// managerHost implements manager.Host. Init and Invite come from the embedded Member.
type managerHost struct {
	*membership.Member
	cfg      *Config
	replicas *replicaHost
	disk     *raftstore.Disk
	capacity *capacity
}

// Waiting says what the node is waiting for in order to join its cluster. It returns "" once the
// node has joined and opened its replicas.
func (h managerHost) Waiting() string {
	if h.replicas.hasJoined.Load() {
		return ""
	}
	if reason := h.Member.Waiting(); reason != "" {
		return reason
	}
	return "the node is opening its replicas"
}

func (h managerHost) Describe(table wire.Table, self *wire.Node) wire.NodeReport {
	report := wire.NodeReport{
		Name:         h.cfg.Node,
		Disk:         h.Disk(),
		Version:      h.cfg.Version,
		TableVersion: table.Version,
		Quota:        h.cfg.MemoryQuota,
		Capacity:     h.capacity.bytes(),
		DiskState:    h.disk.State().String(),
		StaleJoin:    h.staleJoin(table),
		// Joined must be evaluated before Has. The manager treats a replica that is missing from a
		// joined node as lost, so Has must not date from before the node joined.
		Joined: h.Waiting() == "",
		Has:    h.replicas.has(),
	}
	if self != nil {
		report.PeerAddress, report.APIAddress = self.PeerAddress, self.APIAddress
		report.LacksJoin = len(h.cfg.Join) == 0 || (len(h.cfg.Join) == 1 && h.cfg.Join[0] == self.PeerAddress)
	}
	return report
}

// staleJoin returns the addresses in Config.Join that belonged to initial nodes which have since
// left the cluster. It says nothing about other unknown addresses, because they may be aliases of
// current nodes.
func (h managerHost) staleJoin(table wire.Table) (stale []string) {
	plan, _ := h.Plan()
	if len(table.Shards) < len(plan.Shards) {
		return nil // a new cluster: its nodes are still registering
	}
	members := slices.Concat(slices.Collect(maps.Values(table.Shards))...)
	for _, first := range plan.Nodes {
		isNode := slices.ContainsFunc(table.Nodes, func(o wire.Node) bool {
			return o.Name == first.Name || o.PeerAddress == first.PeerAddress
		})
		isMember := slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == first.Name })
		if !isNode && !isMember && slices.Contains(h.cfg.Join, first.PeerAddress) {
			stale = append(stale, first.PeerAddress)
		}
	}
	return stale
}

func (h managerHost) SlotUsage() (all []kv.SlotUsage) {
	for _, local := range h.replicas.replicas.All() {
		all = append(all, local.SlotUsage()...)
	}
	return all
}

func (h managerHost) AddReplica(wanted wire.NewReplica) (string, error) {
	return h.replicas.addReplica(wanted)
}
