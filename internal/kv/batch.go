package kv

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// MaxAutoBatch is the maximum number of requests that are executed from one auto-batch. It is
// limited because all writes of an auto-batch start at once, and must leave room for other writes
// in the leader's queue.
const MaxAutoBatch = 1024

// BatchItemBytes is about how much memory a request of a batch and its result take, without the key
// and the value.
const BatchItemBytes = 512

// MaxBatchBytes returns the size limit for the body of a batch, given that values have at most
// maxValue bytes. The largest value must fit, because a restore can send keys only in batches, and
// JSON may need six bytes to encode one.
func MaxBatchBytes(maxValue int64) int64 {
	return max(wire.MaxBatchBytes, 6*(maxValue+wire.MaxKeyBytes)+4<<10)
}

// BatchItem is one operation of a client's batch.
type BatchItem struct {
	Request Request
	// Err, a *wire.Error, may be set by any layer that refuses this operation. It then becomes the
	// operation's result, and the other operations are still executed.
	Err error
}

// BatchOptions apply to all requests of a batch. Its reads are linearizable.
type BatchOptions struct {
	// Auto marks an auto-batch, in which a client library has combined the requests of independent
	// callers. Its requests are unordered, and a request that would delay the others is refused
	// with wire.CodeSendAlone. In an ordinary batch, requests for the same key take effect in
	// order.
	Auto bool
	// AttemptTimeout is like Request.AttemptTimeout, for the reads of an auto-batch.
	AttemptTimeout time.Duration
}

// Results yields one result for each request of a batch, in order. Values are fetched one at a
// time, so their total size may exceed the memory budget.
type Results interface {
	// Next is called at most once for each request. An error is about that request only. The reply
	// has no Body.
	Next() (Reply, error)
	// Close must be called, and may be called twice.
	Close()
}

// ShardResults are the results from one replica. If the connection to the replica breaks, Next
// returns a *TransportError for each remaining request.
type ShardResults interface {
	Results
	// Incomplete reports whether IsForAnotherReplica holds for any result.
	Incomplete() bool
}

// Result is what Results.Next returns.
type Result struct {
	Reply Reply
	Err   error
}

// HasWrites reports whether any of the requests may change a key.
func HasWrites(requests []*Request) bool {
	return slices.ContainsFunc(requests, func(r *Request) bool { return !r.Operation.Reads() })
}

// IsForAnotherReplica reports whether a request was refused because the replica is not the leader,
// or because another shard owns the key. Such a request was not applied.
func IsForAnotherReplica(err error) bool {
	//nolint:errorlint // a refusal that is wrapped in another error does not prove the outcome
	refusal, ok := err.(*wire.Error)
	return ok && (refusal.Code == wire.CodeMisdirected || refusal.Code == wire.CodeSlotMoved)
}

// SendAlone returns the error that tells a client to send a request again, outside of an
// auto-batch.
func SendAlone(reason string) error {
	return wire.Errorf(wire.CodeSendAlone, "%s: send this operation as a request of its own", reason)
}
