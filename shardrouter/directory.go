package shardrouter

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// routingTable says which shard owns a key and where its replicas are, as far as this router knows.
// It is immutable, and replaced as a whole. It may be out of date: what a shard owns, its own
// machine knows.
type routingTable struct {
	table    wire.Table // as shard 0 published it; Version 0: derived from the flags
	function store.SlotFunction
	members  map[uint32][]wire.Member // where to reach each shard
	// slots that went to another shard since the table was made: see learnMove
	moved       map[store.Slot]uint32
	fingerprint wire.ClusterFingerprint // of the sessions that are handed out
}

func newRoutingTable(table wire.Table, function store.SlotFunction) *routingTable {
	return &routingTable{table: table, function: function, fingerprint: wire.FingerprintOf(table.ID)}
}

// shardOf is the shard that owns the key according to this table.
func (t *routingTable) shardOf(key []byte) (uint32, error) {
	if len(t.table.Slots) != store.SlotCount {
		return 0, errNoTable
	}
	slot := t.function.Slot(key)
	if to, moved := t.moved[slot]; moved {
		return to, nil
	}
	return t.table.Slots[slot], nil
}

// slotsByShard groups slots by the shards that own them according to this table.
func (t *routingTable) slotsByShard(slots store.SlotSet) map[uint32]store.SlotSet {
	groups := map[uint32]store.SlotSet{}
	for slot := range slots.All() {
		shard, moved := t.moved[slot]
		if !moved {
			shard = t.table.Slots[slot]
		}
		group := groups[shard]
		group.Add(slot)
		groups[shard] = group
	}
	return groups
}

// shards lists those that own a slot or have registered, ascending.
func (t *routingTable) shards() []uint32 {
	seen := map[uint32]struct{}{}
	for _, shard := range t.table.Slots {
		seen[shard] = struct{}{}
	}
	for shard := range t.table.Shards {
		seen[shard] = struct{}{}
	}
	return slices.Sorted(maps.Keys(seen))
}

// has reports whether a shard owns a slot or has registered.
func (t *routingTable) has(shard uint32) bool {
	_, registered := t.table.Shards[shard]
	return registered || slices.Contains(t.table.Slots, shard)
}

// node finds a node of the cluster by its name.
func (t *routingTable) node(name string) (wire.Node, bool) {
	for _, n := range t.table.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return wire.Node{}, false
}

// checkSession refuses a token that names a shard which does not exist. The index in it can only be
// checked by the shard itself.
func (r *Router) checkSession(ctx context.Context, session kv.Session) error {
	routing := r.routing()
	if len(routing.table.Slots) == 0 {
		return nil // the table is not known yet; the request fails later for that reason
	}
	for _, mark := range session {
		if !r.awaitTable(ctx, func(t *routingTable) bool { return t.has(uint32(mark.Shard)) }) {
			return wire.Errorf(wire.CodeSessionUnknown, "Kvorum-Session names shard %d, which this cluster does not have: the token is of another cluster, or was changed; leave it out and start a new one", mark.Shard)
		}
	}
	return nil
}

// tableWait is how long a request waits for a newer slot table.
const tableWait = time.Second

