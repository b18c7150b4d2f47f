package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// openMember opens the record of the node's cluster in the data folder.
func (n *Node) openMember() (err error) {
	n.member, err = membership.Open(membership.Config{
		Folder: n.cfg.DataDir, Cluster: n.cfg.Cluster, Name: n.cfg.Node, APIAddress: n.cfg.AdvertiseAPI, PeerAddress: cmp.Or(n.cfg.AdvertisePeer, n.peerAddr), Zone: n.cfg.Zone, Join: n.cfg.Join,
		Settings: membership.Settings{ShardCount: n.cfg.ShardCount, SlotFunction: n.cfg.SlotFunction.String(), IdempotencyBytes: n.cfg.IdempotencyBytes / uint64(n.cfg.ShardCount)},
		Network:  membership.NewNetwork(peer.Identity{Cluster: n.cfg.Cluster, Node: n.cfg.Node}, n.security, n.cfg.dial),
		Logger:   n.cfg.Logger, MissedBy: n.missedBy,
	})
	return err
}

// initPause is the time between two attempts of initCluster.
const initPause = 50 * time.Millisecond

// initCluster does what 'kvorum cluster init' does, until there is a cluster or ctx ends.
func (n *Node) initCluster(ctx context.Context) {
	for {
		if _, err := n.member.Init(ctx); err == nil {
			return
		}
		select {
		case <-time.After(initPause):
		case <-ctx.Done():
			return
		}
	}
}

// missedTime is for how long a call for a replica that this node does not have counts: the replicas
// of a cluster without a leader call once in an election.
const missedTime = 10 * time.Second

// missedBy is the node of a replica that has looked for one which this node does not have, and its
// cluster's id; "" if there is none.
func (n *Node) missedBy() (node, clusterID string) {
	by, _ := n.port.MissedBy(missedTime)
	return controller.NodeOf(by.Node), by.ClusterID
}

// invite tells a node that has lost its data which cluster it belongs to.
func (n *Node) invite(ctx context.Context, lost wire.Node) error {
	table, _ := n.router.Table()
	return n.member.Invite(ctx, lost.PeerAddress, table)
}

// waiting says what the node waits for before it has joined its cluster; "" if it has.
func (n *Node) waiting() string {
	if n.hasJoined.Load() {
		return ""
	}
	if reason := n.member.Waiting(); reason != "" {
		return reason
	}
	return "the node is opening its replicas"
}

// join waits until the node belongs to a cluster, and opens its replicas.
func (n *Node) join(ctx context.Context) error {
	plan, err := n.member.Join(ctx)
	if err != nil {
		return err
	}
	function, err := store.ParseSlotFunction(plan.SlotFunction)
	if err != nil {
		return err
	}
	n.findAddressInJoin(ctx)
	n.router.SetCluster(plan.ID, plan.ShardCount, function, plan.Members())
	if last := n.member.Table(); last != nil {
		n.router.SetTable(*last)
	}
	if err := n.router.CheckCopy(ctx, n.asMember()); err != nil {
		return err
	}
	for _, first := range n.member.FirstReplicas() {
		if n.member.HasMade(first.Shard, first.ID) {
			continue
		}
		if err := n.makeReplica(first, nil); err != nil {
			return err
		}
		if first.Members[0].ID == n.cfg.Node {
			n.leadFirst(first.Shard)
		}
	}
	if err := n.reopenReplicas(); err != nil {
		return err
	}
	n.hasJoined.Store(true)
	return n.stayMember(ctx)
}

// stayMember does what a member of a cluster does all the time, until ctx ends.
func (n *Node) stayMember(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { n.makeParts(ctx) })
	running.Go(func() { n.dropRemoved(ctx) })
	running.Go(func() { n.rememberTable(ctx) })
	running.Go(func() { n.warnWithoutJoin(ctx) })
	err := n.router.KeepNodeRegistered(ctx, n.asMember())
	if err != nil {
		cancel()
	}
	running.Wait()
	return err
}

