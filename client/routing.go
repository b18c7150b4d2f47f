package client

import (
	"context"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// refreshPause is the least time between two fetches of the slot table.
const refreshPause = time.Second

// tableTimeout bounds one fetch of the slot table.
const tableTimeout = 2 * time.Second

// routes chooses the endpoints for a request. Its slot table and its leaders may be out of date:
// then the nodes forward requests.
type routes struct {
	config     *Config
	endpoints  []*url.URL
	preferred  atomic.Uint32 // endpoint that answered last, or the one after one that failed
	fetchTable func(context.Context) (wire.Table, error)

	table   atomic.Pointer[wire.Table]
	stale   atomic.Bool // something did not go by the table: fetch it again
	mu      sync.Mutex  // held while fetching
	fetched time.Time   // guarded by mu: last try
	leaders sync.Map    // wire.Shard -> node id string
	zone    zoneRoutes
}

// candidates lists the endpoints for r, best first. It is never empty.
func (rs *routes) candidates(ctx context.Context, r *request) []*url.URL {
	var list []*url.URL
	if rs.config.DirectRouting && r.receipted {
		list = rs.directCandidates(ctx, r)
	}
	preferred := int(rs.preferred.Load())
	for i := range rs.endpoints {
		list = append(list, rs.endpoints[(preferred+i)%len(rs.endpoints)])
	}
	return list
}

// directCandidates lists the members of the key's shard, the last known leader first. For a read
// those in the client's zone come before.
func (rs *routes) directCandidates(ctx context.Context, r *request) []*url.URL {
	table := rs.freshTable(ctx)
	shard, ok := wire.ShardOf(table, r.key)
	if !ok {
		return nil
	}
	leader, _ := rs.leaders.Load(shard)
	var list []*url.URL
	for _, member := range table.Shards[shard] {
		u := rs.at(member.APIAddress)
		if u == nil {
			continue
		}
		if member.ID == leader && len(list) > 0 {
			list = append([]*url.URL{u}, list...)
			continue
		}
		list = append(list, u)
	}
	if r.write || rs.config.Zone == "" {
		return list
	}
	near := rs.inZone(table, shard)
	return append(near, slices.DeleteFunc(list, func(u *url.URL) bool {
		return slices.ContainsFunc(near, func(other *url.URL) bool { return other.Host == u.Host })
	})...)
}

// freshTable returns the slot table, and fetches it again first if it was found out of date. While
// one caller fetches, the others use the old one.
func (rs *routes) freshTable(ctx context.Context) *wire.Table {
	table := rs.table.Load()
	if table != nil && !rs.stale.Load() {
		return table
	}
	if table != nil && !rs.mu.TryLock() {
		return table
	} else if table == nil {
		rs.mu.Lock()
	}
	defer rs.mu.Unlock()
	if time.Since(rs.fetched) < refreshPause {
		return rs.table.Load()
	}
	rs.fetched = time.Now()
	rs.stale.Store(false)
	ctx, cancel := context.WithTimeout(ctx, tableTimeout)
	defer cancel()
	fetched, err := rs.fetchTable(ctx)
	if err != nil { // a hint: without it the endpoints forward
		rs.stale.Store(true)
		return rs.table.Load()
	}
	rs.table.Store(&fetched)
	return &fetched
}

// answered learns from a reply which endpoint works, who leads, and whether the table is out of
// date.
func (rs *routes) answered(r *request, endpoint *url.URL, receipt wire.Receipt) {
	for i, e := range rs.endpoints {
		if e == endpoint {
			rs.preferred.Store(uint32(i))
		}
	}
	if receipt.Node == "" {
		return
	}
	if rs.config.DirectRouting && (r.write || receipt.AtLeader) {
		if known, _ := rs.leaders.Load(receipt.Shard); known != receipt.Node {
			rs.leaders.Store(receipt.Shard, receipt.Node)
		}
	}
	if table := rs.table.Load(); table != nil && receipt.Epoch > table.Epoch {
		rs.stale.Store(true)
	}
}

// failed learns from a failed attempt that the table may be out of date.
func (rs *routes) failed(e *Error) {
	if e.notConnected || e.Code == wire.CodeWrongCluster || e.Code == wire.CodeNoLeader || e.Code == wire.CodeMisdirected {
		rs.stale.Store(true)
	}
}

// avoid lets later calls begin at the next endpoint, if they would begin at this one.
func (rs *routes) avoid(endpoint *url.URL) {
	rs.zone.avoid(endpoint)
	if i := rs.preferred.Load(); rs.endpoints[i] == endpoint {
		rs.preferred.CompareAndSwap(i, (i+1)%uint32(len(rs.endpoints)))
	}
	if table := rs.table.Load(); table != nil && rs.config.DirectRouting {
		for shard, members := range table.Shards {
			rs.avoidMember(shard, members, endpoint.Host)
		}
	}
}

// avoidMember takes the next member for the leader of a shard, if calls would begin at address. The
// next write learns who really leads.
func (rs *routes) avoidMember(shard wire.Shard, members []wire.Member, address string) {
	leader, _ := rs.leaders.Load(shard)
	members = slices.DeleteFunc(slices.Clone(members), func(m wire.Member) bool { return rs.at(m.APIAddress) == nil })
	first := max(0, slices.IndexFunc(members, func(m wire.Member) bool { return m.ID == leader }))
	if len(members) > 0 && members[first].APIAddress == address {
		rs.leaders.Store(shard, members[(first+1)%len(members)].ID)
	}
}

// at is the URL of a node, which is reached in the same way as the endpoints; nil if it may not be.
func (rs *routes) at(address string) *url.URL {
	u := &url.URL{Scheme: rs.endpoints[0].Scheme, Host: address, User: rs.endpoints[0].User}
	if _, _, err := net.SplitHostPort(address); err != nil || rs.config.mayReceive(u) != nil {
		return nil
	}
	return u
}
