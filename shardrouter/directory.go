package shardrouter

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Directory holds this router's copy of the slot table, and knows where replicas are. It takes the
// addresses of a shard's replicas from the first of these sources that has them:
//  1. what a replica of the shard has reported since the shard's entry in the slot table last
//     changed;
//  2. the slot table;
//  3. the members with which the cluster was created.
type Directory struct {
	name      string // of this node or standalone router
	isNode    bool
	local     kv.LocalReplicas // nil: none
	peers     kv.Peers
	self      atomic.Pointer[wire.Node]
	addresses map[string]wire.Member // Config.Addresses
	current   atomic.Pointer[kv.Routing]
	refresh   chan struct{} // signals that the table may be out of date and should be fetched now
	// newAddresses holds the addresses that addressSearch has found, by node name, or nil if there
	// are none.
	newAddresses atomic.Pointer[map[string]newAddress]

	mu struct {
		sync.Mutex
		first    map[wire.Shard][]wire.Member // by shard, when the cluster was created
		reported map[wire.Shard][]wire.Member // by shard, from status replies
		news     chan struct{}                // closed when a newer table is installed; nil: nobody waits
	}
}

func newDirectory(cfg Config) *Directory {
	d := &Directory{
		name: cfg.Node, isNode: cfg.Waiting != nil, local: cfg.Local, peers: cfg.Peers,
		addresses: cfg.Addresses, refresh: make(chan struct{}, 1),
	}
	d.mu.reported = map[wire.Shard][]wire.Member{}
	d.current.Store(&kv.Routing{Table: wire.Table{Cluster: cfg.Cluster}})
	d.SetCluster(cfg.Peers.ClusterID(), cfg.ShardCount, cfg.SlotFunction, nil)
	return d
}

// SetCluster records the cluster's random ID and the parameters with which the cluster was created.
// The shard count, slot function and members are used for routing until the slot table is known.
func (d *Directory) SetCluster(
	id string, shardCount uint32, function store.SlotFunction, members map[wire.Shard][]wire.Member,
) {
	d.peers.AdoptCluster(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing().Table
	if old.Version > 0 {
		return
	}
	table := wire.Table{
		Cluster: old.Cluster, ID: id, SlotFunction: function.String(), ShardCount: shardCount,
		Slots: []wire.Shard{}, Shards: map[wire.Shard][]wire.Member{},
	}
	if shardCount > 0 {
		kv.SetBuckets(&table, function.FirstBuckets(shardCount))
	}
	d.mu.first = members
	next := kv.NewRouting(table)
	next.Members = d.mergeMembers(table)
	d.current.Store(next)
}

// ClusterID is "" while the cluster is not known.
func (d *Directory) ClusterID() string { return d.peers.ClusterID() }

// Routing returns the router's current copy of the slot table, with the addresses of replicas.
func (d *Directory) Routing() *kv.Routing { return d.current.Load() }

// Install replaces the router's slot table if table is a newer table of the same cluster, and
// reports whether it did.
func (d *Directory) Install(table wire.Table) bool {
	if len(table.Slots) != store.SlotCount {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing()
	if table.Version <= old.Table.Version || table.Cluster != old.Table.Cluster || !d.peers.AdoptCluster(table.ID) {
		return false
	}
	for shard, members := range table.Shards {
		if old.Table.Version > 0 && !slices.Equal(members, old.Table.Shards[shard]) {
			delete(d.mu.reported, shard)
		}
	}
	next := kv.NewRouting(table)
	if found := d.newAddresses.Load(); found != nil {
		d.keepUnregistered(*found, next)
	}
	next.Members = d.mergeMembers(table)
	if table.Epoch == old.Table.Epoch { // the new table shows no new split, so the learned moves are still needed
		next.Moved = old.Moved
	}
	d.current.Store(next)
	if d.mu.news != nil {
		close(d.mu.news)
		d.mu.news = nil
	}
	return true
}

// Changed returns a channel that is closed when a newer table is installed.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.news == nil {
		d.mu.news = make(chan struct{})
	}
	return d.mu.news
}

