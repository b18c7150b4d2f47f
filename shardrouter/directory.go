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

// Directory has the slot table, and says where replicas are. It takes the addresses of a shard's
// replicas from the first of these that has them: what a node said of its own shard since the slot
// table last changed for that shard; the slot table; how the cluster was created.
type Directory struct {
	name      string // of this node or standalone router
	isNode    bool
	local     kv.LocalReplicas // nil: none
	peers     kv.Peers
	self      atomic.Pointer[wire.Node]
	addresses map[string]wire.Member // Config.Addresses
	current   atomic.Pointer[kv.Routing]
	refresh   chan struct{} // one token: the table may be out of date, fetch it now
	// by node; nil: none. See addressSearch.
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

// SetCluster says how the cluster was created, and its random id. Shard count, function and members
// count until the slot table is known.
func (d *Directory) SetCluster(id string, shardCount uint32, function store.SlotFunction, members map[wire.Shard][]wire.Member) {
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
		kv.SetPlaces(&table, function.FirstPlaces(shardCount))
	}
	d.mu.first = members
	next := kv.NewRouting(table)
	next.Members = d.mergeMembers(table)
	d.current.Store(next)
}

// ClusterID is "" while the cluster is not known.
func (d *Directory) ClusterID() string { return d.peers.ClusterID() }

// Routing returns the router's present copy of the slot table, with addresses.
func (d *Directory) Routing() *kv.Routing { return d.current.Load() }

// Install takes over a newer table and reports whether it was newer.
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
	if table.Epoch == old.Table.Epoch { // no split is in the table that was not in the old one
		next.Moved = old.Moved
	}
	d.current.Store(next)
	if d.mu.news != nil {
		close(d.mu.news)
		d.mu.news = nil
	}
	return true
}

// Changed is closed when the next newer table is installed.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.news == nil {
		d.mu.news = make(chan struct{})
	}
	return d.mu.news
}

// LearnMembers records where a node says that the replicas of its own shard are. One that has not
// started Raft yet only knows who they were when it was made.
func (d *Directory) LearnMembers(status wire.NodeStatus) {
	if status.Role == "stopped" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing()
	if status.Cluster != old.Table.Cluster || len(status.Members) == 0 || slices.Equal(status.Members, d.mu.reported[status.Shard]) {
		return
	}
	d.mu.reported[status.Shard] = status.Members
	next := *old
	next.Members = d.mergeMembers(old.Table)
	d.current.Store(&next)
}

// forgetMembers forgets what nodes said of a shard's replicas: one of them has refused a request.
// So what the slot table says counts again.
func (d *Directory) forgetMembers(shard wire.Shard) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, reported := d.mu.reported[shard]
	if known := d.Routing().Table.Shards[shard]; !reported || len(known) == 0 {
		return // nothing else says where they are
	}
	delete(d.mu.reported, shard)
	next := *d.Routing()
	next.Members = d.mergeMembers(next.Table)
	d.current.Store(&next)
}

// mergeMembers needs mu.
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
			// A node registers a new address before the leaders of its shards do.
			if now, known := registered[m.ID]; known && d.isNode {
				m = now
			}
			members[shard][i] = d.locate(m)
		}
	}
	return members
}

// Refresh has the table fetched soon: a reply did not agree with it.
func (d *Directory) Refresh() {
	select {
	case d.refresh <- struct{}{}:
	default:
	}
}

// noteEpoch compares the epoch of a reply with the table's.
func (d *Directory) noteEpoch(epoch uint64) {
	if h := d.Routing(); h.Table.Version > 0 && epoch > h.Table.Epoch {
		d.Refresh()
	}
}

// learnMove records that places went to a new shard, until the slot table says so. The new shard
// begins on the nodes of the old one.
func (d *Directory) learnMove(from wire.Shard, move kv.Move) {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.Routing()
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
	news := d.Changed() // before routing: a change in between is not missed
	return d.Routing().Table, news
}

// tableWait is how long a request waits for a newer slot table.
const tableWait = time.Second

// Await waits until the slot table has something, such as a change that this node made a
// moment ago. It reports whether that was so within tableWait.
func (d *Directory) Await(ctx context.Context, has func(*kv.Routing) bool) bool {
	if has(d.Routing()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	for {
		news := d.Changed() // before routing: a change in between is not missed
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
