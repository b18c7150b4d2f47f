package store

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Code is the result of a command. The numbers are part of the format, as snapshots contain
// results: never change or reuse them.
type Code uint8

const (
	OK                 Code = 1 // init, term start, register shard, and all commands of a split
	Created            Code = 2 // put of an absent key
	Replaced           Code = 3 // put of a present key
	Deleted            Code = 4 // delete of a present key
	NotFound           Code = 5 // delete of an absent key
	PreconditionFailed Code = 6 // the condition did not hold
	NotOwner           Code = 7 // this shard does not own the key, or does not have the slot table
	Uninitialised      Code = 9 // a command before the first init
	// IdentityMismatch: init with another or an invalid identity, or register of a shard that does
	// not exist
	IdentityMismatch    Code = 10
	IdempotencyMismatch Code = 11 // the idempotency key was used for another request
	IdempotencyFull     Code = 12 // no space for an idempotency row: all rows are too young to be removed
	IdempotencyPassed   Code = 13 // with a sequence number: a higher number was executed before
	IdempotencyGap      Code = 14 // with a sequence number: the number in After was not executed
	// RestoreConflict: the shard has other data, or was written to since it was prepared for the
	// restore.
	RestoreConflict Code = 15
	// SplitRefused: a command of a split contradicts what the state machine knows, and changed
	// nothing.
	SplitRefused Code = 16
	// NodeRemoved: the node was removed from the cluster, and its disk never comes back.
	NodeRemoved Code = 17
	Incremented Code = 18 // the row has Result.Number now
	NotANumber  Code = 19 // increment: the row has no decimal number of 64 bits
	OutOfRange  Code = 20 // increment: the sum is beyond Command.Bounds, or beyond 64 bits

	ExecutedThen Code = 21 // transaction: all comparisons held
	ExecutedElse Code = 22 // transaction: one did not hold
	Locked       Code = 23 // a transaction holds the key: it is free again in a moment
	Aborted      Code = 24 // the transaction was ended before, and nothing of it was executed
	// Forgotten: the transaction holds no lock and has no decision. Either it did not begin, or it
	// has ended, with whatever decision. Nothing more of it will be executed.
	Forgotten Code = 25
	// ReadsTooMuch: the values that the transaction reads in this shard have more than
	// MaxTransactionReads bytes.
	ReadsTooMuch Code = 26
	TokenExists  Code = 27 // there is another token of this name
	// TooManyTokens: there are MaxTokens, or the token has more than MaxTokenPermissions.
	TooManyTokens Code = 28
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
	case IdempotencyPassed:
		return "idempotency-passed"
	case IdempotencyGap:
		return "idempotency-gap"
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

// Applied reports whether the command took effect; for a replayed result, whether the first one
// did.
func (c Code) Applied() bool {
	switch c {
	case OK, Created, Replaced, Deleted, Incremented, ExecutedThen, ExecutedElse:
		return true
	}
	return false
}

// Result of one command.
type Result struct {
	Code Code
	Slot Slot // put, delete
	// Replayed: the idempotency key was used before. Nothing happened now; the other fields are the
	// first result.
	Replayed bool
	// Shard is the new shard after CommandPlanSplit. With NotOwner, it is the shard to which this
	// one handed the key, 0 if it never did.
	Shard wire.Shard
	// Revision of the key after a put; of the shard after a delete of a present key; with
	// PreconditionFailed the current revision of the key, 0 if it is absent. Otherwise 0.
	Revision Revision
	Epoch    Epoch // of the slot table at that time; after CommandPlanSplit that of the split
	// With Replayed: the log entry of the first result; 0 for an increment.
	ReplayIndex, ReplayTerm uint64
	Number                  int64  // with Incremented
	Expires, Deadline       uint64 // of the row that was written, see Row
	Count                   uint64 // delete prefix: how many rows were removed
	// LastKey is the last key that CommandDeletePrefix removed, if there may be more; else "".
	LastKey     string
	Transaction *TransactionResult // of a transaction, except when it is replayed
}
