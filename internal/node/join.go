package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/store"
)

// openMember opens the record of the node's cluster in the data directory.
func (n *Node) openMember() (err error) {
	n.member, err = membership.Open(membership.Config{
		Directory:   n.cfg.DataDir,
		Cluster:     n.cfg.Cluster,
		Name:        n.cfg.Node,
		APIAddress:  n.cfg.AdvertiseAPI,
		PeerAddress: cmp.Or(n.cfg.AdvertisePeer, n.peerAddr),
		Zone:        n.cfg.Zone,
		NonVoting:   n.cfg.NonVoting,
		Join:        n.cfg.Join,
		Settings: membership.Settings{
			ShardCount:       n.cfg.ShardCount,
			Replicas:         n.cfg.Replicas,
			SlotFunction:     n.cfg.SlotFunction.String(),
			IdempotencyBytes: n.cfg.IdempotencyBytes / uint64(n.cfg.ShardCount),
		},
		Network: membership.NewNetwork(peer.Identity{Cluster: n.cfg.Cluster, Node: n.cfg.Node}, n.security,
			n.cfg.Network.Dial),
		Logger:   n.cfg.Logger,
		MissedBy: n.missedBy,
		Capacity: n.capacity.bytes(),
	})
	return err
}

// initPause is the time between two attempts of InitCluster.
const initPause = 50 * time.Millisecond

// InitCluster does what 'kvorum cluster init' does, until there is a cluster or ctx ends.
func (n *Node) InitCluster(ctx context.Context) {
	for {
		if _, err := n.member.Init(ctx); err == nil {
			return
		}
		if !await.Sleep(ctx, initPause) {
			return
		}
	}
}

// missedTime is how long the node remembers a call to a replica that it does not have. It must
// cover the time between two elections, because the replicas of a shard without a leader call only
// once per election.
const missedTime = 10 * time.Second

// missedBy returns the name and cluster id of a node that has recently tried to reach a replica
// that this node does not have. It returns "" if there is no such node.
func (n *Node) missedBy() (node, clusterID string) {
	by, _ := n.port.MissedBy(missedTime)
	return kv.NodeOf(by.Node), by.ClusterID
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
	if err := n.stack.manager.Registrar.CheckCopy(ctx, n.self.node()); err != nil {
		return err
	}
	if err := n.host.openAll(); err != nil {
		return err
	}
	return n.stayMember(ctx)
}

// stayMember runs the background loops of a node that has joined its cluster, until ctx ends.
func (n *Node) stayMember(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { n.host.splitLoop(ctx) })
	running.Go(func() { n.host.removalLoop(ctx, n.router.Shards().CommittedMembers) })
	saver := tableSaver{n.router.Directory().Table, n.member, n.cfg.Logger}
	running.Go(func() { saver.run(ctx) })
	running.Go(func() { n.warnWithoutJoin(ctx) })
	err := n.stack.manager.Registrar.NodeLoop(ctx, n.self.node())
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
			n.cfg.Logger.Warn("this node has peers but runs without --join, so it creates a second cluster if it " +
				"loses its data: start it with their peer addresses in --join")
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