// warnWithoutJoin logs a warning as soon as a node without Config.Join has peers.
func (n *Node) warnWithoutJoin(ctx context.Context) {
	for len(n.cfg.Join) == 0 {
		table, changed := n.router.Table()
		if len(table.Nodes) > 1 {
			n.cfg.Logger.Warn("this node has peers but runs without --join, so it creates a second cluster if it loses its data: start it with their peer addresses in --join")
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// tableInterval is the least time between two writes of the slot table.
const tableInterval = time.Second

// tableRetry is the time after which a write of the slot table that has failed is repeated.
const tableRetry = 5 * time.Second

// rememberTable stores the slot table whenever it has changed, until ctx ends. If that fails, it
// tries again.
func (n *Node) rememberTable(ctx context.Context) {
	for {
		table, changed := n.router.Table()
		var again <-chan time.Time
		if table.Version > 0 {
			if err := n.member.SetTable(table); err != nil {
				n.cfg.Logger.Warn("the slot table could not be stored: the node tries it again", "error", err)
				again = time.After(tableRetry)
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
		n.pauseUnlessTokensChange(ctx, table.Tokens)
	}
}

// pauseUnlessTokensChange waits for tableInterval, as several changes often come together. Tokens
// are stored at once: after a restart without shard 0, the stored ones count.
func (n *Node) pauseUnlessTokensChange(ctx context.Context, stored []wire.Token) {
	ctx, cancel := context.WithTimeout(ctx, tableInterval)
	defer cancel()
	for ctx.Err() == nil {
		table, changed := n.router.Table()
		if !slices.EqualFunc(table.Tokens, stored, func(a, b wire.Token) bool { return a.ID == b.ID }) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// asMember is this node as the cluster lists it.
func (n *Node) asMember() wire.Node {
	peers := cmp.Or(n.cfg.AdvertisePeer, n.addressInJoin)
	if peers == "" {
		peers = membership.WithHost(n.peerAddr, n.hostInPlan())
	}
	host, _, _ := net.SplitHostPort(peers) // was checked
	return wire.Node{Name: n.cfg.Node, Disk: n.member.Disk(), PeerAddress: peers, APIAddress: membership.WithHost(n.cfg.AdvertiseAPI, host), Zone: n.cfg.Zone}
}

// hostInPlan is the host by which this node was known when its cluster was created. If that was
// loopback, or if it joined later, it is the machine's name: other machines must reach it.
func (n *Node) hostInPlan() string {
	plan, _ := n.member.Plan()
	for _, first := range plan.Nodes {
		host, _, _ := net.SplitHostPort(first.PeerAddress)
		if address, err := netip.ParseAddr(host); first.Name == n.cfg.Node && (err != nil || !address.IsLoopback()) { // it may have lost its disk since
			return host
		}
	}
	machine, _ := os.Hostname() // without a name the addresses stay as they are
	return machine
}

// findAddressInJoin finds the address in Config.Join that leads to this node: that by which the
// others reach it.
func (n *Node) findAddressInJoin(ctx context.Context) {
	if n.cfg.AdvertisePeer == "" {
		n.addressInJoin = n.member.OwnAddress(ctx)
	}
}

// staleJoin returns the addresses in Config.Join of first nodes that have left the cluster. Other
// addresses are not judged: they may be further names of present nodes.
func (n *Node) staleJoin() (stale []string) {
	plan, _ := n.member.Plan()
	table, _ := n.router.Table()
	if len(table.Shards) < len(plan.Shards) {
		return nil // a new cluster: its nodes are still registering
	}
	members := slices.Concat(slices.Collect(maps.Values(table.Shards))...)
	for _, first := range plan.Nodes {
		isNode := slices.ContainsFunc(table.Nodes, func(o wire.Node) bool { return o.Name == first.Name || o.PeerAddress == first.PeerAddress })
		isMember := slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == first.Name })
		if !isNode && !isMember && slices.Contains(n.cfg.Join, first.PeerAddress) {
			stale = append(stale, first.PeerAddress)
		}
	}
	return stale
}

// reopenReplicas opens the replicas that the node has made before. Those of shards that were made
// by a split, and have no snapshot yet, wait for their part: see makeParts.
func (n *Node) reopenReplicas() error {
	if err := n.deleteUnrecorded(); err != nil {
		n.hasUnrecorded.Store(true)
		n.cfg.Logger.Warn("an unused folder could not be deleted: the node tries it again", "error", err)
	}
	for _, made := range n.member.Replicas() {
		folder := n.replicaFolder(made.Shard)
		switch {
		case n.replicas.Get(made.Shard) != nil: // made a moment ago
			continue
		case made.Removed:
			if err := n.deleteRemains(made.Shard); err != nil {
				return err
			}
			continue
		case made.Parent != nil && !made.Independent:
			has, err := raftstore.HasSnapshot(folder)
			if err == nil && !has {
				continue
			}
			if err == nil {
				err = n.member.SetIndependent(made.Shard, made.ID)
			}
			if err != nil {
				return err
			}
		}
		if err := n.makeReplica(made, nil); err != nil {
			return err
		}
	}
	return nil
}

// makeReplica opens a replica of this node; the first time it makes it, durably noted before it may
// vote. first is the first state of a shard that was made by a split, if it is needed.
func (n *Node) makeReplica(made membership.Replica, first *firstState) error {
	cfg, err := n.joinedConfig(made)
	if err != nil {
		return err
	}
	if first != nil {
		cfg.Part, cfg.PartSince = first.part, first.since
	}
	if n.member.HasMade(made.Shard, made.ID) {
		if !raftstore.HasIdentity(cfg.DataDir) {
			return fmt.Errorf("this node has a replica of shard %d, but %s is gone: bring it back, or %s", made.Shard, cfg.DataDir, raftstore.DamageAdvice)
		}
		return n.openReplica(cfg)
	}
	if n.hasUnrecorded.Load() { // the disk may have a record of the folder: see deleteAfterFailure
		if err := n.member.Rewrite(); err != nil {
			return err
		}
	}
	// A crash may have come between the two next steps, and left a folder under another id.
	if err := os.RemoveAll(cfg.DataDir); err != nil {
		return err
	}
	if err := n.makeFolder(cfg, made); err != nil {
		return err
	}
	return n.openReplica(cfg)
}

// makeFolder makes the folder of a replica, with only its identity, and records the replica. The
// folder gets other files only afterwards, so deleteUnrecorded can tell that it was never used.
func (n *Node) makeFolder(cfg controller.Config, made membership.Replica) error {
	err := controller.MakeFolder(cfg)
	if err == nil {
		err = n.member.SetMade(made)
	}
	if err != nil {
		n.hasUnrecorded.Store(true)
	}
	return err
}

// joinedConfig is the configuration of a replica in the cluster that the node has joined.
func (n *Node) joinedConfig(made membership.Replica) (controller.Config, error) {
	plan, _ := n.member.Plan()
	function, err := store.ParseSlotFunction(plan.SlotFunction)
	cfg := n.replicaConfig(made.Shard, made.Members)
	cfg.ClusterID, cfg.ID, cfg.Joins, cfg.Locate, cfg.PartsChanged = plan.ID, made.ID, made.Joined, n.router.Node, n.wakeParts
	cfg.ShardCount, cfg.SlotFunction, cfg.IdempotencyBytes, cfg.Disks = plan.ShardCount, function, plan.IdempotencyBytes, plan.Disks()
	cfg.Disks[n.cfg.Node] = n.member.Disk()
	return cfg, err
}

// leadFirst has this node's replica call the first election of a new shard.
func (n *Node) leadFirst(shard uint32) {
	if r := n.replicas.Get(shard); r != nil { // else the node is stopping
		n.joined.Go(r.Controller().LeadFirst)
	}
}
