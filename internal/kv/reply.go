package kv

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Status says how a successful request ended.
type Status uint8

const (
	OK          Status = iota
	Created            // the key was absent before
	Deleted            // the key was removed
	NotModified        // a read's ReadConditions.NoneMatch names the key's revision
)

// Reply is the result of a Request that a replica has executed or finally refused.
type Reply struct {
	Status   Status // meaningful only if Code is ""
	Outcome  wire.Outcome
	Code     wire.Code // of the problem body; "" when there is none
	Detail   string
	Revision store.Revision // sent as the ETag; with precondition-failed, the key's current revision
	// Value is the value that a get has read, or the new value after an increment. It is read only,
	// because it may point into the store's memory.
	Value []byte
	// Body, if not nil, replaces Value and must be closed. It has a value that is still arriving
	// from another node. See Length.
	Body io.ReadCloser
	Size int64 // of the whole value, in bytes; also for a head
	// ExpiresIn is the key's remaining lifetime. It is 0 if the key does not expire, or if the
	// reply does not say that the key exists.
	ExpiresIn time.Duration
	ExpiresAt time.Time // its deadline, if it has one
	Replayed  bool
	Receipt   wire.Receipt

	// TrackValue, if not nil, must be called before a large value is sent to the client. The
	// function that it returns must be called afterwards.
	TrackValue func(to Connection, size int64) (sent func())
}

// setValue puts a value into the reply, without a copy. The reply to a head gets only the size.
func (p *Reply) setValue(req *Request, value []byte) {
	p.Size = int64(len(value))
	if req.Operation != Head {
		p.Value = value
	}
}

// Length is the number of bytes in the Value or Body of the reply to req.
func (p *Reply) Length(req *Request) int64 {
	if req.Operation == Head {
		return 0
	}
	return p.Size
}

// Problem returns the reply's problem body. The outcome comes from the reply rather than from the
// error code, because a read that finds no key was still executed.
func (p *Reply) Problem() wire.Problem {
	problem := wire.NewProblem(p.Code, p.Detail)
	problem.Outcome = p.Outcome
	if p.Code == wire.CodePreconditionFailed {
		problem.Revision = uint64(p.Revision)
	}
	return problem
}

// Connection is where a value is sent. A deadline in the past interrupts the sending.
type Connection interface {
	SetWriteDeadline(time.Time) error
}

// ReadReply evaluates the conditions of a read. "Not found" and "not modified" are answers, too,
// with outcome applied.
func ReadReply(req *Request, row store.Row, found bool, receipt wire.Receipt) Reply {
	reply := Reply{Outcome: wire.Applied, Revision: row.Revision, Receipt: receipt}
	switch {
	case !req.ReadConditions.MatchHolds(row.Revision):
		reply.Code, reply.Detail = wire.CodePreconditionFailed, req.UnmetCondition(row.Revision)
	case !found:
		reply.Code, reply.Detail = wire.CodeNotFound, "the key is absent"
	case !req.ReadConditions.NoneMatchHolds(row.Revision):
		reply.Status = NotModified
	default:
		reply.setValue(req, row.Value)
	}
	return reply
}

// WriteReply turns the state machine's result of a write into a reply without a receipt.
func WriteReply(req *Request, result store.Result) Reply {
	status, code := statusOf(result.Code)
	reply := Reply{
		Status:   status,
		Code:     code,
		Outcome:  wire.Applied,
		Revision: result.Revision,
		Replayed: result.Replayed,
	}
	if result.Code == store.Incremented {
		reply.setValue(req, strconv.AppendInt(nil, result.Number, 10))
	}
	if !result.Code.Applied() {
		reply.Outcome, reply.Detail = wire.Codes[code].Outcome, writeDetail(req, result)
	}
	return reply
}

// statusOf maps a result code of the state machine to a Status and an error code. The error code is
// "" for a success.
func statusOf(code store.Code) (Status, wire.Code) {
	var problem wire.Code
	switch code {
	case store.Created:
		return Created, ""
	case store.Replaced, store.Incremented, store.OK, store.ExecutedThen, store.ExecutedElse:
		return OK, ""
	case store.Deleted:
		return Deleted, ""
	case store.NotFound:
		problem = wire.CodeNotFound
	case store.PreconditionFailed:
		problem = wire.CodePreconditionFailed
	case store.Locked:
		problem = wire.CodeLocked
	case store.Aborted:
		problem = wire.CodeTransactionConflict
	case store.NotANumber:
		problem = wire.CodeNotANumber
	case store.OutOfRange:
		problem = wire.CodeNumberRange
	case store.ReadsTooMuch:
		problem = wire.CodeValueTooLarge
	case store.NotOwner:
		problem = wire.CodeMisdirected
	case store.Uninitialised:
		problem = wire.CodeNotReady
	case store.IdempotencyMismatch:
		problem = wire.CodeIdempotencyMismatch
	case store.IdempotencyFull:
		problem = wire.CodeIdempotencyFull
	case store.WriteIDReused:
		problem = wire.CodeWriteIDReused
	case store.WriteIDPassed:
		problem = wire.CodeWriteIDPassed
	case store.WriteIDGap:
		problem = wire.CodeWriteIDGap
	case store.WritersFull:
		problem = wire.CodeTooManyWriters
	case store.IdentityMismatch, store.RestoreConflict, store.SplitRefused, store.NodeRemoved, store.TokenExists,
		store.TooManyTokens:
		problem = wire.CodeConflict
	default:
		problem = wire.CodeInternal
	}
	return OK, problem
}

func writeDetail(req *Request, result store.Result) string {
	switch result.Code {
	case store.NotFound:
		if req.Operation == SetExpiry {
			return "the key is absent: a put can store it together with its expiry"
		}
		return "the key is absent: there was nothing to delete"
	case store.Locked:
		return "a transaction holds the key for a moment: try again"
	case store.NotANumber:
		return "the value is not a whole number of 64 bits in decimal digits: store such a number first, " +
			"or increment another key"
	case store.OutOfRange:
		return "the sum would be below min, above max, or beyond 64 bits: nothing was changed"
	case store.ReadsTooMuch:
		return fmt.Sprintf("the values that the transaction reads have more than %d bytes together, "+
			"and nothing was executed: read fewer keys at once", store.MaxTransactionReads)
	case store.PreconditionFailed:
		return req.UnmetCondition(result.Revision)
	case store.IdempotencyMismatch:
		return "this Idempotency-Key was used for another request to the same slot: use a new idempotency key for " +
			"each new request"
	case store.IdempotencyFull:
		return "the users of this token have used up their share of the shard's memory for idempotency keys: " +
			"wait until older keys expire, or use write ids, as the client libraries do by default"
	case store.WriteIDReused:
		return "this writer has used the same number for another request: a repetition must be the same as the " +
			"first request, and any other write needs a new writer"
	case store.WriteIDPassed:
		return "a write of this writer with a higher number was executed, so the result of this write is not kept: " +
			"read the key"
	case store.WriteIDGap:
		return "the previous write of this writer in the batch was not executed: send both writes again, in order"
	case store.WritersFull:
		return "the users of this token have used up their share of the shard's memory for writers: wait until " +
			"unused writers expire, or send a write that is not a repetition without a write id"
	case store.RestoreConflict:
		return "other data was written to this part of the cluster after the restore began: " +
			"restore into a new cluster, and let nobody write to it meanwhile"
	}
	return result.Code.String()
}
