package shardrouter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/wire"
)

// identity keeps a router with one cluster for as long as it runs. A node is told its cluster. A
// standalone router takes that of its seeds.
type identity struct {
	self     peer.Identity
	isNode   bool
	seeds    []string
	security *peer.Security
	dialFunc peer.DialFunc
	log      *slog.Logger

	cluster atomic.Pointer[[1]string] // its id, in the form of a header; nil: not known yet
	warned  atomic.Pointer[time.Time] // when another cluster was last logged
}

func noClusterError() error {
	return wire.Errorf(wire.CodeNotReady, "this server does not belong to a cluster yet")
}

func newIdentity(cfg Config) *identity {
	i := &identity{self: cfg.Self, isNode: cfg.Waiting != nil, seeds: cfg.Seeds, security: cfg.Security, dialFunc: cfg.Dial, log: cfg.Logger}
	i.adopt(cfg.Self.ClusterID)
	return i
}

// clusterID is "" while the cluster is not known.
func (i *identity) clusterID() string {
	if id := i.cluster.Load(); id != nil {
		return id[0]
	}
	return ""
}

// adopt takes id for that of the cluster if none is known yet. It reports false if id is that of
// another cluster.
func (i *identity) adopt(id string) bool {
	return id == "" || i.cluster.CompareAndSwap(nil, &[1]string{id}) || i.clusterID() == id
}

// dial connects to a node of the cluster, or to one that has no cluster.
func (i *identity) dial(ctx context.Context, to target) (net.Conn, error) {
	if i.isNode && i.clusterID() == "" {
		return nil, noClusterError()
	}
	conn, theirs, err := i.handshake(ctx, to)
	if err != nil {
		return nil, i.explain(err)
	}
	if theirs.ClusterID != "" && i.clusterID() == "" {
		err = i.chooseAmongSeeds(ctx)
	}
	if err == nil && !i.adopt(theirs.ClusterID) {
		err = &peer.Refusal{Reason: peer.WrongCluster, Detail: to.address + " belongs to another cluster with the same name"}
	}
	if err != nil {
		conn.Close()
		return nil, i.explain(err)
	}
	return conn, nil
}

func (i *identity) handshake(ctx context.Context, to target) (net.Conn, peer.Identity, error) {
	self := i.self
	self.ClusterID = i.clusterID()
	return i.security.Dial(ctx, self, peer.API, peer.Target{Address: to.address, Node: to.node, Dial: i.dialFunc})
}

// chooseAmongSeeds adopts the cluster of more than half of the seeds that name one: the address of
// a seed may have gone to another cluster before this router started.
func (i *identity) chooseAmongSeeds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	ids := make([]string, len(i.seeds))
	var asking sync.WaitGroup
	for n, address := range i.seeds {
		asking.Go(func() {
			if conn, theirs, err := i.handshake(ctx, target{address: address}); err == nil {
				ids[n] = theirs.ClusterID
				conn.Close()
			}
		})
	}
	asking.Wait()
	ids = nonEmpty(ids)
	counts := map[string]int{}
	for _, id := range ids {
		if counts[id]++; 2*counts[id] > len(ids) {
			i.adopt(id)
			return nil
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return &peer.Refusal{Reason: peer.WrongCluster, Detail: "the nodes of --seeds belong to different clusters"}
}

// explain logs, once a minute, that a standalone router has met another cluster, and adds to the
// error what to do.
func (i *identity) explain(err error) error {
	var refusal *peer.Refusal
	if i.isNode || !errors.As(err, &refusal) || refusal.Reason != peer.WrongCluster {
		return err
	}
	err = fmt.Errorf("%w; to use another cluster, start the router again with its nodes as --seeds", err)
	if last, now := i.warned.Load(), time.Now(); (last == nil || now.Sub(*last) > time.Minute) && i.warned.CompareAndSwap(last, &now) {
		i.log.Warn("another cluster answers", "error", err)
	}
	return err
}

func nonEmpty(list []string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}

// ClusterID is "" while the cluster is not known.
func (r *Router) ClusterID() string { return r.identity.clusterID() }
