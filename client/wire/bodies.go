package wire

import (
	"errors"
	"time"
)

// Entry is one line of a listing and of an import file (NDJSON). Keys and values are any bytes:
// those that are valid UTF-8 stand in key and value, the others in base64 in key_base64 and
// value_base64. See bytes.go.
type Entry struct {
	Key      []byte
	Value    []byte
	Revision uint64 // 0 in import files
	// TTL is how long the key still lives, in ms; 0: until it is deleted. In import files it is how
	// long it shall live.
	TTL uint64
	// ExpiresAt is the deadline of a key that has one in place of a TTL; else the zero time.
	ExpiresAt time.Time
	Kind      EntryKind
}

// EntryKind says which fields an Entry has.
type EntryKind uint8

const (
	KeyAndValue  EntryKind = iota
	KeyOnly                // all but Value: in a listing with keys_only
	CommonPrefix           // only Key, which stands in prefix or prefix_base64: in a listing with a delimiter
)

// End is the last line of every NDJSON reply. A stream without it was cut.
type End struct {
	Complete bool     `json:"complete"`
	Count    int      `json:"count"`
	Cursor   string   `json:"cursor,omitempty"`  // listing: pass it on to go on after the limit
	Problem  *Problem `json:"problem,omitempty"` // why the stream is not complete
}

// BatchOperation is one line of POST /v1/batch. Op is put, get, delete, increment, expiry or
// restore.
type BatchOperation struct {
	Op        string
	Key       []byte
	Value     []byte
	IfAbsent  bool // If-None-Match: *
	IfPresent bool // If-Match: *
	// IfRevision, unless nil, is the revision that the key must have. Nodes refuse 0, which no key
	// has, so the revision of a failed read cannot make a write unconditional.
	IfRevision *uint64
	// TTL is how long the key lives, in ms; 0: until it is deleted. Not for get and delete.
	TTL uint64
	// ExpiresAt, unless zero, is a deadline in place of a TTL. See CheckDeadline.
	ExpiresAt time.Time
	By        int64 // increment: what to add; 0 changes nothing. Without "by", JSON means 1.
	// Min and Max, unless nil, are the lowest and the highest sum that an increment may store.
	// Beyond them it is refused with CodeNumberRange.
	Min, Max       *int64
	IdempotencyKey string
	// IdempotencyNumber, 1 to MaxIdempotencyNumber, makes the write one of many under one
	// IdempotencyKey; 0 = none. See openapi.yaml.
	IdempotencyNumber uint64
	// Restore only: Revision is that of the key in the backup, BaseRevision that of the
	// RestoreRequest which came before.
	Revision, BaseRevision uint64
}

// PrefixDeleted is the reply of DELETE /v1/kv?prefix=.
type PrefixDeleted struct {
	Deleted  uint64 `json:"deleted"` // keys; after an unknown outcome there may be more
	Complete bool   `json:"complete"`
	// Problem says why it is not complete. The same request deletes the rest.
	Problem *Problem `json:"problem,omitempty"`
}

// RestoreRequest is the body of POST /v1/restore. It makes an empty cluster ready for the keys of a
// backup: whatever is written afterwards gets revisions above BaseRevision. An interrupted restore
// can go on with the same number, or with one that is higher by a multiple of store.RestoreStep.
type RestoreRequest struct {
	BaseRevision uint64 `json:"base_revision"`
}

// MaxBaseRevision bounds RestoreRequest.BaseRevision, so that JSON holds all later revisions
// exactly.
const MaxBaseRevision = 1 << 52

// BatchResult is one line of the reply to POST /v1/batch, in the order of the operations.
type BatchResult struct {
	Index    int // position in the request, from 0
	Status   int // as the single request would have been answered: 200, 201, 204, 404, 412, ...
	Outcome  Outcome
	Revision uint64
	Value    []byte // get, and increment: the sum
	HasValue bool
	Problem  *Problem

	// In auto-batches only, see AutoBatchQuery.
	TTL       uint64    // how long the key still lives, in ms; 0: until it is deleted
	ExpiresAt time.Time // the deadline of a key that has one in place of a TTL
	Replayed  bool      // an earlier request under the same idempotency key did it
	Receipt   *Receipt  // nil if no replica executed it; shared by results: read only
}

