package kv

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Transaction is a valid request for a transaction.
type Transaction struct {
	Compare    []store.Comparison
	Then, Else []Request

	Retry
	Hash []byte // hash of the comparisons and operations, used to recognize a repetition

	// NoLocks says that the caller may not make writes of these keys wait. It requires OnlyReads.
	NoLocks bool
	// Reserve, if not nil, is called while the transaction reads without locks, with the total size
	// of the values that the current attempt is about to hold. The calls are never concurrent.
	Reserve Reserve
}

// Reserve charges values of the given total size to the memory budget, until the request that reads
// them has ended. If Reserve returns an error, the read must fail with that error.
type Reserve func(valueBytes int64) error

// OnlyReads reports whether all operations of both lists are reads.
func (t *Transaction) OnlyReads() bool {
	writes := func(r Request) bool { return !r.Operation.Reads() }
	return !slices.ContainsFunc(t.Then, writes) && !slices.ContainsFunc(t.Else, writes)
}

// EmptyTransactionError refuses a transaction without operations.
func EmptyTransactionError() error {
	return wire.Invalid("the transaction does nothing: give then, else or both")
}

// Keys returns each key once, in the order of the request.
func (t *Transaction) Keys() (keys [][]byte) {
	add := func(key []byte) {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return string(k) == string(key) }) {
			keys = append(keys, key)
		}
	}
	for i := range t.Compare {
		add(t.Compare[i].Key)
	}
	for _, list := range [][]Request{t.Then, t.Else} {
		for i := range list {
			add(list[i].Key)
		}
	}
	return keys
}

// TransactionReply is the result of a transaction that was executed.
type TransactionReply struct {
	Succeeded bool // all comparisons held, so Then was executed, and not Else
	Replayed  bool // it was executed before under its write id or idempotency key
	// Results are those of the operations that were executed, without receipts. See
	// wire.TransactionReply for what a repetition returns.
	Results []Reply
}

// LockPolicy says what store.CommandPrepare and store.CommandCommit do if other transactions hold
// their keys. Other commands ignore the policy, and wait until their context ends.
type LockPolicy bool

const (
	FailAtLocks  LockPolicy = false // return store.Locked immediately
	WaitForLocks LockPolicy = true  // wait up to 0.5 s for the locks before returning store.Locked
)

// Applied is the result of a command that the state machine has executed, or of a command that
// would have changed nothing.
type Applied struct {
	Result  store.Result
	Receipt wire.Receipt

	// Replica.Propose sets the fields below. They are 0 for an ordinary write of one key.

	// CommitDeadline is a value for store.Transaction.Deadline that transactions may use if they
	// begin after this reply.
	CommitDeadline uint64
	// WallClock is the time of the leader after it has applied the command, in ms since 1970.
	WallClock uint64
}

// Inspected is the result of Replica.Inspect.
type Inspected struct {
	Result   store.Result // see store.Transaction.Inspect
	Receipt  wire.Receipt
	Revision store.Revision // of the last change in the view
	Changed  bool           // a key may have been stored or removed after the revision in the call
	// Locked says that a transaction has locked one of the keys while the call waited. That
	// transaction may be committed already.
	Locked bool
}

// Rows returns the rows that the operations of both lists have read, in order.
func (in *Inspected) Rows() (rows []*store.Row) {
	if found := in.Result.Transaction; found != nil {
		for _, o := range slices.Concat(found.Then, found.Else) {
			if o.Row != nil {
				rows = append(rows, o.Row)
			}
		}
	}
	return rows
}

// Refusal is the error of a transaction, or of an operation in one, that was not executed.
func Refusal(result store.Result) *wire.Error {
	_, code := statusOf(result.Code)
	detail := writeDetail(&Request{}, result)
	if code == wire.CodeTransactionConflict {
		detail = "other transactions hold some of the keys, and nothing was executed: " +
			"try again after a short random pause"
	}
	return wire.Errorf(code, "%s", detail)
}

// KeptReply is the reply to one operation of a transaction that an earlier attempt has executed.
func KeptReply(req *Request, kept store.KeptResult) Reply {
	switch {
	case req.Operation != Get:
		return WriteReply(req, store.Result{Code: kept.Code, Revision: kept.Revision, Number: kept.Number})
	case kept.Code == store.NotFound:
		return ReadReply(req, store.Row{}, false, wire.Receipt{})
	}
	return Reply{
		Outcome:  wire.Applied,
		Code:     wire.CodeValueNotKept,
		Detail:   "the key was present when an earlier attempt executed the transaction: read the key again",
		Revision: kept.Revision,
	}
}

// OperationReply is the reply to one operation of a transaction that was executed.
func OperationReply(req *Request, o *store.OperationResult) Reply {
	if req.Operation == Get {
		row := store.Row{}
		if o.Row != nil {
			row = *o.Row
		}
		return ReadReply(req, row, o.Row != nil, wire.Receipt{})
	}
	return WriteReply(req, o.Result)
}
