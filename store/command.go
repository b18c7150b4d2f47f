package store

import "github.com/kvorum/kvorum/client/wire"

// CommandKind says what a command does. The numbers are part of the log format: never change or
// reuse them.
type CommandKind uint8

const (
	CommandInit         CommandKind = 1  // first command of a shard: its identity
	CommandTermStart    CommandKind = 2  // a leader starts its term; changes nothing but the time
	CommandTick         CommandKind = 3  // changes nothing but the time, by which rows expire
	CommandPut          CommandKind = 16 // store or replace a row
	CommandDelete       CommandKind = 17 // remove a row
	CommandRestore      CommandKind = 18 // store a row of a backup; see restore.go
	CommandIncrement    CommandKind = 19 // add to the number in a row; see increment.go
	CommandSetExpiry    CommandKind = 20 // give a row another expiry, or none; see expiry.go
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
	// CommandRegisterReadReplicas is the same for those that do not vote.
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
	CommandPlanSplit    CommandKind = 34 // shard 0 only: gives out the number of a new shard
	CommandAdvanceSplit CommandKind = 35 // shard 0 only: says how far the split is
	CommandSplit        CommandKind = 36 // hands places of this shard to a new one
	CommandReleaseSplit CommandKind = 37 // drops what the parent kept for the new shard
	// CommandPlanSplit for a split that the cluster has decided on by itself
	CommandPlanAutomaticSplit CommandKind = 70
)

// Condition under which a put or delete takes effect. The numbers are part of the log format.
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

// isOfKey reports whether the command is for the shard that owns Command.Key.
func (k CommandKind) isOfKey() bool {
	return k.writesKey() || k == CommandTransact || k == CommandDecide || k == CommandForget || k == CommandCommit
}

// Command is one command of an entry. Kind says which fields it uses. The sizes of keys and values
// are not checked here, but before a command is proposed.
type Command struct {
	Kind CommandKind

	// All commands for one key.
	Key, Value []byte // Value: put and restore
	// TTL is how long the row lives, in ms; 0: until it is deleted. An increment uses it only if it
	// creates the row. Not for delete.
	TTL uint64
	// Deadline, unless 0, takes the place of TTL: ms since 1970, see deadline.go.
	Deadline       uint64
	Step           int64   // increment
	Bounds         *Bounds // increment; nil: any sum of 64 bits
	Condition      Condition
	Revision       Revision // with IfRevision
	IdempotencyKey string   // "" = none
	// Batched: the client sent several writes in one request.
	Batched bool
	// Number, from 1 to MaxNumber, is for clients that use one idempotency key for many writes and
	// send them in the order of their numbers; see checkNumber. 0: the key belongs to this write
	// alone. After, if not 0, is a lower number that must have been executed before.
	Number, After uint64

	// Restore: Revision is that of the row. The row is stored only while its shard counts from
	// BaseRevision, as CommandPrepareRestore with the same BaseRevision has made it.
	BaseRevision Revision

	Deletion    *PrefixDeletion // delete prefix
	Transaction *Transaction    // all commands of transactions

	Identity *Identity // init
	Node     string    // term start: the leader

	// Register shard, register read replicas: Members replaces the member list of Shard.
	Shard   wire.Shard
	Members []Member

	Split *Split // plan split, advance split, split, release split snapshot

	ClusterNode *Node    // register node; drain, cancel drain: Name and Draining; remove: Name
	Staying     []string // names of nodes: see CommandDrainNode

	Token *Token // create token; revoke token: Name

	Settings *SettingsChange // change settings, init settings
}

// Entry is the content of one entry of the replicated log.
type Entry struct {
	// Time is the wall clock of the leader, ms since 1970. Only deadlines depend on it.
	Time      uint64
	Stopwatch Reading
	// ExpiryLimit is how many rows with a time to live this entry removes at most, and how many
	// with a deadline; 0 and higher numbers than MaxExpirations mean MaxExpirations.
	ExpiryLimit uint64
	Commands    []Command
}
