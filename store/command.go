package store

import "github.com/kvorum/kvorum/client/wire"

// CommandKind says what a command does. The numbers are part of the log format: never change or
// reuse them.
type CommandKind uint8

const (
	CommandInit         CommandKind = 1  // first command of a shard: its identity
	CommandTermStart    CommandKind = 2  // a leader starts its term; changes nothing but the time
	CommandTick         CommandKind = 3  // only advances the time, so that rows expire
	CommandPut          CommandKind = 16 // store or replace a row
	CommandDelete       CommandKind = 17 // remove a row
	CommandRestore      CommandKind = 18 // store a row of a backup; see restore.go
	CommandIncrement    CommandKind = 19 // add to the number in a row; see increment.go
	CommandSetExpiry    CommandKind = 20 // change or remove the expiry of a row; see expiry.go
	CommandDeletePrefix CommandKind = 21 // remove many rows; see deleteprefix.go
	CommandGet          CommandKind = 22 // in transactions only: read a row

	// The commands of transactions; see transaction.go.
	CommandTransact CommandKind = 48
	CommandPrepare  CommandKind = 49
	CommandDecide   CommandKind = 50
	CommandFinish   CommandKind = 51
	CommandForget   CommandKind = 52
	CommandCommit   CommandKind = 53

	CommandRegisterShard CommandKind = 32 // shard 0 only: the addresses of a shard's replicas
	// CommandRegisterReadReplicas is like CommandRegisterShard, for the shard's read replicas.
	CommandRegisterReadReplicas CommandKind = 62
	// CommandPrepareRestore prepares a shard for the rows of a backup.
	CommandPrepareRestore CommandKind = 33

	// Shard 0 only: the nodes of the cluster; see table_nodes.go.
	CommandRegisterNode CommandKind = 38
	CommandCancelDrain  CommandKind = 39
	// These two take effect only if the nodes in Command.Staying are neither drained nor removed.
	CommandDrainNode  CommandKind = 46
	CommandRemoveNode CommandKind = 47

	// Shard 0 only: who may use the API; see table_tokens.go.
	CommandCreateToken CommandKind = 41
	CommandRevokeToken CommandKind = 42

	// Shard 0 only: the settings of the cluster; see table_settings.go.
	CommandChangeSettings CommandKind = 60
	CommandInitSettings   CommandKind = 61 // takes effect only in a table that has never changed

	// The commands of a split; see split.go.
	CommandPlanSplit    CommandKind = 34 // shard 0 only: allocates the number of the new shard
	CommandAdvanceSplit CommandKind = 35 // shard 0 only: records the progress of the split
	CommandSplit        CommandKind = 36 // hands buckets of this shard over to the new shard
	CommandReleaseSplit CommandKind = 37 // drops the split snapshot that the parent kept for the new shard
	// CommandPlanAutomaticSplit is like CommandPlanSplit, for a split that the cluster starts
	// automatically.
	CommandPlanAutomaticSplit CommandKind = 70
)

// Condition is the condition under which a write takes effect. The numbers are part of the log
// format.
type Condition uint8

const (
	Always    Condition = 0
	IfAbsent  Condition = 1
	IfPresent Condition = 2
	// IfRevision: the key is present and its revision is Command.Revision.
	IfRevision Condition = 3
)

// writesKey reports whether the command changes one row.
func (k CommandKind) writesKey() bool {
	switch k {
	case CommandPut, CommandDelete, CommandRestore, CommandIncrement, CommandSetExpiry:
		return true
	}
	return false
}

// isRoutedByKey reports whether the command must be executed by the shard that owns Command.Key.
func (k CommandKind) isRoutedByKey() bool {
	return k.writesKey() || k == CommandTransact || k == CommandDecide || k == CommandForget || k == CommandCommit
}

// Command is one command of an entry. Kind says which fields it uses. The sizes of keys and values
// are not checked here, but before a command is proposed.
type Command struct {
	Kind CommandKind

	// The following fields are used by the commands for a single key.
	Key, Value []byte // Value is used by put and restore
	// TTL is the row's time to live in ms; 0 means that the row does not expire. An increment uses
	// TTL only if it creates the row, and a delete ignores it.
	TTL uint64
	// Deadline, if not 0, is used instead of TTL. It is a wall-clock time in ms since 1970; see
	// deadline.go.
	Deadline  uint64
	Step      int64   // increment: the amount to add
	Bounds    *Bounds // increment: limits for the sum; nil allows any int64
	Condition Condition
	Revision  Revision // with IfRevision

	// A write or a transaction has at most one of WriteID and IdempotencyKey; see retries.go.
	WriteID        wire.WriteID // zero: none
	IdempotencyKey string       // "" = none
	Account        Account      // the account that is charged for the stored result
	// After, if not 0, is the number of an earlier write of the same writer that must already have
	// been executed. It keeps the writes of a batch in order, as in Kafka's idempotent producer
	// (KIP-98).
	After uint64

	// BaseRevision identifies a restore. CommandRestore stores its row, with Revision as the row's
	// revision, only if the shard was prepared by a CommandPrepareRestore with the same
	// BaseRevision. See restore.go.
	BaseRevision Revision

	Deletion    *PrefixDeletion // delete prefix
	Transaction *Transaction    // all commands of transactions

	Identity *Identity // init
	Node     string    // term start: the name of the leader

	// Register shard, register read replicas: Members replaces the member list of Shard.
	Shard   wire.Shard
	Members []Member

	Split *Split // plan split, advance split, split, release split snapshot

	// ClusterNode is the node that a command changes. CommandRegisterNode uses all its fields.
	// CommandDrainNode and CommandCancelDrain use Name, Disk and Draining, and CommandRemoveNode
	// uses Name and Disk.
	ClusterNode *Node
	Staying     []string // names of nodes: see CommandDrainNode

	Token *Token // create token; revoke token: Name

	Settings *SettingsChange // change settings, init settings
}

// Entry is the content of one entry of the replicated log.
type Entry struct {
	// Time is the wall clock of the leader, ms since 1970. Only deadlines depend on it.
	Time      uint64
	Stopwatch Reading
	// ExpiryLimit is the maximum number of expired rows that this entry removes. It applies
	// separately to rows with a time to live and to rows with a deadline. 0, or a value above
	// MaxExpirations, means MaxExpirations.
	ExpiryLimit uint64
	Commands    []Command
}
