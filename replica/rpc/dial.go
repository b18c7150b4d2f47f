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

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
)

const (
	// dialTimeout bounds the look-up of the name, the connection and the handshake. A host that has
	// vanished does not answer at all. The request was not sent then, and another replica may lead.
	dialTimeout = time.Second
	seedTimeout = 500 * time.Millisecond // for the seeds to name their clusters
)

// dialer connects to the nodes of one cluster for as long as it runs. A node is told its cluster. A
// standalone router takes that of its seeds.
type dialer struct {
	cfg        ClientConfig
	handshakes handshakes
	cluster    atomic.Pointer[string]    // its id; nil: not known yet
	warned     atomic.Pointer[time.Time] // when another cluster was last logged
}

// clusterID is "" while the cluster is not known.
func (d *dialer) clusterID() string {
	if id := d.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// adopt takes id for that of the cluster if none is known yet. It reports false if id is that of
// another cluster.
func (d *dialer) adopt(id string) bool {
	return id == "" || d.cluster.CompareAndSwap(nil, &id) || d.clusterID() == id
}

// dial connects to a node of the cluster, or to one that has no cluster.
func (d *dialer) dial(ctx context.Context, to endpoint) (net.Conn, error) {
	if d.cfg.IsNode && d.clusterID() == "" {
		return nil, kv.ErrNoCluster
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if d.cfg.Security != nil { // other connections are cheap
		end, err := d.handshakes.begin(to.address)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	conn, theirs, err := d.handshake(ctx, to)
	if err != nil {
		return nil, d.explain(err)
	}
	if theirs.ClusterID != "" && d.clusterID() == "" {
		err = d.chooseAmongSeeds(ctx)
	}
	if err == nil && !d.adopt(theirs.ClusterID) {
		err = &peer.Refusal{Reason: peer.WrongCluster, Detail: to.address + " belongs to another cluster with the same name"}
	}
	if err != nil {
		conn.Close()
		return nil, d.explain(err)
	}
	return conn, nil
}

func (d *dialer) handshake(ctx context.Context, to endpoint) (net.Conn, peer.Identity, error) {
	self := d.cfg.Self
	self.ClusterID = d.clusterID()
	return d.cfg.Security.Dial(ctx, self, peer.API, peer.Target{Address: to.address, Node: to.node, Dial: d.cfg.Dial})
}

// chooseAmongSeeds adopts the cluster of more than half of the seeds that name one: the address of
// a seed may have gone to another cluster before this router started.
func (d *dialer) chooseAmongSeeds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	ids := make([]string, len(d.cfg.Seeds))
	var asking sync.WaitGroup
	for n, address := range d.cfg.Seeds {
		asking.Go(func() {
			if conn, theirs, err := d.handshake(ctx, endpoint{address: address}); err == nil {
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

// explain logs, once a minute, that a standalone router has met another cluster, and adds to the
// error what to do.
func (d *dialer) explain(err error) error {
	var refusal *peer.Refusal
	if d.cfg.IsNode || !errors.As(err, &refusal) || refusal.Reason != peer.WrongCluster {
		return err
	}
	err = fmt.Errorf("%w; to use another cluster, start the router again with its nodes as --seeds", err)
	if last, now := d.warned.Load(), time.Now(); (last == nil || now.Sub(*last) > time.Minute) && d.warned.CompareAndSwap(last, &now) {
		d.cfg.Logger.Warn("another cluster answers", "error", err)
	}
	return err
}

const (
	maxHandshakes = 4 // with one node at a time
	// handshakeWait leaves a handshake half of dialTimeout: one that is given up is wasted work.
	handshakeWait = dialTimeout / 2
)

var errHandshakes = errors.New("earlier connections to it are still being opened")

// handshakes bounds the TLS handshakes with each node. After an election all waiting requests want
// a connection at once. On a busy machine their handshakes would all time out and begin again, and
// leave no CPU time for Raft. A request that waits takes any connection that becomes free.
type handshakes struct {
	running sync.Map // by address: a channel with one token for each handshake
}

// begin waits until a handshake may begin. The function must be called at its end.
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
