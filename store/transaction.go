package store

// A transaction compares rows and then executes one of two lists of operations, as a whole. Its
// keys may be in several shards (minitransactions: Aguilera et al., Sinfonia, SOSP 2007):
//   - CommandTransact does all of it in one entry, if one shard owns all keys.
//   - CommandPrepare compares in one shard, and locks all keys that the transaction names there.
//   - CommandDecide stores the decision at the shard of the primary key, which is the first key of
//     the transaction. Only the first decision counts. A node that finds an old lock may propose
//     the decision Abort.
//   - CommandCommit prepares, decides and finishes at the primary key's shard in one entry, after
//     all other shards have prepared.
//   - CommandFinish in each shard executes the operations for the locked keys, and unlocks them.
//   - CommandForget removes the decision when all keys are finished.
//
// A locked row stays as it is: no other write changes it, and it does not expire. So the
// coordinator checks that no such row is past its deadline when the last shard has compared.

// MaxTransactionReads bounds the values that a transaction reads in a shard, in bytes.
const MaxTransactionReads = 4 << 20

// TransactionID is different for each attempt. The state machine does not interpret it.
type TransactionID [16]byte

// Decision says what a transaction does. The numbers are part of the format.
type Decision uint8

const (
	Undecided   Decision = 0
	ExecuteThen Decision = 1
	ExecuteElse Decision = 2
	Abort       Decision = 3 // no operation was or will be executed
)

// ComparisonKind says what a comparison requires. The numbers are part of the format.
type ComparisonKind uint8

const (
	IsAbsent   ComparisonKind = 1
	IsPresent  ComparisonKind = 2
	HasValue   ComparisonKind = 3 // Comparison.Value
	AtRevision ComparisonKind = 4 // Comparison.Revision
	// IsGreater and IsLess compare the row's value with Comparison.Number. An absent row counts as
	// 0. Both are false if the value is not a decimal int64.
	IsGreater ComparisonKind = 5
	IsLess    ComparisonKind = 6
)

// Comparison is a condition on one row.
type Comparison struct {
	Kind     ComparisonKind
	Key      []byte
	Value    []byte
	Revision Revision
	Number   int64
}

// Transaction has the fields of the transaction commands. Each command uses some of them:
//
//	CommandTransact  Compare, Then, Else
//	CommandPrepare   ID, and what is in this shard of Compare, Then, Else; at the primary
//	                 key's shard also Keys
//	CommandDecide    ID, Decision, KnownThen, KnownElse
//	CommandCommit    as CommandPrepare; Decision: what the other shards found; Deadline,
//	                 ReadElsewhere, FirstDeadlineElsewhere, KnownThen, KnownElse
//	CommandFinish    ID, Decision, Keys: those of this shard
//	CommandForget    ID
//
// Command.Key is the primary key. If there is a write id or an idempotency key, Command.Value is a
// hash of the client's request.
type Transaction struct {
	ID       TransactionID
	Decision Decision
	Compare  []Comparison
	// Then is executed if all comparisons hold, and Else otherwise. The operations are CommandPut,
	// CommandDelete, CommandIncrement, CommandSetExpiry and CommandGet, without conditions. A key
	// may appear at most once in each list.
	Then, Else []Command
	Keys       [][]byte // all keys of the transaction; for CommandFinish, only those in this shard
	// Deadline is this shard's View.CommitDeadline, obtained before the transaction took its first
	// lock in any shard.
	Deadline      uint64
	ReadElsewhere uint32 // upper bound for the bytes of values that the transaction reads in other shards
	// FirstDeadlineElsewhere is the earliest TransactionResult.FirstDeadline of the other shards,
	// or 0 if they have none. A commit is refused from that time on.
	FirstDeadlineElsewhere uint64
	// KnownThen and KnownElse are set if the transaction has a write id. They have one element for
	// each operation of the whole transaction: the result that CommandPrepare has computed, or the
	// zero value for an operation that CommandCommit executes.
	KnownThen, KnownElse []KeptResult
}

// TransactionResult is what a transaction command found and did.
type TransactionResult struct {
	Holds    bool     // whether all comparisons on this shard's keys hold
	Decision Decision // the decision that is in effect
	// Then and Else hold the results of the operations, in order. After an execution, only the
	// executed list is filled in. After CommandPrepare, both hold the results that they would have
	// if executed, without revisions.
	Then, Else []OperationResult
	Finished   []OperationResult // after CommandFinish: one result for each key in Transaction.Keys
	// FirstDeadline is the earliest deadline of the rows that CommandPrepare or Inspect has
	// found, in ms since 1970, or 0 if none of them has a deadline.
	FirstDeadline uint64
}

// OperationResult is the result of an operation in a transaction.
type OperationResult struct {
	Result
	Row *Row // get: the row; nil if it is absent
}

// commands calls f for all operations.
func (t *Transaction) commands(f func(*Command)) {
	for i := range t.Then {
		f(&t.Then[i])
	}
	for i := range t.Else {
		f(&t.Else[i])
	}
}

// keys calls f for each key that is compared, read or written; some more than once.
func (t *Transaction) keys(f func(key []byte)) {
	for i := range t.Compare {
		f(t.Compare[i].Key)
	}
	t.commands(func(c *Command) { f(c.Key) })
}

func (c *Comparison) holds(current row) bool {
	switch c.Kind {
	case IsAbsent:
		return current == nil
	case IsPresent:
		return current != nil
	case HasValue:
		return current != nil && string(current.value()) == string(c.Value)
	case AtRevision:
		return current != nil && current.revision() == c.Revision
	case IsGreater:
		number, isNumber := numberIn(current)
		return isNumber && number > c.Number
	case IsLess:
		number, isNumber := numberIn(current)
		return isNumber && number < c.Number
	}
	return false
}
