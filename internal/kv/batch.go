package kv

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// MaxAutoBatch is how many requests of an auto-batch are executed. All their writes start at once,
// and must leave capacity for others in the leader's queue.
const MaxAutoBatch = 1024

// BatchItemBytes is about how much memory a request of a batch and its result take, without the key
// and the value.
const BatchItemBytes = 512

// MaxBatchBytes bounds the text of a batch, if values have at most maxValue bytes. Keys can be
// restored only in batches, so the largest value must fit, and JSON may write one byte as six.
func MaxBatchBytes(maxValue int64) int64 {
	return max(wire.MaxBatchBytes, 6*(maxValue+wire.MaxKeyBytes)+4<<10)
}

// BatchItem is one operation of a client's batch.
type BatchItem struct {
	Request Request
	// Err, a *wire.Error, may be set by any layer that refuses this operation. It is then the
	// operation's result, and the others go on.
	Err error
}

// BatchOptions apply to all requests of a batch. Its reads are linearizable.
type BatchOptions struct {
	// Auto says that a client library has collected the requests of different callers. They have no
	// order, and one that would make the others wait gets wire.CodeSendAlone. Otherwise requests
	// for the same key take effect in their order.
	Auto bool
	// AttemptTimeout is that of Request, for the reads of an auto-batch.
	AttemptTimeout time.Duration
}

// Results has one result for each request of a batch, in their order. Values are fetched one at a
// time, so their sum may exceed the memory budget.
type Results interface {
	// Next is called at most once for each request. An error is about that request only. The reply
	// has no Body.
	Next() (Reply, error)
	// Close must be called, and may be called twice.
	Close()
}

// ShardResults are the results of one replica. If its connection breaks, all that are missing are a
// *TransportError.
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

// IsForAnotherReplica reports whether a request was refused because its replica does not lead, or
// because another shard has the key. It was not applied.
func IsForAnotherReplica(err error) bool {
	refusal, ok := err.(*wire.Error)
	return ok && (refusal.Code == wire.CodeMisdirected || refusal.Code == wire.CodeSlotMoved)
}

// SendAlone is the error of a request that an auto-batch gives back to its client.
func SendAlone(reason string) error {
	return wire.Errorf(wire.CodeSendAlone, "%s: send this operation as a request of its own", reason)
}
