package controller

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/kvorum/kvorum/internal/peer"
)

var errClosing = errors.New("the node is closing")

// notStartedDetail says why there is no Raft instance yet.
func (c *Controller) notStartedDetail() string {
	return "node " + c.cfg.Node + " is starting: try again"
}

// dialMember connects to a member of this shard, and stores its disk id when it is met first. It
// fails if the member has another disk than before.
func (c *Controller) dialMember(ctx context.Context, kind peer.Kind, id string) (net.Conn, error) {
	m := c.Locate(id)
	if m.PeerAddress == "" {
		return nil, fmt.Errorf("the address of node %s is not known", m.ID)
	}
	conn, them, err := c.cfg.Security.Dial(ctx, c.PeerIdentity(), kind, peer.Target{Address: m.PeerAddress, Shard: c.cfg.Shard, Node: id, Dial: c.cfg.Dial})
	if err != nil {
		var refusal *peer.Refusal
		if errors.As(err, &refusal) && refusal.Reason == peer.DiskChanged {
			c.noteDiskRefusal(id, refusal)
		}
		return nil, err
	}
	if err := c.meetIdentity(them); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// noteDiskRefusal is called when a member says that this node has another disk than before. One
// member may be faulty, so the node fails only when a second one says so, or there is no second.
// Until then the guard holds by the refusal itself.
func (c *Controller) noteDiskRefusal(id string, refusal *peer.Refusal) {
	first := c.diskRefusedBy.Swap(&id)
	if first != nil && *first != id || len(c.servers()) <= 2 {
		c.fail(fmt.Errorf("member %s refuses this node: %s", id, refusal.Detail))
	} else if first == nil {
		c.log.Error("a member refuses this node: the node ends if a second one does", "member", id, "reason", refusal.Detail)
	}
}

// admit decides about incoming connections of other replicas. It stores the disk id of one that is
// met for the first time. Whether it belongs to the shard raft decides: this replica may not know
// the newest configuration yet.
func (c *Controller) admit(_ peer.Kind, from peer.Identity) error { return c.meetIdentity(from) }

// meetIdentity stores the disk id of a node that is met for the first time. Later it refuses the
// node if it has another disk (guard G11).
func (c *Controller) meetIdentity(them peer.Identity) error {
	same, err := c.folder.Learn(them.Node, them.Disk)
	if err != nil {
		return fmt.Errorf("disk id of %s could not be stored: %w", them.Node, err)
	}
	if !same {
		return &peer.Refusal{Reason: peer.DiskChanged, Detail: fmt.Sprintf("node %s is known with another data folder: its disk was wiped or swapped, and with it the promises it gave; bring the old folder back, or start the node with an empty one: it gets new replicas", them.Node)}
	}
	return nil
}