// IdempotencyResult is the reply of GET /v1/operations/{idempotency-key}: the result of the first
// write with this key.
type IdempotencyResult struct {
	Key            string  `json:"-"`
	IdempotencyKey string  `json:"idempotency_key"`
	Outcome        Outcome `json:"outcome"`
	Status         int     `json:"status"`
	Revision       uint64  `json:"revision"`
	Shard          Shard   `json:"shard"`
	Slot           uint8   `json:"slot"`
	// of a transaction that was executed: whether its comparisons held
	Succeeded *bool `json:"succeeded,omitempty"`
	// of writes with sequence numbers: the last one, which this is
	Number uint64 `json:"idempotency_number,omitempty"`
	// when it was applied, by the leader's clock, in whole seconds
	Time time.Time `json:"time"`
}

// Member is one replica of a shard. PeerAddress and APIAddress are host:port, resolved at each
// dial.
type Member struct {
	ID          string `json:"id"`
	PeerAddress string `json:"peer_address"`
	APIAddress  string `json:"api_address"`
}

// Table is the slot table: the reply of GET /v1/cluster/table. Epoch counts changes of ownership,
// Version every change.
type Table struct {
	Cluster string `json:"cluster"`
	// tells clusters of one name apart; "" while it is not known
	ID           string             `json:"id,omitempty"`
	Epoch        uint64             `json:"epoch"`
	Version      uint64             `json:"version"`
	SlotFunction string             `json:"slot_function"`       // at creation: last-byte or hash
	ShardCount   uint32             `json:"shard_count"`         // at creation
	Slots        []Shard            `json:"slots"`               // 256 shard ids, by slot; for a divided one, of bucket 0
	Divisions    []Division         `json:"divisions,omitempty"` // of the slots that have several owners
	Shards       map[Shard][]Member `json:"shards"`              // the voters
	// ReadReplicas are those that have caught up, by shard. They do not vote.
	ReadReplicas map[Shard][]Member `json:"read_replicas,omitempty"`
	Nodes        []Node             `json:"nodes,omitempty"`
	Splits       []Split            `json:"splits,omitempty"`  // unfinished ones
	Tokens       []Token            `json:"tokens,omitempty"`  // between nodes only
	Settings     Settings           `json:"settings,omitzero"` // zero while the table is not known
}

// Node is a node of the cluster. PeerAddress and APIAddress are host:port.
type Node struct {
	Name        string `json:"name"`
	Disk        string `json:"disk"` // random id of its data directory
	PeerAddress string `json:"peer_address"`
	APIAddress  string `json:"api_address"`
	Zone        string `json:"zone,omitempty"`       // nodes of one zone may fail together
	Draining    bool   `json:"draining,omitempty"`   // its replicas move to other nodes
	NonVoting   bool   `json:"non_voting,omitempty"` // it has only read replicas
}

// NodeReport is what a node says of itself to the others.
type NodeReport struct {
	// TableVersion is that of the slot table that the node uses.
	TableVersion uint64       `json:"table_version"`
	Name         string       `json:"name"`
	Disk         string       `json:"disk"`
	Version      string       `json:"version"` // of its program
	Started      time.Time    `json:"started"`
	Joined       bool         `json:"joined"`   // it has opened its replicas
	Replicas     []NodeStatus `json:"replicas"` // those that are open
	// Has are the Raft ids of all replicas that the node has, by shard, also of those that wait.
	Has map[Shard]string `json:"has"`
	// StaleJoin: see PlacementNode.
	StaleJoin []string `json:"stale_join,omitempty"`
	LacksJoin bool     `json:"lacks_join,omitempty"` // its --join names no other node
	// As in NodeStatus, also for a node without replicas.
	Quota     uint64 `json:"quota_bytes,omitempty"`
	DiskState string `json:"disk_state,omitempty"`
	// Capacity is how many bytes of data its memory and its disk are made for: at most Quota.
	Capacity uint64 `json:"capacity_bytes,omitempty"`
	// The addresses that the node registers.
	PeerAddress string `json:"peer_address,omitempty"`
	APIAddress  string `json:"api_address,omitempty"`
	// NotReady has the reasons that concern no single replica, such as an expired certificate.
	NotReady []string `json:"not_ready,omitempty"`
}