// awaitTable waits until the slot table has something, such as a change that this node made a
// moment ago. It reports whether that was so within tableWait.
func (r *Router) awaitTable(ctx context.Context, has func(*routingTable) bool) bool {
	if has(r.routing()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	for {
		news := r.tableChanged() // before routing: a change in between is not missed
		if has(r.routing()) {
			return true
		}
		r.requestRefresh()
		select {
		case <-news:
		case <-ctx.Done():
			return false
		}
	}
}

// directory keeps the routingTable. It takes the addresses of a shard's replicas from the first of
// these that has them: what a node said of its own shard since the slot table last changed for that
// shard; the slot table; how the cluster was created.
type directory struct {
	identity  *identity
	addresses map[string]wire.Member // Config.Addresses
	current   atomic.Pointer[routingTable]
	refresh   chan struct{} // one token: the table may be out of date, fetch it now
	// by node; nil: none. See addressSearch.
	newAddresses atomic.Pointer[map[string]newAddress]

	mu struct {
		sync.Mutex
		first    map[uint32][]wire.Member // by shard, when the cluster was created
		reported map[uint32][]wire.Member // by shard, from status replies
		news     chan struct{}            // closed when a newer table is installed; nil: nobody waits
	}
}

func (d *directory) init(cfg Config) {
	d.identity, d.addresses = newIdentity(cfg), cfg.Addresses
	d.refresh = make(chan struct{}, 1)
	d.mu.reported = map[uint32][]wire.Member{}
	next := newRoutingTable(derivedTable(cfg), cfg.SlotFunction)
	next.members = d.mergeMembers(next.table)
	d.current.Store(next)
}

// derivedTable is the slot table of a new cluster.
func derivedTable(cfg Config) wire.Table {
	t := wire.Table{Cluster: cfg.Self.Cluster, ID: cfg.Self.ClusterID, SlotFunction: cfg.SlotFunction.String(), ShardCount: cfg.ShardCount, Slots: []uint32{}, Shards: map[uint32][]wire.Member{}}
	if cfg.ShardCount == 0 {
		return t
	}
	t.Slots = make([]uint32, store.SlotCount)
	for slot := range t.Slots {
		t.Slots[slot] = uint32(slot) % cfg.ShardCount
	}
	return t
}

// SetCluster tells the router how the cluster was created, and its random id. Shard count, function
// and members count until the slot table is known.
func (r *Router) SetCluster(id string, shardCount uint32, function store.SlotFunction, members map[uint32][]wire.Member) {
	r.identity.adopt(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routing().table.Version > 0 {
		return
	}
	cfg := r.cfg
	cfg.Self.ClusterID, cfg.ShardCount, cfg.SlotFunction = id, shardCount, function
	table := derivedTable(cfg)
	r.mu.first = members
	next := newRoutingTable(table, function)
	next.members = r.mergeMembers(table)
	r.current.Store(next)
}

// SetTable gives the router a slot table from an earlier run. It may be old.
func (r *Router) SetTable(table wire.Table) { r.install(table) }

// routing returns the router's present copy of the slot table, with addresses.
func (d *directory) routing() *routingTable { return d.current.Load() }

// install takes over a newer table and reports whether it was newer.
func (d *directory) install(table wire.Table) bool {
	function, err := store.ParseSlotFunction(table.SlotFunction)
	if err != nil || len(table.Slots) != store.SlotCount {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.routing()
	if table.Version <= old.table.Version || table.Cluster != old.table.Cluster || !d.identity.adopt(table.ID) {
		return false
	}
	for shard, members := range table.Shards {
		if old.table.Version > 0 && !slices.Equal(members, old.table.Shards[shard]) {
			delete(d.mu.reported, shard)
		}
	}
	next := newRoutingTable(table, function)
	if found := d.newAddresses.Load(); found != nil {
		d.keepUnregistered(*found, next)
	}
	next.members = d.mergeMembers(table)
	if table.Epoch == old.table.Epoch { // no split is in the table that was not in the old one
		next.moved = old.moved
	}
	d.current.Store(next)
	if d.mu.news != nil {
		close(d.mu.news)
		d.mu.news = nil
	}
	return true
}

// tableChanged is closed when the next newer table is installed.
func (d *directory) tableChanged() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.news == nil {
		d.mu.news = make(chan struct{})
	}
	return d.mu.news
}

// learnMembers records where a node says that the replicas of its own shard are. One that has not
// started Raft yet only knows who they were when it was made.
func (d *directory) learnMembers(status wire.NodeStatus) {
	if status.Role == "stopped" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.routing()
	if status.Cluster != old.table.Cluster || len(status.Members) == 0 || slices.Equal(status.Members, d.mu.reported[status.Shard]) {
		return
	}
	d.mu.reported[status.Shard] = status.Members
	next := *old
	next.members = d.mergeMembers(old.table)
	d.current.Store(&next)
}

// forgetMembers forgets what nodes said of a shard's replicas: one of them has refused a request.
// So what the slot table says counts again.
func (d *directory) forgetMembers(shard uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, reported := d.mu.reported[shard]
	if known := d.routing().table.Shards[shard]; !reported || len(known) == 0 {
		return // nothing else says where they are
	}
	delete(d.mu.reported, shard)
	next := *d.routing()
	next.members = d.mergeMembers(next.table)
	d.current.Store(&next)
}

// mergeMembers needs mu, except in init.
func (d *directory) mergeMembers(table wire.Table) map[uint32][]wire.Member {
	members := map[uint32][]wire.Member{}
	maps.Copy(members, d.mu.first)
	maps.Copy(members, table.Shards)
	maps.Copy(members, d.mu.reported)
	registered := make(map[string]wire.Member, len(table.Nodes))
	for _, n := range table.Nodes {
		registered[n.Name] = memberOf(n)
	}
	for shard := range members {
		members[shard] = slices.Clone(members[shard])
		for i, m := range members[shard] {
			// A node registers a new address before the leaders of its shards do.
			if now, known := registered[m.ID]; known && d.identity.isNode {
				m = now
			}
			members[shard][i] = d.locate(m)
		}
	}
	return members
}

// locate returns a node with its present addresses.
func (d *directory) locate(node wire.Member) wire.Member {
	if now, known := d.addresses[node.ID]; known {
		return now
	}
	if all := d.newAddresses.Load(); all != nil {
		if found, known := (*all)[node.ID]; known {
			return found.now
		}
	}
	return node
}

// requestRefresh has the table fetched soon: a reply did not agree with it.
func (d *directory) requestRefresh() {
	select {
	case d.refresh <- struct{}{}:
	default:
	}
}

// noteEpoch compares the epoch of a reply with the table's.
func (d *directory) noteEpoch(epoch uint64) {
	if h := d.routing(); h.table.Version > 0 && epoch > h.table.Epoch {
		d.requestRefresh()
	}
}

var errNoTable = wire.Errorf(wire.CodeNotReady, "the slot table is not known yet: GET /v1/health/ready says what this node waits for")
