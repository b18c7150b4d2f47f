package controller

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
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
	m := d.locate(id)
	if m.PeerAddress == "" {
		return nil, fmt.Errorf("the address of node %s is not known", m.ID)
	}
	conn, them, err := d.cfg.Security.Dial(ctx, d.identity(), kind, peer.Target{
		Address: m.PeerAddress,
		Shard:   d.cfg.Shard,
		Node:    id,
		Dial:    d.cfg.Dial,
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
