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
	// WaitLeader waits, at most wait, for a leader of a later term than after.
	WaitLeader(ctx context.Context, after uint64, wait time.Duration) (Leadership, error)
	// CommittedMembers reads the members of the shard linearizably.
	CommittedMembers(ctx context.Context) (store.Configuration, error)
	// Snapshot takes a snapshot and returns its log index.
	Snapshot(ctx context.Context) (uint64, error)
	// Sizes returns the bytes in each bucket. It reads all keys.
	Sizes(ctx context.Context) (Weights, error)
	// Loads counts the reads and writes that this replica answers in each bucket, for some time.
	Loads(ctx context.Context, during time.Duration) (Weights, error)
	// PrepareSplit does the slow part of a split of these places in advance. It fails with
	// wire.CodeNotReady while an earlier call is still at work.
	PrepareSplit(ctx context.Context, leaving store.PlaceSet) error

	// For the leader.
	Transfer(ctx context.Context, to string) (wire.TransferReply, error)
	ChangeMember(ctx context.Context, change MemberChange) error
	ChangeSplit(ctx context.Context, kind store.CommandKind, split store.Split) (store.Split, error)

	// For the replicas of shard 0. Table waits, at most wait, for a newer version than after.
	// ConfirmedTable reads linearizably.
	Table(ctx context.Context, after uint64, wait time.Duration) (wire.Table, error)
	ConfirmedTable(ctx context.Context) (wire.Table, error)

	// For the leader of shard 0.
	Register(ctx context.Context, registration Registration) error
	ChangeNode(ctx context.Context, change NodeChange) error
	ChangeToken(ctx context.Context, change TokenChange) error
	// ChangeSettings returns the settings as they are after the change, or later.
	ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error)

	// Summary is a linearizable read: it includes each write that was acknowledged before the call.
	Summary(context.Context) (ShardSummary, error)
	// HoldWrites makes the leader keep new writes waiting, until ReleaseWrites with the same id or
	// for a second.
	HoldWrites(context.Context, Hold) error
	ReleaseWrites(ctx context.Context, id string) error
	// PrepareRestore makes the leader propose store.CommandPrepareRestore.
	PrepareRestore(ctx context.Context, baseRevision store.Revision) error
}

// Leadership is the shard's leader as this replica knows it, and the term
// of the last entry that it has applied.
type Leadership struct {
	Node   string     `json:"node"` // who says so
	Shard  wire.Shard `json:"shard"`
	Leader string     `json:"leader"` // "": nothing new until the wait was over
	Term   uint64     `json:"term"`
}

// Registration says where the replicas of a shard are.
type Registration struct {
	Shard   wire.Shard    `json:"shard"`
	Members []wire.Member `json:"members"`
	// ReadReplicas: Members are not the voters but the read replicas. There may be none.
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
	// The log index of the configuration that the change was planned for. It fails for any other.
	Configuration uint64 `json:"configuration"`
}

// MemberAction says what happens to a member.
type MemberAction int

const (
	AddLearner    MemberAction = 1 // the replica gets the log, and does not vote
	PromoteMember MemberAction = 2 // a learner votes from now on
	RemoveMember  MemberAction = 3
)
