package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/controller"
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
	table, _ := n.router.Directory().Table()
	return n.member.Invite(ctx, lost.PeerAddress, table)
}

// waiting says what the node waits for before it has joined its cluster; "" if it has.
func (n *Node) waiting() string {
	if n.host.hasJoined.Load() {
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
	n.self.findAddressInJoin(ctx)
	n.router.Directory().SetCluster(plan.ID, plan.ShardCount, function, plan.Members())
	if last := n.member.Table(); last != nil {
		n.router.Directory().Install(*last)
	}
	if err := n.router.CheckCopy(ctx, n.self.node()); err != nil {
		return err
	}
	if err := n.host.openAll(); err != nil {
		return err
	}
	return n.stayMember(ctx)
}

// stayMember does what a member of a cluster does all the time, until ctx ends.
func (n *Node) stayMember(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { n.host.splitLoop(ctx) })
	running.Go(func() { n.host.removalLoop(ctx, n.router.Shards().CommittedMembers) })
	saver := tableSaver{n.router.Table, n.member, n.cfg.Logger}
	running.Go(func() { saver.run(ctx) })
	running.Go(func() { n.warnWithoutJoin(ctx) })
	err := n.router.KeepNodeRegistered(ctx, n.self.node())
	if err != nil {
		cancel()
	}
	running.Wait()
	return err
}

// warnWithoutJoin logs a warning as soon as a node without Config.Join has peers.
func (n *Node) warnWithoutJoin(ctx context.Context) {
	for len(n.cfg.Join) == 0 {
		table, changed := n.router.Directory().Table()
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

// staleJoin returns the addresses in Config.Join of first nodes that have left the cluster. Other
// addresses are not judged: they may be further names of present nodes.
func (n *Node) staleJoin() (stale []string) {
	plan, _ := n.member.Plan()
	table, _ := n.router.Directory().Table()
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