// PathNewReplica is where a node is asked on its peer port to make a replica.
const PathNewReplica = "/v1/node/replica"

// NewReplica asks a node to make a replica of a shard that exists. In the reply ID is the replica's
// id in Raft.
type NewReplica struct {
	Shard Shard `json:"shard"`
	// Parent, unless nil, is a shard of which the node has a replica, and that is about to split:
	// the node prepares the new replica, and makes it when the shard has split. Members and
	// Configuration are not used.
	Parent *Shard `json:"parent,omitempty"`
	ID     string `json:"id,omitempty"`
	// Configuration is the index of the log entry that made Members the members of the shard.
	Configuration uint64   `json:"configuration"`
	Members       []Member `json:"members"`
}

// DrainRequest is the body of POST /v1/cluster/nodes/{node}/drain. It may be empty.
type DrainRequest struct {
	Cancel bool `json:"cancel,omitempty"` // the node may have replicas again
}

// UnmarshalJSON refuses unknown, doubled and empty fields and other spellings by name.
func (d *DrainRequest) UnmarshalJSON(b []byte) error {
	var body struct{ Cancel *bool }
	if err := readObject(b, &body, []string{"cancel"}); err != nil || body.Cancel == nil {
		return err
	}
	d.Cancel = *body.Cancel
	return nil
}

// ShardMembers has the members of a shard by their Raft ids, as a committed log entry made them.
type ShardMembers struct {
	Index    uint64   `json:"index"` // of that entry
	Voters   []string `json:"voters"`
	Learners []string `json:"learners,omitempty"`
}

// Split is a split of a shard that is not finished yet.
type Split struct {
	Shard    Shard `json:"shard"`
	NewShard Shard `json:"new_shard"`
	Slots    Slots `json:"slots"` // how many of them the new shard gets
	// planned: the slots are still the old shard's; handed-over: the new shard has them, and the
	// old one keeps a copy until each replica of the new one has a snapshot
	State string `json:"state"`
}

// SplitReply is the reply of POST /v1/cluster/shards/{shard}/split. The split goes on by itself.
type SplitReply struct {
	Shard    Shard `json:"shard"`
	NewShard Shard `json:"new_shard"`
	Slots    Slots `json:"slots"`
}

// NodeStatus is what one replica says of itself.
type NodeStatus struct {
	Node          string       `json:"node"`
	Cluster       string       `json:"cluster"`
	Shard         Shard        `json:"shard"`
	Role          string       `json:"role"` // leader, follower, candidate, stopped
	Leader        string       `json:"leader,omitempty"`
	Term          uint64       `json:"term"`
	CommitIndex   uint64       `json:"commit_index"`
	AppliedIndex  uint64       `json:"applied_index"`
	LastLogIndex  uint64       `json:"last_log_index"`
	SnapshotIndex uint64       `json:"snapshot_index"`
	ReplicaID     string       `json:"replica_id"`    // in Raft
	Configuration ShardMembers `json:"configuration"` // as far as this replica has applied
	// NeedsSplitSnapshot: a split has made the shard, and this replica has no snapshot yet.
	NeedsSplitSnapshot bool `json:"needs_part,omitempty"`
	// HandoverSeconds, of a shard that was made by a split: how long its slots took no writes. Only
	// its first leader knows that.
	HandoverSeconds float64 `json:"handover_seconds,omitempty"`
	// SnapshotTransfers are the snapshots that this replica is sending, as the leader.
	SnapshotTransfers []SnapshotTransfer `json:"snapshot_transfers,omitempty"`
	// SlowLinks are the nodes that this replica avoids as leaders, as their links were very slow.
	SlowLinks []string `json:"slow_links,omitempty"`
	// Operations counts the reads and writes that this replica was asked for since it was opened.
	Operations uint64 `json:"operations"`
	Epoch      uint64 `json:"epoch"`
	Keys       uint64 `json:"keys"`
	Bytes      uint64 `json:"bytes"`
	Quota      uint64 `json:"quota_bytes"`
	// of the whole machine, hex; equal at equal applied index
	Digest     string    `json:"digest"`
	Ready      bool      `json:"ready"`
	NotReady   []string  `json:"not_ready,omitempty"` // reasons
	Disk       string    `json:"disk"`                // ok, full, stalled
	Version    string    `json:"version"`
	Started    time.Time `json:"started"`
	Members    []Member  `json:"members"`
	APIAddress string    `json:"api_address"`
}

