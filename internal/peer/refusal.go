package peer

import "fmt"

// Reason is why a connection was refused. The numbers are part of the protocol: never change them.
type Reason byte

const (
	WrongCluster Reason = 1 // the two ends are of different clusters
	WrongShard   Reason = 2 // a raft or control connection comes from a replica of another shard
	WrongNode    Reason = 3 // the address leads to another node
	DiskChanged  Reason = 4 // the node is known with another data directory
	NotMember    Reason = 5 // the dialer is not a member of the Raft group
	BadVersion   Reason = 6 // the ends speak different versions
	Closing      Reason = 7 // the node is shutting down
	Busy         Reason = 8 // too many connections are waiting for Accept; try again
	NoReplica    Reason = 9 // the node has no replica of that shard, or not yet
)

func (r Reason) String() string {
	switch r {
	case WrongCluster:
		return "wrong cluster"
	case WrongShard:
		return "wrong shard"
	case WrongNode:
		return "wrong node"
	case DiskChanged:
		return "disk changed"
	case NotMember:
		return "not a member"
	case BadVersion:
		return "bad version"
	case Closing:
		return "closing"
	case Busy:
		return "busy"
	case NoReplica:
		return "no replica"
	}
	return fmt.Sprintf("reason %d", byte(r))
}

// Refusal is the error of a handshake that one of the two ends has refused. Nothing was sent after
// the handshake.
type Refusal struct {
	Reason Reason
	Detail string // what to do about it; cut at 1024 bytes on the wire
}

func (r *Refusal) Error() string { return "refused, " + r.Reason.String() + ": " + r.Detail }
