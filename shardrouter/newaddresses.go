package shardrouter

import (
	"maps"

	"github.com/kvorum/kvorum/wire"
)

// newAddress is where a node is that could not register there yet.
type newAddress struct {
	old string // its peer address in the slot table; "" if it is not in there
	now wire.Member
}

// setNewAddresses takes the result of an addressSearch.
func (d *directory) setNewAddresses(found map[string]newAddress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.keepUnregistered(found, d.routing())
	next := *d.routing()
	next.members = d.mergeMembers(next.table)
	d.current.Store(&next)
}

// keepUnregistered stores the addresses of those nodes that have not registered since they were
// found. It needs mu.
func (d *directory) keepUnregistered(found map[string]newAddress, routing *routingTable) {
	found = maps.Clone(found)
	maps.DeleteFunc(found, func(name string, a newAddress) bool {
		listed, _ := routing.node(name)
		return listed.PeerAddress != a.old
	})
	if len(found) == 0 {
		d.newAddresses.Store(nil)
		return
	}
	d.newAddresses.Store(&found)
}
