package kv

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// ReplicaAdmin has the calls that observe and manage a replica. Errors are as for Replica.
type ReplicaAdmin interface {
	Status(ctx context.Context) (wire.NodeStatus, error)
	// WaitLeader waits up to wait for a leader whose term is later than after.
	WaitLeader(ctx context.Context, after uint64, wait time.Duration) (Leadership, error)
	// CommittedMembers reads the members of the shard linearizably.
	CommittedMembers(ctx context.Context) (store.Configuration, error)
	// Snapshot takes a snapshot and returns its log index.
	Snapshot(ctx context.Context) (uint64, error)
	// Sizes returns the bytes in each bucket. It reads all keys.
	Sizes(ctx context.Context) (Weights, error)
	// Loads counts, for the given duration, the reads and writes that this replica answers in each
	// bucket.
	Loads(ctx context.Context, during time.Duration) (Weights, error)
	// PrepareSplit does the slow part of splitting off the given buckets in advance. It fails with
	// wire.CodeNotReady while an earlier call is still running.
	PrepareSplit(ctx context.Context, leaving store.BucketSet) error

	// The following methods must be called at the shard's leader.
	Transfer(ctx context.Context, to string) (wire.TransferReply, error)
	ChangeMember(ctx context.Context, change MemberChange) error
	ChangeSplit(ctx context.Context, kind store.CommandKind, split store.Split) (store.Split, error)

	// Table and ConfirmedTable must be called at a replica of shard 0. Table waits up to wait for a
	// version newer than after. ConfirmedTable reads the table linearizably.
	Table(ctx context.Context, after uint64, wait time.Duration) (wire.Table, error)
	ConfirmedTable(ctx context.Context) (wire.Table, error)

	// The following methods must be called at the leader of shard 0.
	Register(ctx context.Context, registration Registration) error
	ChangeNode(ctx context.Context, change NodeChange) error
	ChangeToken(ctx context.Context, change TokenChange) error
	// ChangeSettings returns the resulting settings, which may already include later changes.
	ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error)

	// Summary describes the shard. It is a linearizable read, so it reflects every write that was
	// acknowledged before the call.
	Summary(context.Context) (ShardSummary, error)
	// HoldWrites makes the leader delay new writes until ReleaseWrites is called with the same ID,
	// but for at most one second.
	HoldWrites(context.Context, Hold) error
	ReleaseWrites(ctx context.Context, id string) error
	// TickAt makes the leader write an entry that carries the given time, in ms since 1970, even
	// while it holds writes. After that entry, exactly the rows with a deadline up to that time
	// have expired. TickAt returns the index of the entry. It returns 0 if the leader has already
	// used a later time, or if its clock is far behind.
	TickAt(ctx context.Context, at uint64) (index uint64, err error)
	// PrepareRestore makes the leader propose store.CommandPrepareRestore.
	PrepareRestore(ctx context.Context, baseRevision store.Revision) error
}

// Leadership is the shard's leader as this replica knows it, and the term
// of the last entry that it has applied.
type Leadership struct {
	Node   string     `json:"node"` // the node that reports this
	Shard  wire.Shard `json:"shard"`
	Leader string     `json:"leader"` // "" if the wait ended without a leader of a later term
	Term   uint64     `json:"term"`
}

// Registration says where the replicas of a shard are.
type Registration struct {
	Shard   wire.Shard    `json:"shard"`
	Members []wire.Member `json:"members"`
	// ReadReplicas is true if Members lists the shard's read replicas instead of its voters. The
	// list may then be empty.
	ReadReplicas bool `json:"read_replicas,omitempty"`
}

// NodeChange registers, drains or removes a node: see store/table_nodes.go.
type NodeChange struct {
	Kind    store.CommandKind `json:"kind"`
	Node    store.Node        `json:"node"`
	Staying []string          `json:"staying,omitempty"`
}

// TokenChange creates or revokes a token: see store/table_tokens.go. To revoke a token, its name is
// enough.
type TokenChange struct {
	Token  wire.Token `json:"token"`
	Revoke bool       `json:"revoke"`
}

// MemberChange changes one member of a shard.
type MemberChange struct {
	Change MemberAction `json:"change"`
	ID     string       `json:"id"`
	// Configuration is the log index of the Raft configuration for which the change was planned.
	// The change fails if the configuration has changed since.
	Configuration uint64 `json:"configuration"`
}

// MemberAction says what happens to a member.
type MemberAction int

const (
	AddLearner    MemberAction = 1 // the replica gets the log, and does not vote
	PromoteMember MemberAction = 2 // a learner votes from now on
	RemoveMember  MemberAction = 3
)
