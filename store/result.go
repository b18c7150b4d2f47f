package store

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Code is the result of a command. The numbers are part of the format, as snapshots contain
// results: never change or reuse them.
type Code uint8

const (
	OK                 Code = 1 // success of a command that has no more specific code
	Created            Code = 2 // put of an absent key
	Replaced           Code = 3 // put or set expiry of a present key
	Deleted            Code = 4 // delete of a present key
	NotFound           Code = 5 // delete or set expiry of an absent key
	PreconditionFailed Code = 6 // the condition did not hold
	NotOwner           Code = 7 // this shard does not own the key, or does not have the slot table
	Uninitialised      Code = 9 // a command before the first init
	// IdentityMismatch means that CommandInit had a different or invalid identity, or that a
	// command tried to register a shard that does not exist.
	IdentityMismatch    Code = 10
	IdempotencyMismatch Code = 11 // the idempotency key was used for another request
	IdempotencyFull     Code = 12 // the account has used up its share of the memory for idempotency rows
	WriteIDPassed       Code = 13 // a write of the same writer with a higher number has been executed
	WriteIDGap          Code = 14 // the write with the number Command.After has not been executed
	// RestoreConflict: the shard has other data, or was written to since it was prepared for the
	// restore.
	RestoreConflict Code = 15
	// SplitRefused: a command of a split contradicts what the state machine knows, and changed
	// nothing.
	SplitRefused Code = 16
	// NodeRemoved: the node was removed from the cluster, and its disk never comes back.
	NodeRemoved Code = 17
	Incremented Code = 18 // the row's new value is Result.Number
	NotANumber  Code = 19 // increment: the row's value is not a decimal int64
	OutOfRange  Code = 20 // increment: the sum is outside Command.Bounds or overflows an int64

	ExecutedThen Code = 21 // transaction: all comparisons held
	ExecutedElse Code = 22 // transaction: at least one comparison was false
	Locked       Code = 23 // a transaction has locked the key; retry shortly
	Aborted      Code = 24 // the transaction was aborted, and none of its operations was executed
	// Forgotten means that the shard has neither a lock nor a decision for the transaction. Either
	// the transaction never began, or it has ended with an unknown decision. None of its operations
	// will be executed from now on.
	Forgotten Code = 25
	// ReadsTooMuch: the values that the transaction reads in this shard have more than
	// MaxTransactionReads bytes.
	ReadsTooMuch Code = 26
	TokenExists  Code = 27 // there is another token of this name
	// TooManyTokens means that the table already has MaxTokens tokens, or that the new token's
	// permissions exceed MaxTokenPermissions.
	TooManyTokens Code = 28
	WriteIDReused Code = 29 // the writer and the number were used for another request
	WritersFull   Code = 30 // the writer is new, and the account has used up its share of the memory for writers
)

func (c Code) String() string {
	switch c {
	case OK:
		return "ok"
	case Created:
		return "created"
	case Replaced:
		return "replaced"
	case Deleted:
		return "deleted"
	case NotFound:
		return "not-found"
	case PreconditionFailed:
		return "precondition-failed"
	case NotOwner:
		return "not-owner"
	case Uninitialised:
		return "uninitialised"
	case IdentityMismatch:
		return "identity-mismatch"
	case IdempotencyMismatch:
		return "idempotency-mismatch"
	case IdempotencyFull:
		return "idempotency-full"
	case WriteIDPassed:
		return "write-id-passed"
	case WriteIDGap:
		return "write-id-gap"
	case WriteIDReused:
		return "write-id-reused"
	case WritersFull:
		return "writers-full"
	case RestoreConflict:
		return "restore-conflict"
	case SplitRefused:
		return "split-refused"
	case NodeRemoved:
		return "node-removed"
	case Incremented:
		return "incremented"
	case NotANumber:
		return "not-a-number"
	case OutOfRange:
		return "out-of-range"
	case ExecutedThen:
		return "executed-then"
	case ExecutedElse:
		return "executed-else"
	case Locked:
		return "locked"
	case Aborted:
		return "aborted"
	case Forgotten:
		return "forgotten"
	case ReadsTooMuch:
		return "reads-too-much"
	case TokenExists:
		return "token-exists"
	case TooManyTokens:
		return "too-many-tokens"
	}
	return fmt.Sprintf("code-%d", uint8(c))
}

// Applied reports whether the command took effect. For a replayed result, it reports whether the
// first execution took effect.
func (c Code) Applied() bool {
	switch c {
	case OK, Created, Replaced, Deleted, Incremented, ExecutedThen, ExecutedElse:
		return true
	}
	return false
}

// RefusesRetry reports whether the command was refused because of its write id or idempotency key.
func (c Code) RefusesRetry() bool {
	switch c {
	case IdempotencyMismatch, IdempotencyFull, WriteIDPassed, WriteIDGap, WriteIDReused, WritersFull:
		return true
	}
	return false
}

// Result of one command.
type Result struct {
	Code Code
	Slot Slot // the slot of the command's key
	// Replayed is true if the same request was executed before under its write id or idempotency
	// key. The command changed nothing this time, and the other fields describe the first
	// execution.
	Replayed bool
	// Shard is the number of the new shard after CommandPlanSplit. With NotOwner, it is the shard
	// to which this shard handed the key's bucket, or 0 if it never did.
	Shard wire.Shard
	// Revision is the key's new revision after a put, and the shard's revision after a delete of an
	// existing key. With PreconditionFailed it is the key's current revision, or 0 if the key is
	// absent.
	Revision Revision
	Epoch    Epoch // the epoch that the shard knows; after CommandPlanSplit, the epoch of the split
	// With Replayed, ReplayIndex and ReplayTerm identify the log entry of the first execution. They
	// are 0 for an increment.
	ReplayIndex, ReplayTerm uint64
	Number                  int64  // with Incremented
	Expires, Deadline       uint64 // of the row that was written, see Row
	Count                   uint64 // delete prefix: how many rows were removed
	// LastKey is the last key that CommandDeletePrefix removed if more keys may remain, and ""
	// otherwise.
	LastKey     string
	Transaction *TransactionResult // set for a transaction, unless the result is replayed
	Kept        *KeptTransaction   // set for a replayed transaction whose results were kept
}
