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
	// searchInterval is the pause between searches while the node has a reason to search.
	searchInterval = 2 * time.Second
	// leaderSearchInterval is how often the leader of shard 0 searches even without a reason,
	// because another node may not know that its slot table is out of date.
	leaderSearchInterval = 15 * time.Second
	// callerLifetime is how long this node remembers the address of a node that has contacted it.
	callerLifetime    = time.Minute
	contactTimeout    = time.Second
	maxContactsAtOnce = 32
)

// addressSearch finds nodes whose addresses have changed. Normally a node registers its new
// addresses with the leader of shard 0. But if a majority of that shard's nodes has moved, no
// leader can be elected until the nodes have found each other. The rules are:
//
//  1. A search contacts every address that the node knows, then every address that those nodes
//     know, and so on.
//  2. A node that is contacted remembers the caller's address and starts a search of its own. So
//     two nodes find each other if either knows the other's address.
//  3. An address is accepted only if the node itself has answered there, with the cluster's ID and
//     with the name and disk ID that the slot table lists.
//  4. If the node also answers at its address in the slot table, that address wins. Any other
//     process with the same disk ID must be running on an old copy of the data directory.
type addressSearch struct {
	dir     *Directory
	seeds   []string
	isAsked atomic.Bool // another node's call has requested a search (rule 2)

	mu struct {
		sync.Mutex
		callers map[string]time.Time // the time of the last call from each address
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

// needsOthers reports whether this node needs to find other nodes: either a local replica has no
// leader, or this node has moved and has not yet been able to register its new address.
func (s *addressSearch) needsOthers(self wire.Node) bool {
	listed, _ := s.dir.Routing().Node(self.Name)
	hasNoLeader := func(local kv.Target) bool { return local.Local.Leader() == "" }
	return (listed.Disk == self.Disk && listed.PeerAddress != self.PeerAddress) ||
		slices.ContainsFunc(s.dir.Locals(), hasNoLeader)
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
	return kv.Contact{
		Node:         *self,
		TableVersion: routing.Table.Version,
		NeedsOthers:  s.needsOthers(*self),
		Addresses:    addresses,
	}, true
}

func (s *addressSearch) callers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.callers, func(_ string, at time.Time) bool { return time.Since(at) > callerLifetime })
	return slices.Collect(maps.Keys(s.mu.callers))
}

// Table returns the slot table that this node uses, so that any node can serve as a seed.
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
	if caller.Node.Name != own.Node.Name &&
		(caller.NeedsOthers || own.NeedsOthers || caller.TableVersion > own.TableVersion) {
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

// callAll contacts all known addresses, and the addresses that those nodes know, breadth first
// (rule 1). It returns the node that answered at each address.
func (s *addressSearch) callAll(ctx context.Context, own kv.Contact) map[string]wire.Node {
	queue, answered := slices.Clone(own.Addresses), map[string]wire.Node{}
	own.Addresses = nil // not sent: a node that needs these addresses calls back for them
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
			queue = append(queue, slices.DeleteFunc(reply.Addresses, func(a string) bool {
				return slices.Contains(queue, a)
			})...)
		}
	}
	return answered
}

// call contacts the node at an address and returns its reply, or nil if the call fails. If that
// node has a newer slot table, call fetches and installs it.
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

// moved returns the new addresses of the nodes that have moved, by node name. It ignores an answer
// with the wrong disk ID (rule 3), and nodes that still answer at their listed address (rule 4). If
// a node answered at several addresses, moved prefers the address that the node reports as its own.
func (s *addressSearch) moved(answered map[string]wire.Node) map[string]newAddress {
	found := map[string]newAddress{}
	for _, address := range slices.Sorted(maps.Keys(answered)) {
		n := answered[address]
		listed, isListed := s.dir.Routing().Node(n.Name)
		if (isListed && (listed.Disk != n.Disk || answered[listed.PeerAddress].Disk == n.Disk)) ||
			(!isListed && !s.isVoter(n.Name)) {
			continue
		}
		if _, has := found[n.Name]; !has || address == n.PeerAddress {
			found[n.Name] = newAddress{
				listed.PeerAddress, wire.Member{ID: n.Name, PeerAddress: address, APIAddress: n.APIAddress},
			}
		}
	}
	return found
}

// isVoter reports whether the named node is a voter in the shard of a local replica. Such a node
// may be missing from the stored slot table, so its disk ID cannot be checked here; the replica
// checks it instead.
func (s *addressSearch) isVoter(name string) bool {
	return slices.ContainsFunc(s.dir.Locals(), func(local kv.Target) bool {
		return slices.ContainsFunc(local.Local.Members(), func(m wire.Member) bool { return m.ID == name })
	})
}
