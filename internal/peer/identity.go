package peer

import (
	"fmt"
	"net"

	"github.com/kvorum/kvorum/client/wire"
)

// Kind is the protocol that a connection carries after the handshake. The numbers are part of the
// wire format and must never change.
type Kind byte

const (
	Raft    Kind = 1
	API     Kind = 2 // HTTP/1.1 between nodes
	Control Kind = 3
	Relay   Kind = 4 // a connection of kind API to a third node; see relay.go
)

// isForReplica reports whether connections of this kind lead to a replica rather than to its node.
func (k Kind) isForReplica() bool { return k == Raft || k == Control }

func (k Kind) String() string {
	switch k {
	case Raft:
		return "raft"
	case API:
		return "api"
	case Control:
		return "control"
	case Relay:
		return "relay"
	}
	return fmt.Sprintf("kind %d", byte(k))
}

// Identity identifies a node, or one of its replicas, in a handshake. Each string has at most 255
// bytes.
type Identity struct {
	Cluster string
	Shard   wire.Shard // the replica's shard; ignored on connections of kind API
	// Node is a replica's id, or a node's name. A standalone router calls itself "router-...".
	Node string
	Disk string // random id of the data directory, made once; "" for a router, which has none
	// ClusterID is the random id that distinguishes clusters with the same name. It is "" until a
	// node has joined a cluster, or a router has found one.
	ClusterID string
}

func (id Identity) String() string {
	return fmt.Sprintf("node %q (cluster %q, shard %d)", id.Node, id.Cluster, id.Shard)
}

// checkCluster returns a refusal if id and other belong to different clusters with the same name,
// because a request for one cluster must never reach the other.
func (id Identity) checkCluster(other Identity) *Refusal {
	if id.ClusterID == "" || other.ClusterID == "" || id.ClusterID == other.ClusterID {
		return nil
	}
	return &Refusal{
		WrongCluster,
		fmt.Sprintf("%s and %s are of different clusters with the same name: check --join, and the peer addresses; "+
			"a node that has lost its data joins again when it is started with an empty --data and --join", id, other),
	}
}

// uncheckedConn is a connection that was accepted before this node belonged to a cluster, so the
// cluster ids could not be compared. The dialer may keep the connection open, so Read makes up for
// the check, and fails once the node has joined a different cluster than the dialer's.
type uncheckedConn struct {
	net.Conn
	self func() Identity
	from Identity

	isChecked bool // only Read uses it
}

func (c *uncheckedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.isChecked {
		return n, err
	}
	self := c.self()
	if refusal := self.checkCluster(c.from); refusal != nil {
		c.Close()
		return 0, refusal
	}
	c.isChecked = self.ClusterID != ""
	return n, err
}

// Target is the node that a dialer wants to reach. If Node is "", any node of the cluster will do:
// this is how a seed address is asked who is there.
type Target struct {
	Address string     // host:port; the host is resolved at each dial
	Shard   wire.Shard // the shard of the intended replica; ignored on connections of kind API
	Node    string
	Dial    DialFunc // opens the connection to Address
}

func (t Target) String() string {
	if t.Node == "" {
		return "peer at " + t.Address
	}
	return "peer " + t.Node + " at " + t.Address
}

// mismatch returns a refusal if id is not the intended target, and nil otherwise.
func (t Target) mismatch(kind Kind, cluster string, id Identity) *Refusal {
	switch {
	case id.Cluster != cluster:
		return &Refusal{
			WrongCluster,
			fmt.Sprintf("%s is there, cluster %q was meant: check --cluster and the peer addresses of both",
				id, cluster),
		}
	case t.Node == "":
		return nil
	case id.Node != t.Node:
		return &Refusal{
			WrongNode, fmt.Sprintf("%s is there, node %q was meant: check the peer addresses of both", id, t.Node),
		}
	case kind.isForReplica() && id.Shard != t.Shard:
		return &Refusal{
			WrongShard, fmt.Sprintf("%s is there, shard %d was meant: run the same kvorum on both", id, t.Shard),
		}
	}
	return nil
}
