package client

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/wire"
)

// refreshPause is the least time between two fetches of the slot table.
const refreshPause = time.Second

// tableTimeout bounds one fetch of the slot table.
const tableTimeout = 2 * time.Second

// routes is what direct routing and packing know: the slot table, and the last known leaders. It
// may be out of date: then the nodes forward requests.
type routes struct {
	table   atomic.Pointer[wire.Table]
	stale   atomic.Bool // something did not go by the table: fetch it again
	mu      sync.Mutex  // held while fetching
	fetched time.Time   // guarded by mu: last try
	leaders sync.Map    // shard uint32 -> node id string
}

// candidates lists the endpoints for r, best first. It is never empty.
func (c *Client) candidates(ctx context.Context, r *request) []*url.URL {
	var list []*url.URL
	if c.config.DirectRouting && r.receipted {
		list = c.directCandidates(ctx, r)
	}
	preferred := int(c.preferred.Load())
	for i := range c.endpoints {
		list = append(list, c.endpoints[(preferred+i)%len(c.endpoints)])
	}
	return list
}

// directCandidates lists the members of the key's shard, the last known leader first.
func (c *Client) directCandidates(ctx context.Context, r *request) []*url.URL {
	table := c.freshTable(ctx)
	slot, ok := slotOf(table, r.key)
	if !ok {
		return nil
	}
	shard := table.Slots[slot]
	leader, _ := c.routes.leaders.Load(shard)
	var list []*url.URL
	for _, member := range table.Shards[shard] {
		u := c.at(member.APIAddress)
		if u == nil {
			continue
		}
		if member.ID == leader && len(list) > 0 {
			list = append([]*url.URL{u}, list...)
			continue
		}
		list = append(list, u)
	}
	return list
}

// slotOf computes the slot of key by the table's slot function; ok is false without a usable table.
func slotOf(table *wire.Table, key string) (slot int, ok bool) {
	if table == nil || len(table.Slots) != 256 || key == "" {
		return 0, false
	}
	switch table.SlotFunction {
	case "last-byte":
		return int(key[len(key)-1]), true
	case "hash":
		sum := sha256.Sum256([]byte(key))
		return int(sum[0]), true
	}
	return 0, false
}

// freshTable returns the slot table, and fetches it again first if it was found out of date. While
// one caller fetches, the others use the old one.
func (c *Client) freshTable(ctx context.Context) *wire.Table {
	table := c.routes.table.Load()
	if table != nil && !c.routes.stale.Load() {
		return table
	}
	if table != nil && !c.routes.mu.TryLock() {
		return table
	} else if table == nil {
		c.routes.mu.Lock()
	}
	defer c.routes.mu.Unlock()
	if time.Since(c.routes.fetched) < refreshPause {
		return c.routes.table.Load()
	}
	c.routes.fetched = time.Now()
	c.routes.stale.Store(false)
	fetched, err := c.fetchTable(ctx)
	if err != nil { // a hint: without it the endpoints forward
		c.routes.stale.Store(true)
		return c.routes.table.Load()
	}
	c.routes.table.Store(fetched)
	return fetched
}

func (c *Client) fetchTable(ctx context.Context) (*wire.Table, error) {
	ctx, cancel := context.WithTimeout(ctx, tableTimeout)
	defer cancel()
	reply, failure := c.doUnbounded(ctx, &request{operation: "fetch the slot table", method: http.MethodGet, path: "/v1/cluster/table"})
	if failure != nil {
		return nil, failure
	}
	table := new(wire.Table)
	return table, json.Unmarshal(reply.body, table)
}

// answered learns from a reply which endpoint works, who leads, and whether the table is out of
// date.
func (c *Client) answered(r *request, endpoint *url.URL, receipt Receipt) {
	for i, e := range c.endpoints {
		if e == endpoint {
			c.preferred.Store(uint32(i))
		}
	}
	if receipt.Node == "" {
		return
	}
	if c.config.DirectRouting && (r.write || strings.HasSuffix(receipt.Consistency, "; leader")) {
		if known, _ := c.routes.leaders.Load(receipt.Shard); known != receipt.Node {
			c.routes.leaders.Store(receipt.Shard, receipt.Node)
		}
	}
	if table := c.routes.table.Load(); table != nil && receipt.Epoch > table.Epoch {
		c.routes.stale.Store(true)
	}
}

// failed learns from a failed attempt that the table may be out of date.
func (c *Client) failed(e *Error) {
	if e.notConnected || e.Code == wire.CodeWrongCluster || e.Code == wire.CodeNoLeader || e.Code == wire.CodeMisdirected {
		c.routes.stale.Store(true)
	}
}

// avoid lets later calls begin at the next endpoint, if they would begin at this one.
func (c *Client) avoid(endpoint *url.URL) {
	if i := c.preferred.Load(); c.endpoints[i] == endpoint {
		c.preferred.CompareAndSwap(i, (i+1)%uint32(len(c.endpoints)))
	}
	if table := c.routes.table.Load(); table != nil && c.config.DirectRouting {
		for shard, members := range table.Shards {
			c.avoidMember(shard, members, endpoint.Host)
		}
	}
}

// avoidMember takes the next member for the leader of a shard, if calls would begin at address. The
// next write learns who really leads.
func (c *Client) avoidMember(shard uint32, members []wire.Member, address string) {
	leader, _ := c.routes.leaders.Load(shard)
	members = slices.DeleteFunc(slices.Clone(members), func(m wire.Member) bool { return c.at(m.APIAddress) == nil })
	first := max(0, slices.IndexFunc(members, func(m wire.Member) bool { return m.ID == leader }))
	if len(members) > 0 && members[first].APIAddress == address {
		c.routes.leaders.Store(shard, members[(first+1)%len(members)].ID)
	}
}
