package workload

import "fmt"

// Promise names a guarantee of kvorum that the clients of a workload check themselves.
type Promise string

// The function Promises describes each of these promises.
const (
	ValidRequest          Promise = "valid-request"
	FeatureProgress       Promise = "feature-progress"
	ConditionalRead       Promise = "conditional-read"
	BatchOrder            Promise = "batch-order"
	BackupContents        Promise = "backup-contents"
	RestoreOnce           Promise = "restore-once"
	TransactionAtomicity  Promise = "transaction-atomicity"
	TransactionResult     Promise = "transaction-result"
	StrictSerializability Promise = "strict-serializability"
	ExactlyOnce           Promise = "exactly-once"
	ExpiryNotEarly        Promise = "expiry-not-early"
	DeadlineKept          Promise = "deadline"
	PrefixDelete          Promise = "prefix-delete"
	WatchOrder            Promise = "watch-order"
	WatchProgress         Promise = "watch-progress"
	LockFencing           Promise = "lock-fencing"
	LockFairness          Promise = "lock-fairness"
	LeaseKeys             Promise = "lease-keys"
	QueueDelivery         Promise = "queue-delivery"
	ElectionLeader        Promise = "election-leader"
	InvalidRequest        Promise = "invalid-request"
	HTTPReply             Promise = "http-reply"
	WriteResult           Promise = "write-result"
	ReadResult            Promise = "read-result"
	WeakRead              Promise = "weak-read"
	BoundedRead           Promise = "bounded-read"
	AutoBatchResult       Promise = "auto-batch-result"
	ListingExact          Promise = "listing"
	ListingRange          Promise = "listing-range"
	ListingSnapshot       Promise = "listing-snapshot"
	TransactionIsolation  Promise = "transaction-isolation"
	IdempotencyReuse      Promise = "idempotency-reuse"
	OperationLookup       Promise = "operation-lookup"
	ExpiryKept            Promise = "expiry-kept"
	ExpiryProgress        Promise = "expiry-progress"
	WatchState            Promise = "watch-state"
	WatchEvent            Promise = "watch-event"
	LockExclusion         Promise = "lock-exclusion"
	LockProgress          Promise = "lock-progress"
	AccessPermissions     Promise = "access-permissions"
	TokenChange           Promise = "token-change"
)

// Promises returns the text of each promise.
func Promises() map[Promise]string {
	return map[Promise]string{
		ValidRequest:    "no node refuses a valid request as invalid, or with an internal error",
		FeatureProgress: "after the last fault, the programs of each feature succeed",
		ConditionalRead: "a read with a condition returns what the condition selects",
		BatchOrder: "the operations of a batch on one key take effect in their order, " +
			"each with its own result",
		BackupContents:       "a backup is intact, and has each key with its value, revision and expiry",
		RestoreOnce:          "an empty cluster accepts a restore, and a late copy of it brings no key back",
		TransactionAtomicity: "no read sees only a part of a transaction",
		TransactionResult: "a transaction executes the operations that its comparisons select, " +
			"and returns their results",
		StrictSerializability: "transactions take effect one after the other, in an order that respects real time",
		ExactlyOnce:           "a write takes effect once; a repeat under its idempotency key gets the first reply",
		ExpiryNotEarly:        "no key expires earlier than its time to live and the fastest clock allow",
		DeadlineKept: "a key is present until a node's clock has reached its deadline, is absent when all " +
			"have passed it, and does not come back",
		PrefixDelete:   "a prefix delete removes and counts all keys with the prefix, and no others",
		WatchOrder:     "a watcher gets each change of a key once and in order",
		WatchProgress:  "after the last fault, each watcher gets the last changes",
		LockFencing:    "a later holder of a lock has a higher token, and an earlier one can no longer write",
		LockFairness:   "nobody gets a lock before an earlier waiter",
		LeaseKeys:      "the keys of a lease stay while it is renewed, and go together when it ends",
		QueueDelivery:  "a job stays until it is done, never comes back, and has one worker at a time",
		ElectionLeader: "a later leader has a higher token, and observers see each leader once",
		InvalidRequest: "a request that is malformed, beyond a limit, or from a foreign cluster or page is refused",
		HTTPReply:      "each reply has its outcome and the id of its request, and each error a matching body",
		WriteResult: "a write is executed exactly if its condition holds, and its reply has the right " +
			"status, revision, sum and expiry",
		ReadResult: "a linearizable read returns the value and revision of the last write",
		WeakRead:   "a stale or bounded read or listing shows versions that the keys had",
		BoundedRead: "a bounded read shows a write that is just older than its bound, " +
			"unless a clock has stood still",
		AutoBatchResult: "calls that share a request get the same results as alone",
		ListingExact: "a listing has exactly the present keys with its prefix, once and in order, " +
			"over all pages and up to its limit",
		ListingRange: "a listing or count has exactly what its bounds, direction and delimiter select, " +
			"with values unless they are left out",
		ListingSnapshot: "a snapshot listing has no part of a transaction without the rest, " +
			"and no write without all earlier ones",
		TransactionIsolation: "of two concurrent requests for the same keys, one takes effect before the other",
		IdempotencyReuse:     "another request under a used idempotency key is refused",
		OperationLookup:      "an answered write is found by its idempotency key, with its result",
		ExpiryKept:           "each write sets, keeps or clears the expiry as documented, and each read shows it",
		ExpiryProgress:       "after the last fault, keys whose time is over expire, also if nobody writes",
		WatchState:           "a watch begins with exactly the present keys",
		WatchEvent: "an event is of a watched key, and has the kind, value, expiry and previous " +
			"value of its change",
		LockExclusion: "a holder learns that it has lost a lock, a leadership or a job before another one gets it",
		LockProgress:  "after the last fault, a waiter gets a lock, a leadership or a job that is free",
		AccessPermissions: "each node allows exactly the calls that the permissions of a token cover, " +
			"and none with a forged token",
		TokenChange: "after the last fault, each node accepts new tokens, refuses revoked ones, " +
			"and has ended their watches",
	}
}

// BrokenPromise is the error that reports a wrong reply of the cluster.
type BrokenPromise struct {
	Promise Promise `json:"promise"`
	Detail  string  `json:"detail"`
}

// Error names the promise, and says how it was broken.
func (b *BrokenPromise) Error() string { return string(b.Promise) + ": " + b.Detail }

func (p Promise) errorf(format string, args ...any) error {
	return &BrokenPromise{p, fmt.Sprintf(format, args...)}
}
