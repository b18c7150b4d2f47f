package wire

import (
	"errors"
	"time"
)

// Entry is one line of a listing or of an import file (NDJSON). Keys and values may be arbitrary
// bytes. If they are valid UTF-8, they are written to the JSON fields key and value, and otherwise
// to key_base64 and value_base64. See bytes.go.
type Entry struct {
	Key      []byte
	Value    []byte
	Revision uint64 // 0 in import files
	// TTL is the time until the key expires, in ms, or 0 if the key has no TTL. In an import file
	// it is the TTL to give to the key.
	TTL uint64
	// ExpiresAt is the key's deadline, or the zero time if it has none. A key never has both a
	// deadline and a TTL.
	ExpiresAt time.Time
	Kind      EntryKind
}

// EntryKind says which fields an Entry has.
type EntryKind uint8

const (
	KeyAndValue  EntryKind = iota
	KeyOnly                // every field except Value; used in a listing with keys_only
	CommonPrefix           // only Key, in the JSON field prefix or prefix_base64; used in a listing with a delimiter
)

// End is the last line of every NDJSON reply. A stream that lacks this line was truncated.
type End struct {
	Complete bool     `json:"complete"`
	Count    int      `json:"count"`
	Cursor   string   `json:"cursor,omitempty"`  // in a listing: send it in the next request to get the next page
	Problem  *Problem `json:"problem,omitempty"` // why the stream is not complete
}

// BatchOperation is one line of POST /v1/batch. Op is put, get, delete, increment, expiry or
// restore. The Go client takes a client.Op instead.
type BatchOperation struct {
	Op        string
	Key       []byte
	Value     []byte
	IfAbsent  bool // If-None-Match: *
	IfPresent bool // If-Match: *
	// IfRevision, unless nil, is the revision that the key must have. Nodes refuse 0, which no key
	// has, so the revision of a failed read cannot make a write unconditional.
	IfRevision *uint64
	// TTLMilliseconds is the key's time to live; 0 means that the key does not expire. Gets and
	// deletes take no time to live.
	TTLMilliseconds uint64
	// ExpiresAt, unless zero, is a deadline in place of a TTL. See CheckDeadline.
	ExpiresAt time.Time
	By        int64 // the amount that an increment adds, which may be 0; in JSON, a missing "by" means 1
	// Min and Max, if not nil, are the lowest and the highest sum that an increment may store. An
	// increment outside these bounds is refused with CodeNumberRange.
	Min, Max       *int64
	IdempotencyKey string // "" means that the write has no idempotency key
	// WriteID, unless zero, is used instead of an IdempotencyKey. Writes of a batch may have the
	// same writer if their numbers increase. A shard then executes a write only after the write
	// before it, and otherwise refuses it with CodeWriteIDGap.
	WriteID WriteID
	// These fields are for restore operations only. Revision is the key's revision in the backup.
	// BaseRevision must match the preceding RestoreRequest.
	Revision, BaseRevision uint64
}

// PrefixDeleted is the reply of DELETE /v1/kv?prefix=.
type PrefixDeleted struct {
	Deleted  uint64 `json:"deleted"` // number of deleted keys; it may be too low after an unknown outcome
	Complete bool   `json:"complete"`
	// Problem says why the deletion is incomplete. Repeating the request deletes the remaining
	// keys.
	Problem *Problem `json:"problem,omitempty"`
}

// RestoreRequest is the body of POST /v1/restore. It prepares an empty cluster for the keys of a
// backup. All later writes get revisions above BaseRevision. An interrupted restore can be resumed
// with the same BaseRevision, or with one that is higher by a multiple of store.RestoreStep.
type RestoreRequest struct {
	BaseRevision uint64 `json:"base_revision"`
}

// MaxBaseRevision is the upper limit of RestoreRequest.BaseRevision. It leaves room for later
// revisions below 2^53, so that JSON parsers that use floating point read them exactly.
const MaxBaseRevision = 1 << 52

