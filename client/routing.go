package client

import (
	"context"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
)

// routes chooses the endpoints for a request. Its slot table and its record of leaders are only
// hints. If they are outdated, the nodes forward the request.
type routes struct {
	config    *Config
	endpoints []*url.URL
	preferred atomic.Uint32 // index of the endpoint that answered last, or of the endpoint after one that failed
	table     *tableCache
	leaders   sync.Map // wire.Shard -> node id string
	zone      zoneRoutes
	fallback  fallback
}

// candidates lists the endpoints for r, best first. It is never empty.
func (rs *routes) candidates(ctx context.Context, r *request) []*url.URL {
	var list []*url.URL
	if rs.config.DirectRouting && r.receipted {
		list = rs.directCandidates(ctx, r)
	}
	if node := rs.fallback.inUse(); node != nil {
		list = append(list, node)
	}
	preferred := int(rs.preferred.Load())
	for i := range rs.endpoints {
		list = append(list, rs.endpoints[(preferred+i)%len(rs.endpoints)])
	}
	return list
}

// directCandidates lists the voters of the key's shard, with the last known leader first. For a
// read, the replicas in the client's zone come before all others.
func (rs *routes) directCandidates(ctx context.Context, r *request) []*url.URL {
	table := rs.table.fresh(ctx)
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

// learnt lists the nodes in the slot table that are not configured endpoints. Nodes that are being
// drained come last.
func (rs *routes) learnt() []*url.URL {
	table := rs.table.current.Load()
	if table == nil {
		return nil
	}
	var staying, draining []*url.URL
	for _, node := range table.Nodes {
		u := rs.at(node.APIAddress)
		switch {
		case u == nil || slices.ContainsFunc(rs.endpoints, func(e *url.URL) bool { return e.Host == u.Host }):
		case node.Draining:
			draining = append(draining, u)
		default:
			staying = append(staying, u)
		}
	}
	return append(staying, draining...)
}

// answered learns from a successful reply which endpoint works, which node leads the shard, and
// whether the slot table is outdated.
func (rs *routes) answered(r *request, endpoint *url.URL, receipt wire.Receipt) {
	defer rs.table.keepCurrent()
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
	if table := rs.table.current.Load(); table != nil && receipt.Epoch > table.Epoch {
		rs.table.stale.Store(true)
	}
}

// failed marks the slot table as stale if the error of an attempt suggests that it is outdated.
func (rs *routes) failed(e *Error) {
	if mayBeEndpointFailure(e.Status) || e.Code == wire.CodeMisdirected {
		rs.table.stale.Store(true)
	}
}

// avoid makes later calls that would start at this endpoint start at the next endpoint instead.
func (rs *routes) avoid(endpoint *url.URL) {
	rs.zone.avoid(endpoint)
	if i := rs.preferred.Load(); rs.endpoints[i] == endpoint {
		rs.preferred.CompareAndSwap(i, (i+1)%uint32(len(rs.endpoints)))
	}
	if table := rs.table.current.Load(); table != nil && rs.config.DirectRouting {
		for shard, members := range table.Shards {
			rs.avoidMember(shard, members, endpoint.Host)
		}
	}
}

// avoidMember records the next member as the shard's presumed leader, if calls for the shard would
// otherwise start at address. The reply to the next write reveals the real leader.
func (rs *routes) avoidMember(shard wire.Shard, members []wire.Member, address string) {
	leader, _ := rs.leaders.Load(shard)
	members = slices.DeleteFunc(slices.Clone(members), func(m wire.Member) bool { return rs.at(m.APIAddress) == nil })
	first := max(0, slices.IndexFunc(members, func(m wire.Member) bool { return m.ID == leader }))
	if len(members) > 0 && members[first].APIAddress == address {
		rs.leaders.Store(shard, members[(first+1)%len(members)].ID)
	}
}

// at returns the URL of the node at address, with the scheme and credentials of the first
// configured endpoint. It returns nil if the address is invalid, or if the credentials would be
// sent to it unencrypted.
func (rs *routes) at(address string) *url.URL {
	u := &url.URL{Scheme: rs.endpoints[0].Scheme, Host: address, User: rs.endpoints[0].User}
	if _, _, err := net.SplitHostPort(address); err != nil || rs.config.mayReceive(u) != nil {
		return nil
	}
	return u
}
