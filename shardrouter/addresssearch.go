package shardrouter

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// between two searches while a node has a reason for them
	searchInterval = 2 * time.Second
	// between two searches of the leader of shard 0: a node may not know that its table is old
	leaderSearchInterval = 15 * time.Second
	// how long the address of a node that has called is kept
	callerLifetime    = time.Minute
	contactTimeout    = time.Second
	maxContactsAtOnce = 32
)

// addressSearch finds nodes that have moved. A node registers new addresses at the leader of shard
// 0. If a majority has moved, none is elected until the nodes have found each other. The rules:
//
//  1. A search calls all addresses that the node knows, and all that those nodes know, and so on.
//  2. A node that is called remembers the caller's address, and searches, too. So it is enough if
//     one of two nodes knows the other.
//  3. An address counts only if the node itself has answered there, with the cluster's id and the
//     name and disk id in the slot table.
//  4. The address in the slot table comes first. Another process with the same disk id runs on an
//     old copy of the data directory.
type addressSearch struct {
	dir     *Directory
	seeds   []string
	isAsked atomic.Bool // by rule 2

	mu struct {
		sync.Mutex
		callers map[string]time.Time // by address: its last call
	}
}

func newAddressSearch(dir *Directory, seeds []string) *addressSearch {
	s := &addressSearch{dir: dir, seeds: seeds}
	s.mu.callers = map[string]time.Time{}
	return s
}

// run searches whenever there is a reason, until ctx ends.
func (s *addressSearch) run(ctx context.Context) {
	last := time.Now()
	for {
		if await.Sleep(ctx, searchInterval); ctx.Err() != nil {
			return
		}
		own, hasJoined := s.ownContact()
		zero, hasZero := s.dir.Local(0)
		isDue := hasZero && zero.Local.Leader() == s.dir.name && time.Since(last) >= leaderSearchInterval
		if hasJoined && (s.isAsked.Swap(false) || own.NeedsOthers || isDue || s.dir.newAddresses.Load() != nil) {
			s.dir.setNewAddresses(s.moved(s.callAll(ctx, own)))
			last = time.Now()
		}
	}
}

// needsOthers reports whether a local replica has no leader, or this node has moved and could not
// register yet.
func (s *addressSearch) needsOthers(self wire.Node) bool {
	listed, _ := s.dir.Routing().Node(self.Name)
	hasNoLeader := func(local kv.Target) bool { return local.Local.Leader() == "" }
	return listed.Disk == self.Disk && listed.PeerAddress != self.PeerAddress || slices.ContainsFunc(s.dir.Locals(), hasNoLeader)
}

func (s *addressSearch) ownContact() (own kv.Contact, hasJoined bool) {
	self, routing := s.dir.Self(), s.dir.Routing()
	if self == nil {
		return kv.Contact{}, false
	}
	addresses := append(s.callers(), self.PeerAddress)
	addresses = append(addresses, s.seeds...)
	for _, n := range routing.Table.Nodes {
		addresses = append(addresses, n.PeerAddress, s.dir.locate(kv.MemberOf(n)).PeerAddress)
	}
	for _, members := range routing.Members {
		for _, m := range members {
			addresses = append(addresses, m.PeerAddress)
		}
	}
	slices.Sort(addresses)
	addresses = slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == "" })
	return kv.Contact{Node: *self, TableVersion: routing.Table.Version, NeedsOthers: s.needsOthers(*self), Addresses: addresses}, true
}

func (s *addressSearch) callers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.callers, func(_ string, at time.Time) bool { return time.Since(at) > callerLifetime })
	return slices.Collect(maps.Keys(s.mu.callers))
}

// Table passes on the slot table that this node uses, so that any node can be a seed.
func (s *addressSearch) Table(context.Context) (wire.Table, error) {
	if table := s.dir.Routing().Table; table.Version > 0 {
		return table, nil
	}
	return wire.Table{}, kv.ErrNoTable
}

// Contact answers the call of another node's search.
func (s *addressSearch) Contact(_ context.Context, caller kv.Contact) (kv.Contact, error) {
	_, port, err := net.SplitHostPort(caller.Node.PeerAddress)
	if err != nil {
		return kv.Contact{}, wire.Invalid("the contact has no peer address")
	}
	own, hasJoined := s.ownContact()
	if !hasJoined {
		return own, kv.ErrNoCluster
	}
	if caller.Node.Name != own.Node.Name && (caller.NeedsOthers || own.NeedsOthers || caller.TableVersion > own.TableVersion) {
		s.mu.Lock()
		s.mu.callers[caller.Node.PeerAddress] = time.Now()
		if host := caller.SourceHost; host != "" {
			// A node that listens on all interfaces may not know its new address.
			s.mu.callers[net.JoinHostPort(host, port)] = time.Now()
		}
		s.mu.Unlock()
		s.isAsked.Store(true)
	}
	return own, nil
}

// callAll is rule 1, breadth first. It returns who has answered, by address.
func (s *addressSearch) callAll(ctx context.Context, own kv.Contact) map[string]wire.Node {
	queue, answered := slices.Clone(own.Addresses), map[string]wire.Node{}
	own.Addresses = nil // a node that needs them calls back
	for next := 0; next < len(queue); {
		some := queue[next:min(len(queue), next+maxContactsAtOnce)]
		next += len(some)
		replies := make([]*kv.Contact, len(some))
		var calling sync.WaitGroup
		for i, address := range some {
			calling.Go(func() { replies[i] = s.call(ctx, address, own) })
		}
		calling.Wait()
		for i, reply := range replies {
			if reply == nil {
				continue
			}
			answered[some[i]] = reply.Node
			queue = append(queue, slices.DeleteFunc(reply.Addresses, func(a string) bool { return slices.Contains(queue, a) })...)
		}
	}
	return answered
}

// call returns the contact of the node at an address; nil if there is none. It also takes over a
// newer slot table.
func (s *addressSearch) call(ctx context.Context, address string, own kv.Contact) *kv.Contact {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	node := s.dir.NodeAt("", address)
	reply, err := node.Contact(ctx, own)
	if err != nil {
		return nil
	}
	if reply.TableVersion > s.dir.Routing().Table.Version {
		if table, err := node.Table(ctx); err == nil {
			s.dir.Install(table)
		}
	}
	return &reply
}

// moved applies rules 3 and 4, and returns the new addresses by node. It prefers the address that a
// node gives for itself.
func (s *addressSearch) moved(answered map[string]wire.Node) map[string]newAddress {
	found := map[string]newAddress{}
	for _, address := range slices.Sorted(maps.Keys(answered)) {
		n := answered[address]
		listed, isListed := s.dir.Routing().Node(n.Name)
		if isListed && (listed.Disk != n.Disk || answered[listed.PeerAddress].Disk == n.Disk) || !isListed && !s.isVoter(n.Name) {
			continue
		}
		if _, has := found[n.Name]; !has || address == n.PeerAddress {
			found[n.Name] = newAddress{listed.PeerAddress, wire.Member{ID: n.Name, PeerAddress: address, APIAddress: n.APIAddress}}
		}
	}
	return found
}

// isVoter reports whether a node votes with a local replica. The stored slot table may lack it.
// Then the replica checks its disk id.
func (s *addressSearch) isVoter(name string) bool {
	return slices.ContainsFunc(s.dir.Locals(), func(local kv.Target) bool {
		return slices.ContainsFunc(local.Local.Members(), func(m wire.Member) bool { return m.ID == name })
	})
}