// BatchResult is one line of the reply to POST /v1/batch, in the order of the operations.
type BatchResult struct {
	Index    int // position in the request, from 0
	Status   int // the HTTP status that a single request would have got: 200, 201, 204, 404, 412, ...
	Outcome  Outcome
	Revision uint64
	Value    []byte // the value of a get, or the sum of an increment
	HasValue bool
	Problem  *Problem

	// The remaining fields are set only in auto-batches; see AutoBatchQuery.
	TTL       uint64    // time until the key expires, in ms; 0 if it has no TTL
	ExpiresAt time.Time // the key's deadline, if it has a deadline instead of a TTL
	Replayed  bool      // an earlier request with the same write id or idempotency key executed the write
	Receipt   *Receipt  // nil if no replica executed the operation; shared between results, so do not modify it
}

// IdempotencyResult is the reply of GET /v1/operations/{idempotency-key}. It holds the result of
// the first write with that idempotency key.
type IdempotencyResult struct {
	Key            string  `json:"-"`
	IdempotencyKey string  `json:"idempotency_key"`
	Outcome        Outcome `json:"outcome"`
	Status         int     `json:"status"`
	Revision       uint64  `json:"revision"`
	Shard          Shard   `json:"shard"`
	Slot           uint8   `json:"slot"`
	// Succeeded is set for a transaction that was executed, and says whether its comparisons held.
	Succeeded *bool `json:"succeeded,omitempty"`
	// Time is when the write was applied, by the leader's clock, in whole seconds.
	Time time.Time `json:"time"`
}

// Member is one replica of a shard. PeerAddress and APIAddress are host:port, resolved at each
// dial.
type Member struct {
	ID          string `json:"id"`
	PeerAddress string `json:"peer_address"`
	APIAddress  string `json:"api_address"`
}

