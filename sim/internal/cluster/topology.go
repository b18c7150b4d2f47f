package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/kvorum/kvorum/store"
)

// Topology knows the nodes, and where the replicas and leaders are.
type Topology struct {
	schedule *schedule.Schedule
	tap      *tap.Tap
	Nodes    []*Node
	Router   *Node                     // nil without Schedule.Router; not one of Nodes
	Leaders  map[int]*Node             // by shard: the node that last became leader
	Elected  map[Replica]time.Duration // when each replica last became leader
}

// SetReplicas is the fault that changes the number of voters.
const SetReplicas = "set-replicas"

// MayLoseDisk reports whether the node's disk may be damaged. A majority of each shard must keep
// good disks.
func (t *Topology) MayLoseDisk(n *Node) bool {
	if n.HasLostDisk() || n.Swapped || n == t.Router {
		return false
	}
	others := map[*Node]bool{}
	for _, other := range t.Nodes {
		others[other] = other != n
	}
	// The number of voters may shrink from five to three, and the cluster does not know which disks
	// are damaged. Both damaged disks could end up among the three voters, so allow only one.
	if t.schedule.HasFault(SetReplicas) && slices.ContainsFunc(t.Nodes, (*Node).HasLostDisk) {
		return false
	}
	for _, shard := range t.ShardsOf(n) {
		// Before its first leader, a shard cannot replace a lost disk. This is by design.
		if t.Leaders[shard] == nil || !IsMajority(others, t.Voters(shard)) {
			return false
		}
	}
	return true
}

// ShardOf returns the shard that answered an operation. If the operation got no answer, it returns
// the shard that owned the key when the cluster was created.
func (t *Topology) ShardOf(o *lin.Operation) int {
	if o.Receipt != nil {
		return int(o.Receipt.Shard)
	}
	function, _ := store.ParseSlotFunction(cmp.Or(t.schedule.Flag("slot-function"), "last-byte"))
	place := store.BucketOf([]byte(o.Key))
	return slices.IndexFunc(function.FirstBuckets(uint32(t.schedule.Shards)), func(owned store.BucketSet) bool {
		return owned.Has(place)
	})
}

// Founders returns the nodes that create the cluster, which are all nodes except the spares.
func (t *Topology) Founders() []*Node { return t.Nodes[:t.schedule.Nodes] }

// Present lists the nodes that were switched on.
func (t *Topology) Present() (list []*Node) {
	for _, n := range t.Nodes {
		if n.IsOn {
			list = append(list, n)
		}
	}
	return list
}

// Alive lists the nodes that were switched on and are not marked as broken.
func (t *Topology) Alive() []*Node {
	return slices.DeleteFunc(t.Present(), func(n *Node) bool { return n.Broken })
}