// LearnMembers records the members that a replica reports for its own shard. It ignores a replica
// that has not started Raft yet, because such a replica knows only the members at the time of its
// creation.
func (d *Directory) LearnMembers(status wire.NodeStatus) {
	if status.Role == "stopped" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing()
	if status.Cluster != old.Table.Cluster || len(status.Members) == 0 ||
		slices.Equal(status.Members, d.mu.reported[status.Shard]) {
		return
	}
	d.mu.reported[status.Shard] = status.Members
	next := *old
	next.Members = d.mergeMembers(old.Table)
	d.current.Store(&next)
}

// forgetMembers discards the reported members of a shard, so that those in the slot table are used
// again. It is called when a replica has refused a request as misdirected.
func (d *Directory) forgetMembers(shard wire.Shard) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, reported := d.mu.reported[shard]
	if known := d.Routing().Table.Shards[shard]; !reported || len(known) == 0 {
		return // nothing to discard, or the table has no members to fall back on
	}
	delete(d.mu.reported, shard)
	next := *d.Routing()
	next.Members = d.mergeMembers(next.Table)
	d.current.Store(&next)
}

// mergeMembers returns the members of each shard with their current addresses, from the sources
// listed at Directory. The caller must hold d.mu.
func (d *Directory) mergeMembers(table wire.Table) map[wire.Shard][]wire.Member {
	members := map[wire.Shard][]wire.Member{}
	maps.Copy(members, d.mu.first)
	maps.Copy(members, table.Shards)
	maps.Copy(members, d.mu.reported)
	registered := make(map[string]wire.Member, len(table.Nodes))
	for _, n := range table.Nodes {
		registered[n.Name] = kv.MemberOf(n)
	}
	for shard := range members {
		members[shard] = slices.Clone(members[shard])
		for i, m := range members[shard] {
			// Prefer the address in the node's own registration, which is updated before the
			// leaders of its shards update their member lists.
			if now, known := registered[m.ID]; known && d.isNode {
				m = now
			}
			members[shard][i] = d.locate(m)
		}
	}
	return members
}

// Refresh requests that the slot table be fetched soon. Call it when a reply contradicts the table.
func (d *Directory) Refresh() {
	select {
	case d.refresh <- struct{}{}:
	default:
	}
}

// noteEpoch requests a refresh if a reply carries a newer epoch than the slot table.
func (d *Directory) noteEpoch(epoch uint64) {
	if h := d.Routing(); h.Table.Version > 0 && epoch > h.Table.Epoch {
		d.Refresh()
	}
}

// learnMove records that buckets have moved to a new shard, so that requests are routed there
// before the slot table shows the split. A new shard starts on the same nodes as its parent.
func (d *Directory) learnMove(from wire.Shard, move kv.Move) {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing()
	if _, isShown := kv.BucketsIn(&old.Table)[move.To]; isShown {
		return // the refusal came late, and the move could hide later splits that the table shows
	}
	next := *old
	others := slices.DeleteFunc(slices.Clone(old.Moved), func(known kv.Move) bool { return known == move })
	next.Moved = append(others, move)
	if _, known := old.Members[move.To]; !known {
		next.Members = maps.Clone(old.Members)
		next.Members[move.To] = old.Members[from]
	}
	d.current.Store(&next)
	d.Refresh()
}

// Table is the slot table that this router uses (Version 0: not known yet), and a channel that is
// closed when it changes.
func (d *Directory) Table() (wire.Table, <-chan struct{}) {
	news := d.Changed() // get the channel before reading the table, so that no change is missed
	return d.Routing().Table, news
}

// tableWait is how long a request waits for a newer slot table.
const tableWait = time.Second

// Await waits until has returns true for the slot table, for example to see a change that this node
// has just made. It reports false if that does not happen within tableWait.
func (d *Directory) Await(ctx context.Context, has func(*kv.Routing) bool) bool {
	if has(d.Routing()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	for {
		news := d.Changed() // get the channel before reading the table, so that no change is missed
		if has(d.Routing()) {
			return true
		}
		d.Refresh()
		select {
		case <-news:
		case <-ctx.Done():
			return false
		}
	}
}
