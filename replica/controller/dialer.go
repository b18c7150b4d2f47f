package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// dialer opens connections to the other members of the shard, and decides whether to accept theirs.
type dialer struct {
	*env
	role          *role
	directory     *raftstore.Directory
	diskRefusedBy atomic.Pointer[string] // the last member that refused this node because its disk id changed
	connectTimes  sync.Map               // by replica id: the time.Duration of the last TCP handshake with the member
}

// identity returns the identity that this replica presents in handshakes.
func (d *dialer) identity() peer.Identity {
	return peer.Identity{
		Cluster:   d.cfg.Cluster,
		Shard:     d.cfg.Shard,
		Node:      d.cfg.ID,
		Disk:      d.directory.Identity().Disk,
		ClusterID: d.cfg.ClusterID,
	}
}

func (d *dialer) locate(id string) wire.Member {
	node := kv.NodeOf(id)
	if d.cfg.Locate != nil {
		if m, known := d.cfg.Locate(node); known {
			return m
		}
	}
	for _, m := range d.cfg.Members {
		if kv.NodeOf(m.ID) == node {
			m.ID = node
			return m
		}
	}
	return wire.Member{ID: node}
}

func (d *dialer) dialRaft(ctx context.Context, id string) (net.Conn, error) {
	return d.dial(ctx, peer.Raft, id)
}

// dial connects to a member of this shard. On first contact it stores the member's disk id; later
// it fails if the member presents a different one.
func (d *dialer) dial(ctx context.Context, kind peer.Kind, id string) (net.Conn, error) {
	return d.dialWith(ctx, kind, id, func(ctx context.Context, address string) (net.Conn, error) {
		began := time.Now()
		conn, err := d.cfg.Dial(ctx, address)
		if err == nil {
			d.connectTimes.Store(id, time.Since(began))
		}
		return conn, err
	})
}

// dialWith is like dial, and opens the TCP connection with connect.
func (d *dialer) dialWith(ctx context.Context, kind peer.Kind, id string, connect peer.DialFunc) (net.Conn, error) {
	m := d.locate(id)
	if m.PeerAddress == "" {
		return nil, fmt.Errorf("the address of node %s is not known", m.ID)
	}
	conn, them, err := d.cfg.Security.Dial(ctx, d.identity(), kind, peer.Target{
		Address: m.PeerAddress,
		Shard:   d.cfg.Shard,
		Node:    id,
		Dial:    connect,
	})
	if err != nil {
		var refusal *peer.Refusal
		if errors.As(err, &refusal) && refusal.Reason == peer.DiskChanged {
			d.noteDiskRefusal(id, refusal)
		}
		return nil, err
	}
	if err := d.meetIdentity(them); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// connectAttempts is how many attempts callOnNewConnection makes. One attempt would fail whenever a
// packet is lost.
const connectAttempts = 3

var errNoHost = errors.New("the member's host accepts no connection")

// callOnNewConnection sends one control request to find out whether a member's process exists. The
// address of a dead container may not answer at all, so each TCP handshake gets only a few round
// trips. That is enough even for a busy host, because its kernel answers. The remaining steps get
// the time of ctx. Pass the error to isGone.
func (d *dialer) callOnNewConnection(ctx context.Context, id string, f controlFrame) (reply controlFrame, err error) {
	limit := d.cfg.Tuning.HeartbeatTimeout / 4
	if took, known := d.connectTimes.Load(id); known {
		limit = min(limit, d.cfg.Tuning.HeartbeatTimeout/25+2*took.(time.Duration))
	}
	connect := func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		conn, err := d.cfg.Dial(ctx, address)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNoHost, err)
		}
		return conn, nil
	}
	for attempt := range connectAttempts {
		if attempt > 0 { // a firewall that resets connections may do so only for a moment
			await.Sleep(ctx, min(limit/10, time.Millisecond))
		}
		var conn net.Conn
		if conn, err = d.dialWith(ctx, peer.Control, id, connect); err == nil {
			reply, err = callOnce(ctx, conn, f)
		}
		if ctx.Err() != nil {
			return reply, ctx.Err()
		}
		if !isGone(err) {
			break
		}
	}
	return reply, err
}

// callOnce sends a request, waits for the reply until ctx ends, and closes conn.
func callOnce(ctx context.Context, conn net.Conn, f controlFrame) (controlFrame, error) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var buffer [controlFrameBytes]byte
	if _, err := conn.Write(f.append(buffer[:0])); err != nil {
		return controlFrame{}, err
	}
	return readControlFrame(conn, &buffer)
}

// isGone reports whether an error of callOnNewConnection shows that the replica does not run. A
// connection that is accepted and then closed is such a sign, because a proxy or a dying process
// behaves that way.
func isGone(err error) bool {
	if refusal, isRefusal := errors.AsType[*peer.Refusal](err); isRefusal {
		return refusal.Reason == peer.NoReplica || refusal.Reason == peer.Closing || refusal.Reason == peer.WrongNode
	}
	return errors.Is(err, errNoHost) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE)
}

// noteDiskRefusal is called when a member refuses this node because the node's disk id has changed.
// A single member may be faulty, so the node shuts down only when a second member refuses it too,
// or if the shard has no second other member. Until then, the refusal itself is enough to enforce
// guard G11 (wiped disk).
func (d *dialer) noteDiskRefusal(id string, refusal *peer.Refusal) {
	first := d.diskRefusedBy.Swap(&id)
	if (first != nil && *first != id) || len(d.role.servers()) <= 2 {
		d.life.fail(fmt.Errorf("member %s refuses this node: %s", id, refusal.Detail))
	} else if first == nil {
		d.log.Error("a member refuses this node: the node will stop if a second member refuses it too",
			"member", id, "reason", refusal.Detail)
	}
}

// admit decides whether to accept a connection from another replica. It checks only the disk id
// (see meetIdentity). Whether the sender belongs to the shard is left to raft, because this replica
// may not know the newest configuration yet.
func (d *dialer) admit(_ peer.Kind, from peer.Identity) error { return d.meetIdentity(from) }

// meetIdentity stores the disk id of a member on first contact. On later contacts it refuses the
// member if its disk id has changed (guard G11, wiped disk).
func (d *dialer) meetIdentity(them peer.Identity) error {
	same, err := d.directory.Learn(them.Node, them.Disk)
	if err != nil {
		return fmt.Errorf("disk id of %s could not be stored: %w", them.Node, err)
	}
	if !same {
		return &peer.Refusal{
			Reason: peer.DiskChanged,
			Detail: fmt.Sprintf("node %s is known with another data directory: its disk was wiped or swapped, "+
				"so it has lost its votes and the entries that it acknowledged; bring the old directory back, "+
				"or start the node with an empty directory so that it gets new replicas", them.Node),
		}
	}
	return nil
}
