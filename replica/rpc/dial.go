package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
)

const (
	// dialTimeout limits the name lookup, the connection and the handshake together. It is short
	// because a host that has vanished does not answer at all. The request is then known to be
	// unsent, and can be tried at another replica, which may have become the leader.
	dialTimeout = time.Second
	seedTimeout = 500 * time.Millisecond // how long to wait for the seeds to report their cluster ids
)

// dialer opens connections, and makes sure that during its whole lifetime they all lead to nodes of
// the same cluster. A node is told the id of its cluster, whereas a standalone router learns the id
// from its seeds.
type dialer struct {
	cfg        ClientConfig
	handshakes handshakes
	detours    *detours
	cluster    atomic.Pointer[string]    // the cluster's id; nil until it is known
	warned     atomic.Pointer[time.Time] // when explain last logged a contact with another cluster
}

// clusterID returns the id of the cluster, or "" if it is not known yet.
func (d *dialer) clusterID() string {
	if id := d.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// adopt sets the id of the cluster, unless it is already known. It returns false if id belongs to a
// different cluster.
func (d *dialer) adopt(id string) bool {
	return id == "" || d.cluster.CompareAndSwap(nil, &id) || d.clusterID() == id
}

// dial connects to a node that belongs to this cluster, or that does not belong to any cluster yet.
func (d *dialer) dial(ctx context.Context, to endpoint) (net.Conn, error) {
	if d.cfg.IsNode && d.clusterID() == "" {
		return nil, kv.ErrNoCluster
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if d.cfg.Security != nil { // limit only TLS handshakes, because plain connections are cheap
		end, err := d.handshakes.begin(to.address)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	conn, theirs, err := d.handshake(ctx, to, d.detours.relayFor(to.node))
	if err != nil {
		if to.node != "" {
			d.detours.suspect(to.node)
		}
		return nil, d.explain(err)
	}
	if theirs.ClusterID != "" && d.clusterID() == "" {
		err = d.chooseAmongSeeds(ctx)
	}
	if err == nil && !d.adopt(theirs.ClusterID) {
		err = &peer.Refusal{
			Reason: peer.WrongCluster,
			Detail: to.address + " belongs to another cluster with the same name",
		}
	}
	if err != nil {
		conn.Close()
		return nil, d.explain(err)
	}
	if to.node == "" {
		return conn, nil
	}
	return d.detours.watch(to.node, conn), nil
}

// handshake connects to a node: through relay, or directly if relay is the zero value.
func (d *dialer) handshake(ctx context.Context, to endpoint, relay wire.Member) (net.Conn, peer.Identity, error) {
	self, target := d.cfg.Self, peer.Target{Address: to.address, Node: to.node, Dial: d.cfg.Dial}
	self.ClusterID = d.clusterID()
	if relay.ID != "" {
		through := peer.Target{Address: relay.PeerAddress, Node: relay.ID, Dial: d.cfg.Dial}
		target.Dial = d.cfg.Security.Through(self, through, to.node)
	}
	return d.cfg.Security.Dial(ctx, self, peer.API, target)
}

// reaches implements detours.reaches.
func (d *dialer) reaches(ctx context.Context, node, relay wire.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, _, err := d.handshake(ctx, endpoint{node: node.ID, address: node.PeerAddress}, relay)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// chooseAmongSeeds asks all seeds for their cluster id, and adopts the id that more than half of
// the reported ids agree on. One seed is not enough, because its address may have been reassigned
// to a node of another cluster before this router started.
func (d *dialer) chooseAmongSeeds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	ids := make([]string, len(d.cfg.Seeds))
	var asking sync.WaitGroup
	for n, address := range d.cfg.Seeds {
		asking.Go(func() {
			if conn, theirs, err := d.handshake(ctx, endpoint{address: address}, wire.Member{}); err == nil {
				ids[n] = theirs.ClusterID
				conn.Close()
			}
		})
	}
	asking.Wait()
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
	counts := map[string]int{}
	for _, id := range ids {
		if counts[id]++; 2*counts[id] > len(ids) {
			d.adopt(id)
			return nil
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return &peer.Refusal{Reason: peer.WrongCluster, Detail: "the nodes of --seeds belong to different clusters"}
}

// explain handles the error that a standalone router gets when it reaches a node of another
// cluster. It adds advice to the error, and logs it at most once a minute. Other errors are
// returned unchanged.
func (d *dialer) explain(err error) error {
	var refusal *peer.Refusal
	if d.cfg.IsNode || !errors.As(err, &refusal) || refusal.Reason != peer.WrongCluster {
		return err
	}
	err = fmt.Errorf("%w; to use another cluster, start the router again with its nodes as --seeds", err)
	last, now := d.warned.Load(), time.Now()
	if (last == nil || now.Sub(*last) > time.Minute) && d.warned.CompareAndSwap(last, &now) {
		d.cfg.Logger.Warn("another cluster answers", "error", err)
	}
	return err
}

const (
	maxHandshakes = 4 // the limit of concurrent TLS handshakes with one node
	// handshakeWait is how long a dial waits for its turn. It leaves half of dialTimeout for the
	// handshake itself, because a handshake that times out is wasted work.
	handshakeWait = dialTimeout / 2
)

var errHandshakes = errors.New("earlier connections to this node are still being opened")

// handshakes limits the concurrent TLS handshakes with each node. After an election, all waiting
// requests need a connection at once. On a busy machine their handshakes would all time out and
// start again, and would leave no CPU time for Raft. While a request waits for its turn, it can use
// any existing connection that becomes free.
type handshakes struct {
	running sync.Map // maps an address to a channel that holds one value per running handshake
}

// begin waits until a handshake with address may begin. The caller must call end when the handshake
// is over.
func (h *handshakes) begin(address string) (end func(), err error) {
	found, _ := h.running.LoadOrStore(address, make(chan struct{}, maxHandshakes))
	tokens := found.(chan struct{})
	select {
	case tokens <- struct{}{}:
		return func() { <-tokens }, nil
	case <-time.After(handshakeWait):
		return nil, errHandshakes
	}
}
