package shardrouter

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// pathAddresses is where two nodes exchange their contact.
const pathAddresses = "/v1/node/addresses"

const (
	// between two searches while a node has a reason for them
	searchInterval = 2 * time.Second
	// between two searches of the leader of shard 0: a node may not know that its table is old
	leaderSearchInterval = 15 * time.Second
	// how long the address of a node that has called is kept
	callerLifetime    = time.Minute
	maxContactsAtOnce = 32
)

// contact is what a node tells another in a search.
type contact struct {
	Node         wire.Node `json:"node"`
	TableVersion uint64    `json:"table_version"`
	NeedsOthers  bool      `json:"needs_others"` // see addressSearch.needsOthers
	Addresses    []string  `json:"addresses"`    // where it would look for nodes
}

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
	router  *Router
	isAsked atomic.Bool // by rule 2

	mu struct {
		sync.Mutex
		callers map[string]time.Time // by address: its last call
	}
}

func newAddressSearch(r *Router) *addressSearch {
	s := &addressSearch{router: r}
	s.mu.callers = map[string]time.Time{}
	return s
}

// run searches whenever there is a reason, until ctx ends.
func (s *addressSearch) run(ctx context.Context) {
	r, last := s.router, time.Now()
	for {
		if sleep(ctx, searchInterval); ctx.Err() != nil {
			return
		}
		own, hasJoined := s.ownContact()
		isDue := r.localLeader(0) == r.cfg.Self.Node && time.Since(last) >= leaderSearchInterval
		if hasJoined && (s.isAsked.Swap(false) || own.NeedsOthers || isDue || r.newAddresses.Load() != nil) {
			r.setNewAddresses(s.moved(s.callAll(ctx, own)))
			last = time.Now()
		}
	}
}

// needsOthers reports whether a local replica has no leader, or this node has moved and could not
// register yet.
func (s *addressSearch) needsOthers(self wire.Node) bool {
	listed, _ := s.router.routing().node(self.Name)
	hasNoLeader := func(local *replica.Replica) bool { return local.Controller().Leader() == "" }
	return listed.Disk == self.Disk && listed.PeerAddress != self.PeerAddress || slices.ContainsFunc(s.router.locals(), hasNoLeader)
}

func (s *addressSearch) ownContact() (own contact, hasJoined bool) {
	self, routing := s.router.self.Load(), s.router.routing()
	if self == nil {
		return contact{}, false
	}
	addresses := append(s.callers(), self.PeerAddress)
	addresses = append(addresses, s.router.cfg.Seeds...)
	for _, n := range routing.table.Nodes {
		addresses = append(addresses, n.PeerAddress, s.router.nodeTarget(n).address)
	}
	for _, members := range routing.members {
		for _, m := range members {
			addresses = append(addresses, m.PeerAddress)
		}
	}
	slices.Sort(addresses)
	return contact{Node: *self, TableVersion: routing.table.Version, NeedsOthers: s.needsOthers(*self), Addresses: nonEmpty(slices.Compact(addresses))}, true
}

func (s *addressSearch) callers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.callers, func(_ string, at time.Time) bool { return time.Since(at) > callerLifetime })
	return slices.Collect(maps.Keys(s.mu.callers))
}

// serve answers the call of another node's search.
func (s *addressSearch) serve(w http.ResponseWriter, req *http.Request) {
	var caller contact
	err := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxReplyBytes)).Decode(&caller)
	_, port, noPort := net.SplitHostPort(caller.Node.PeerAddress)
	if err != nil || noPort != nil {
		httpio.Fail(w, wire.Invalid("the body is not the contact of a node"))
		return
	}
	own, hasJoined := s.ownContact()
	if !hasJoined {
		httpio.Fail(w, noClusterError())
		return
	}
	if caller.Node.Name != own.Node.Name && (caller.NeedsOthers || own.NeedsOthers || caller.TableVersion > own.TableVersion) {
		s.mu.Lock()
		s.mu.callers[caller.Node.PeerAddress] = time.Now()
		if host, _, err := net.SplitHostPort(req.RemoteAddr); err == nil {
			// A node that listens on all interfaces may not know its new address.
			s.mu.callers[net.JoinHostPort(host, port)] = time.Now()
		}
		s.mu.Unlock()
		s.isAsked.Store(true)
	}
	_ = httpio.WriteJSON(w, own)
}

// callAll is rule 1, breadth first. It returns who has answered, by address.
func (s *addressSearch) callAll(ctx context.Context, own contact) map[string]wire.Node {
	queue, answered := slices.Clone(own.Addresses), map[string]wire.Node{}
	own.Addresses = nil // a node that needs them calls back
	for next := 0; next < len(queue); {
		some := queue[next:min(len(queue), next+maxContactsAtOnce)]
		next += len(some)
		replies := make([]*contact, len(some))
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
func (s *addressSearch) call(ctx context.Context, address string, own contact) *contact {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	r, to := s.router, target{address: address}
	var reply contact
	if r.ask(ctx, to, http.MethodPost, pathAddresses, own, &reply) != nil {
		return nil
	}
	var table wire.Table
	if reply.TableVersion > r.routing().table.Version && r.ask(ctx, to, http.MethodGet, replica.PathTable, nil, &table) == nil {
		r.install(table)
	}
	return &reply
}

// moved applies rules 3 and 4, and returns the new addresses by node. It prefers the address that a
// node gives for itself.
func (s *addressSearch) moved(answered map[string]wire.Node) map[string]newAddress {
	found := map[string]newAddress{}
	for _, address := range slices.Sorted(maps.Keys(answered)) {
		n := answered[address]
		listed, isListed := s.router.routing().node(n.Name)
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
	return slices.ContainsFunc(s.router.locals(), func(local *replica.Replica) bool {
		return slices.ContainsFunc(local.Controller().Members(), func(m wire.Member) bool { return m.ID == name })
	})
}
