package shardrouter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// newAddressInterval is the time between two searches for nodes that have new addresses.
const newAddressInterval = 2 * time.Second

// newAddress is where a node is that could not register there yet.
type newAddress struct {
	old string // its peer address in the slot table
	now wire.Member
}

// keepFindingNewAddresses looks for nodes that have moved, while a local replica has no leader. A
// node registers new addresses at the leader of shard 0. If a majority has moved, none is elected
// until the nodes have found each other.
func (r *Router) keepFindingNewAddresses(ctx context.Context) {
	hasNoLeader := func(local *replica.Replica) bool { return local.Controller().Leader() == "" }
	for {
		if sleep(ctx, newAddressInterval); ctx.Err() != nil {
			return
		}
		if slices.ContainsFunc(r.locals(), hasNoLeader) || r.newAddresses.Load() != nil {
			r.setNewAddresses(r.findNewAddresses(ctx))
		}
	}
}

// findNewAddresses asks the seeds who they are. It returns those, by name, that have the name and
// disk of a node in the slot table, and another address. If the node answers at the address in the
// table, too, the seed runs on an old copy of its data folder, and does not count.
func (r *Router) findNewAddresses(ctx context.Context) map[string]newAddress {
	var mu sync.Mutex
	found := map[string]newAddress{}
	r.forAllSeeds(ctx, func(report wire.NodeReport) {
		n, known := r.routing().node(report.Name)
		if known && n.Disk == report.Disk && report.PeerAddress != "" && report.PeerAddress != n.PeerAddress {
			mu.Lock()
			defer mu.Unlock()
			found[n.Name] = newAddress{n.PeerAddress, wire.Member{ID: n.Name, PeerAddress: report.PeerAddress, APIAddress: report.APIAddress}}
		}
	})
	for _, n := range r.routing().table.Nodes {
		if _, has := found[n.Name]; has && r.answerAtRegisteredAddress(ctx, n, 1) != nil {
			delete(found, n.Name)
		}
	}
	return found
}

func (d *directory) setNewAddresses(found map[string]newAddress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(found) > 0 {
		d.newAddresses.Store(&found)
	} else if d.newAddresses.Swap(nil) == nil {
		return
	}
	next := *d.routing()
	next.members = d.mergeMembers(next.table)
	d.current.Store(&next)
}