// Table is the slot table, and the reply of GET /v1/cluster/table. Epoch increases when buckets
// change their owner. Version increases with every change of the table.
type Table struct {
	Cluster string `json:"cluster"`
	// ID distinguishes clusters that have the same name. It is "" until the node knows it.
	ID           string `json:"id,omitempty"`
	Epoch        uint64 `json:"epoch"`
	Version      uint64 `json:"version"`
	SlotFunction string `json:"slot_function"` // as chosen when the cluster was created: last-byte or hash
	ShardCount   uint32 `json:"shard_count"`   // the number of shards when the cluster was created
	// Slots holds the owning shard of each of the 256 slots. For a divided slot, it holds the owner
	// of bucket 0.
	Slots []Shard `json:"slots"`
	// Divisions lists the owners of the buckets of slots that are divided among several shards.
	Divisions []Division         `json:"divisions,omitempty"`
	Shards    map[Shard][]Member `json:"shards"` // the voters of each shard
	// ReadReplicas lists, for each shard, the read replicas that have caught up. They do not vote.
	ReadReplicas map[Shard][]Member `json:"read_replicas,omitempty"`
	Nodes        []Node             `json:"nodes,omitempty"`
	Splits       []Split            `json:"splits,omitempty"`  // splits in progress
	Tokens       []Token            `json:"tokens,omitempty"`  // sent only between nodes, never to clients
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

// NodeReport is the status that a node reports about itself to other nodes.
type NodeReport struct {
	// TableVersion is the version of the slot table that the node uses.
	TableVersion uint64       `json:"table_version"`
	Name         string       `json:"name"`
	Disk         string       `json:"disk"`
	Version      string       `json:"version"` // version of the kvorum binary
	Started      time.Time    `json:"started"`
	Joined       bool         `json:"joined"`   // it has opened its replicas
	Replicas     []NodeStatus `json:"replicas"` // the status of each open replica
	// Has maps each shard to the Raft id of the node's replica of it. Unlike Replicas, it includes
	// replicas that are not open yet.
	Has map[Shard]string `json:"has"`
	// StaleJoin has the same meaning as PlacementNode.StaleJoin.
	StaleJoin []string `json:"stale_join,omitempty"`
	LacksJoin bool     `json:"lacks_join,omitempty"` // its --join names no other node
	// Quota and DiskState match Quota and Disk in NodeStatus. They are repeated here so that a node
	// without replicas reports them too.
	Quota     uint64 `json:"quota_bytes,omitempty"`
	DiskState string `json:"disk_state,omitempty"`
	// Capacity is the number of bytes of data that the node's memory and disk can hold. It is at
	// most Quota.
	Capacity uint64 `json:"capacity_bytes,omitempty"`
	// The addresses that the node registers.
	PeerAddress string `json:"peer_address,omitempty"`
	APIAddress  string `json:"api_address,omitempty"`
	// NotReady lists the reasons for not being ready that concern the whole node, such as an
	// expired certificate.
	NotReady []string `json:"not_ready,omitempty"`
	Symptoms Symptoms `json:"symptoms,omitzero"`
}

// PathNewReplica is where a node is asked on its peer port to make a replica.
const PathNewReplica = "/v1/node/replica"

// NewReplica asks a node to create a replica of an existing shard. In the reply, ID is the Raft id
// of the new replica.
type NewReplica struct {
	Shard Shard `json:"shard"`
	// Parent, if not nil, is the shard from which Shard is about to be split off. The node must
	// have a replica of Parent. It only prepares the new replica now, and creates it when Parent
	// has split. Members and Configuration are then not used.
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

// UnmarshalJSON rejects fields that are unknown, duplicated, null or in the wrong case. The error
// names the field.
func (d *DrainRequest) UnmarshalJSON(b []byte) error {
	var body struct{ Cancel *bool }
	if err := readObject(b, &body, []string{"cancel"}); err != nil || body.Cancel == nil {
		return err
	}
	d.Cancel = *body.Cancel
	return nil
}

// ShardMembers lists the Raft ids of a shard's members, as set by a committed log entry.
type ShardMembers struct {
	Index    uint64   `json:"index"` // the index of that log entry
	Voters   []string `json:"voters"`
	Learners []string `json:"learners,omitempty"`
}

// Split is a split of a shard that is not finished yet.
type Split struct {
	Shard    Shard `json:"shard"`
	NewShard Shard `json:"new_shard"`
	Slots    Slots `json:"slots"` // how many slots the new shard gets
	// State is "planned" while the old shard still owns the slots. It is "handed-over" once the new
	// shard owns them. The old shard then keeps a copy of their data until each replica of the new
	// shard has a snapshot.
	State string `json:"state"`
}

// SplitReply is the reply of POST /v1/cluster/shards/{shard}/split. The split continues in the
// background.
type SplitReply struct {
	Shard    Shard `json:"shard"`
	NewShard Shard `json:"new_shard"`
	Slots    Slots `json:"slots"`
}

// NodeStatus is the status that one replica reports about itself.
type NodeStatus struct {
	Node          string `json:"node"`
	Cluster       string `json:"cluster"`
	Shard         Shard  `json:"shard"`
	Role          string `json:"role"` // leader, follower, candidate, stopped
	Leader        string `json:"leader,omitempty"`
	Term          uint64 `json:"term"`
	CommitIndex   uint64 `json:"commit_index"`
	AppliedIndex  uint64 `json:"applied_index"`
	LastLogIndex  uint64 `json:"last_log_index"`
	SnapshotIndex uint64 `json:"snapshot_index"`
	ReplicaID     string `json:"replica_id"` // the replica's id in Raft
	// Configuration lists the members according to the log entries that this replica has applied.
	Configuration ShardMembers `json:"configuration"`
	// NeedsSplitSnapshot is true if the shard was created by a split and this replica has no
	// snapshot yet.
	NeedsSplitSnapshot bool `json:"needs_part,omitempty"`
	// HandoverSeconds is how long writes to the shard's keys were blocked during the split that
	// created the shard. Only the shard's first leader reports it.
	HandoverSeconds float64 `json:"handover_seconds,omitempty"`
	// Followers is reported only by a leader. It omits members that have not answered in this term.
	Followers []Follower `json:"followers,omitempty"`
	// CommitWaitSeconds is reported only by a leader. It is a lower bound on how long its oldest
	// uncommitted entry has waited for a majority.
	CommitWaitSeconds float64 `json:"commit_wait_seconds,omitempty"`
	// SlowLinks lists the nodes that this replica avoids as leaders, because their network links
	// were very slow.
	SlowLinks []string `json:"slow_links,omitempty"`
	// OverWriterShare and OverIdempotencyShare name the tokens whose writes this replica has
	// refused in the last minute with CodeTooManyWriters and with CodeIdempotencyFull. The name ""
	// stands for clients that have no stored token.
	OverWriterShare      []string `json:"over_writer_share,omitempty"`
	OverIdempotencyShare []string `json:"over_idempotency_share,omitempty"`
	// Operations counts the reads and writes that this replica was asked for since it was opened.
	Operations uint64 `json:"operations"`
	Epoch      uint64 `json:"epoch"`
	Keys       uint64 `json:"keys"`
	Bytes      uint64 `json:"bytes"`
	Quota      uint64 `json:"quota_bytes"`
	// Digest is a checksum of the whole state machine, in hex. Replicas with the same applied index
	// have the same digest.
	Digest     string    `json:"digest"`
	Ready      bool      `json:"ready"`
	NotReady   []string  `json:"not_ready,omitempty"` // reasons
	Disk       string    `json:"disk"`                // ok, full, stalled
	Version    string    `json:"version"`
	Started    time.Time `json:"started"`
	Members    []Member  `json:"members"`
	APIAddress string    `json:"api_address"`
}

// Follower returns the element of Followers for the member with the given ReplicaID.
func (s NodeStatus) Follower(id string) (f Follower, found bool) {
	for _, f := range s.Followers {
		if f.ID == id {
			return f, true
		}
	}
	return Follower{}, false
}

// Follower says how far a voter or learner is behind its leader.
type Follower struct {
	ID string `json:"id"` // a ReplicaID
	// LagBytes is about how much of the committed log and of a snapshot in transit the follower
	// lacks. LagSeconds is the time that these bytes need at the follower's recent rate.
	LagBytes   uint64  `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	// CatchingUp is true if the follower lacks entries, and has not had all committed entries in
	// the last 2 s of this term. Unlike LagSeconds, it is no estimate.
	CatchingUp bool `json:"catching_up,omitempty"`
	// ReceiveRate and WriteRate are the bytes per second that the follower has recently received,
	// and that the shard has added to its log. They are set once the follower has been behind for
	// 10 s.
	ReceiveRate float64 `json:"receive_rate,omitempty"`
	WriteRate   float64 `json:"write_rate,omitempty"`
	// SnapshotBytes is the size of a snapshot in transit, until the follower has loaded it.
	SnapshotBytes     int64 `json:"snapshot_bytes,omitempty"`
	SnapshotSentBytes int64 `json:"snapshot_sent_bytes,omitempty"`
	// Copies is how many snapshots the leader has begun to send since the follower was last up to
	// date.
	Copies int `json:"copies,omitempty"`
}

// ClusterStatus is the reply of GET /v1/cluster.
type ClusterStatus struct {
	Table  Table         `json:"table"`
	Nodes  []NodeState   `json:"nodes"` // one for each node in the slot table
	Shards []ShardStatus `json:"shards"`
	// Symptoms has an element for each node that answered, and for the router that was asked.
	Symptoms []Symptoms `json:"symptoms,omitempty"`
}

// NodeState says whether a node answers. Joined is true if the node has opened its replicas.
type NodeState struct {
	Name   string `json:"name"`
	Joined bool   `json:"joined"`
	Error  string `json:"error,omitempty"` // why it could not be asked
	// LostData is true if the node answers, but has a different data directory than the cluster has
	// recorded for it.
	LostData bool `json:"lost_data,omitempty"`
	// NotReady lists the reasons for not being ready that concern the whole node, such as an
	// expired certificate.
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

// ReplicaStatus is a member of a shard, with the status that it reports or the reason why it could
// not be asked.
type ReplicaStatus struct {
	Member
	Status *NodeStatus `json:"status,omitempty"`
	Error  string      `json:"error,omitempty"`
}

// TransferRequest is the body of POST /v1/cluster/shards/{shard}/transfer-leader. If To is empty,
// any voter that is up may become the leader.
type TransferRequest struct {
	To string `json:"to,omitempty"`
}

// UnmarshalJSON rejects an empty "to", and fields that are unknown, duplicated, null or in the
// wrong case. The error names the field.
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

// SnapshotReply is the reply of POST /v1/cluster/shards/{shard}/snapshot. Replicas holds the log
// index of each replica's snapshot.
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