func (t *Topology) Node(name string) *Node {
	if name == RouterName {
		return t.Router
	}
	for _, n := range t.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// WallClockErrors returns the smallest and the largest amount by which any node's wall clock was
// ahead between from and to. It implements workload.WallClockErrors. Periods in which a node was
// frozen are ignored, because a frozen node answers nothing.
func (t *Topology) WallClockErrors(from, to time.Time) (least, most time.Duration) {
	least, most = math.MaxInt64, math.MinInt64
	for _, n := range t.Nodes {
		for i, p := range n.clockPeriods {
			begin, end := max(p.since, vm.TimeOf(from).Add(-clockMargin)), vm.TimeOf(to).Add(clockMargin)
			if i+1 < len(n.clockPeriods) {
				end = min(end, n.clockPeriods[i+1].since)
			}
			if begin < end && p.rate > 0 {
				least, most = min(least, p.aheadAt(begin), p.aheadAt(end)), max(most, p.aheadAt(begin), p.aheadAt(end))
			}
		}
	}
	return least, most
}

// Image reads the part of the replica's directory that would survive a power loss now.
func (r Replica) Image() (nodedisk.Image, error) {
	files := r.Node.Disk.Durable()
	if r.Node.diskReaders[r.Shard] == nil {
		r.Node.diskReaders[r.Shard] = new(nodedisk.Reader)
	}
	directory := nodedisk.Directory(files, DataDir+"/"+nodedisk.ReplicaDirectory(wire.Shard(r.Shard)))
	return r.Node.diskReaders[r.Shard].Read(directory, files[JournalPath])
}

// firstVoters returns, for each shard of a new cluster, the names of the nodes that hold its
// initial voters. The cluster may move replicas later.
func firstVoters(s *schedule.Schedule) map[wire.Shard][]string {
	var places []placement.Node
	for i := range s.Nodes {
		name := schedule.NodeName(i)
		places = append(places, placement.Node{
			Name:      name,
			Zone:      s.ZoneOf(name),
			NonVoting: s.IsNonVoting(name),
			Capacity:  s.Quota(name),
		})
	}
	voters := map[wire.Shard][]string{}
	for shard, first := range placement.Create(places, s.Shards, s.Replicas()) {
		voters[wire.Shard(shard)] = first.Voters
	}
	return voters
}

// Replica identifies a replica by its shard and node. A node has at most one replica of each shard.
type Replica struct {
	Shard int
	Node  *Node
}

// String names the replica in the texts of failures.
func (r Replica) String() string { return fmt.Sprintf("%s, shard %d", r.Node.Name, r.Shard) }

// Voters returns the nodes whose replicas vote in the shard.
func (t *Topology) Voters(shard int) []*Node { return t.NodesOf(t.tap.Voters(wire.Shard(shard))) }

// ReadReplicas returns the non-voting nodes that have a replica of the shard.
func (t *Topology) ReadReplicas(shard int) []*Node {
	return slices.DeleteFunc(t.NodesOf(t.tap.Learners(wire.Shard(shard))), func(n *Node) bool {
		return !t.schedule.IsNonVoting(n.Name)
	})
}

// NodesOf returns the nodes of the replicas with these ids.
func (t *Topology) NodesOf(ids []string) (list []*Node) {
	for _, id := range ids {
		if n := t.Node(tap.NodeOf(id)); n != nil {
			list = append(list, n)
		}
	}
	return list
}

// ShardNumbers returns the numbers of all shards, including those created by splits.
func (t *Topology) ShardNumbers() (list []int) {
	for _, shard := range t.tap.Shards() {
		list = append(list, int(shard))
	}
	return list
}

// HasReplica reports whether the node has a replica that votes in the shard.
func (t *Topology) HasReplica(n *Node, shard int) bool { return slices.Contains(t.Voters(shard), n) }

// ShardsOf returns the numbers of the shards in which the node has a replica that votes.
func (t *Topology) ShardsOf(n *Node) (list []int) {
	for _, shard := range t.ShardNumbers() {
		if t.HasReplica(n, shard) {
			list = append(list, shard)
		}
	}
	return list
}

// Members returns the nodes with a replica of the shard: voters, read replicas, and new replicas
// that do not vote yet.
func (t *Topology) Members(shard int) []*Node {
	return append(t.Voters(shard), t.NodesOf(t.tap.Learners(wire.Shard(shard)))...)
}

// ShardsHeldBy returns the numbers of the shards of which the node is one of the Members.
func (t *Topology) ShardsHeldBy(n *Node) []int {
	return slices.DeleteFunc(t.ShardNumbers(), func(shard int) bool { return !slices.Contains(t.Members(shard), n) })
}

// HasMajority reports whether the nodes in set that still have a good disk form a majority of the
// voters of every shard.
func (t *Topology) HasMajority(set map[*Node]bool) bool {
	return !slices.ContainsFunc(t.ShardNumbers(), func(shard int) bool { return !IsMajority(set, t.Voters(shard)) })
}

func IsMajority(set map[*Node]bool, all []*Node) bool {
	good := 0
	for _, n := range all {
		if set[n] && !n.HasLostDisk() {
			good++
		}
	}
	return good > len(all)/2
}

// AllReplicas returns the voting replicas of all shards.
func (t *Topology) AllReplicas() (list []Replica) {
	for _, shard := range t.ShardNumbers() {
		for _, n := range t.Voters(shard) {
			list = append(list, Replica{Shard: shard, Node: n})
		}
	}
	return list
}

// ShardOfPath returns the shard whose replica has this file, or NoShard.
func ShardOfPath(path string) int {
	var shard int
	if _, err := fmt.Sscanf(strings.TrimPrefix(path, DataDir+"/"), "shard-%d/", &shard); err != nil {
		return NoShard
	}
	return shard
}

// RouterName is the name of the host that runs 'kvorum router'.
const RouterName = "router"

// EntryPoints returns the hosts that clients use: the router, if there is one, and the nodes that
// create the cluster.
func (t *Topology) EntryPoints() []*Node {
	if t.Router == nil {
		return t.Founders()
	}
	return append([]*Node{t.Router}, t.Founders()...)
}