// SnapshotTransfer is a snapshot that is being sent. It ends when the other replica has loaded it.
type SnapshotTransfer struct {
	To        string `json:"to"` // a ReplicaID
	SentBytes int64  `json:"sent_bytes"`
	Bytes     int64  `json:"bytes"`
}

// ClusterStatus is the reply of GET /v1/cluster.
type ClusterStatus struct {
	Table  Table         `json:"table"`
	Nodes  []NodeState   `json:"nodes"` // those of the table
	Shards []ShardStatus `json:"shards"`
}

// NodeState says whether a node answers. Joined: it has opened its replicas.
type NodeState struct {
	Name   string `json:"name"`
	Joined bool   `json:"joined"`
	Error  string `json:"error,omitempty"` // why it could not be asked
	// LostData: the node answers, but with another data directory than the cluster knows.
	LostData bool `json:"lost_data,omitempty"`
	// NotReady has the reasons that concern no single replica, such as an expired certificate.
	NotReady []string `json:"not_ready,omitempty"`
}

// ShardStatus is one shard as the answering node sees it.
type ShardStatus struct {
	Shard        Shard           `json:"shard"`
	Slots        Slots           `json:"slots"`
	Leader       string          `json:"leader,omitempty"`
	Replicas     []ReplicaStatus `json:"replicas"` // the voters
	ReadReplicas []ReplicaStatus `json:"read_replicas,omitempty"`
}

// ReplicaStatus is a member with what it says of itself, or why it could not be asked.
type ReplicaStatus struct {
	Member
	Status *NodeStatus `json:"status,omitempty"`
	Error  string      `json:"error,omitempty"`
}

// TransferRequest is the body of POST /v1/cluster/shards/{shard}/transfer-leader. To may be empty:
// any voter that is up.
type TransferRequest struct {
	To string `json:"to,omitempty"`
}

// UnmarshalJSON refuses unknown, doubled and empty fields and other spellings by name.
func (t *TransferRequest) UnmarshalJSON(b []byte) error {
	var body struct{ To *string }
	if err := readObject(b, &body, []string{"to"}); err != nil || body.To == nil {
		return err
	}
	if t.To = *body.To; t.To == "" {
		return errors.New(`"to" is empty: name a member of the shard, or leave the field out for any`)
	}
	return nil
}

// TransferReply says who leads now.
type TransferReply struct {
	Shard  Shard  `json:"shard"`
	From   string `json:"from"`
	Leader string `json:"leader"`
}

// SnapshotReply is the reply of POST /v1/cluster/shards/{shard}/snapshot: the index each replica's
// snapshot stands at.
type SnapshotReply struct {
	Shard    Shard             `json:"shard"`
	Replicas map[string]uint64 `json:"replicas"`
	Errors   map[string]string `json:"errors,omitempty"`
}

// Health is the reply of GET /v1/health/{check} when the check passes; when it does not, the reply
// is a Problem.
type Health struct {
	Status string `json:"status"` // live, ready, replicated or leader
	Node   string `json:"node"`
}
