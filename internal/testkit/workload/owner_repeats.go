package workload

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// repeat can resend an answered write with the same write id or idempotency key, and check the
// reply. The model stays unchanged, so later reads and watchers would also notice if the write were
// executed twice.
type repeat struct {
	called time.Time
	send   func()
}

// repeatTime is how long after its call a write may be repeated. The Go client uses the same
// limit.
const repeatTime = wire.WriteIDLifetime - 20*time.Second

func (o *owner) repeatOne() {
	o.repeats = slices.DeleteFunc(o.repeats, func(r repeat) bool { return time.Since(r.called) > repeatTime })
	if len(o.repeats) > 0 {
		oneOf(o.random, o.repeats...).send()
	}
}

// repeatSome repeats a few writes. It is called at the end of a run, so that splits, snapshots and
// restarts lie between the writes and their repeats.
func (o *owner) repeatSome() {
	for n, end := 0, time.Now().Add(time.Second); n < 10 && time.Now().Before(end); n++ {
		o.repeatOne()
	}
}

func (o *owner) repeatWrite(op wire.BatchOperation, first result) {
	send, c := oneOf[sender](o.random, sendAsCalls, sendAsBatch), oneOf(o.random, o.own, o.client)
	switch draw := o.random.IntN(5); {
	case draw == 0 && op.IdempotencyKey != "":
		o.lookUp(op.IdempotencyKey, func(found wire.IdempotencyResult) bool {
			return found.Outcome == first.outcome &&
				(first.code != "" || first.Revision == 0 || found.Revision == first.Revision)
		})
		return
	case draw == 1:
		other := o.drawVariant(op)
		if r := send(c, []wire.BatchOperation{other})[0]; r.isAnswer() {
			o.Broken(IdempotencyReuse.errorf("%s got %s after %s", describeOperation(other), r, describeOperation(op)))
		}
		return
	}
	r := send(c, []wire.BatchOperation{op})[0]
	o.succeededIf(r.isAnswer(), Repeated)
	isSame := !r.isFirst && r.code == first.code && bytes.Equal(r.Value, first.Value) &&
		(r.Revision == first.Revision || op.Op == "delete") &&
		(op.Op != "put" || (r.status == http.StatusCreated) == (first.status == http.StatusCreated))
	if (r.isAnswer() && !isSame) || isUnexpectedCode(r.code) {
		o.Broken(ExactlyOnce.errorf("%s got %s, and its repeat got %s", describeOperation(op), first, r))
	}
}

// drawVariant returns a write to the same key that differs from op in one respect.
func (o *owner) drawVariant(op wire.BatchOperation) wire.BatchOperation {
	switch draw := o.random.IntN(3); {
	case draw == 2 && !op.WriteID.IsZero(): // the same write, sent by a clone
		op.WriteID.Nonce++
	case draw == 2 && (op.Min != nil || op.Max != nil):
		op.Min, op.Max = nil, nil
	case draw == 0 && op.Op == "put":
		op.Value = append(slices.Clone(op.Value), 'x')
	case draw == 0 && op.Op == "increment":
		op.By ^= 2
	case draw == 1 && !op.ExpiresAt.IsZero():
		op.ExpiresAt = op.ExpiresAt.Add(time.Second)
	case draw == 1 && op.Op != "delete":
		op.TTLMilliseconds += 1000
	case op.IfRevision != nil:
		op.IfRevision = new(uint64(unusedRevision - 1))
	default:
		op.IfAbsent, op.IfPresent = false, !op.IfPresent
	}
	return op
}

// lookUp looks up an answered write by its idempotency key, and checks the result with isRight.
func (o *owner) lookUp(idempotencyKey string, isRight func(wire.IdempotencyResult) bool) {
	found, err := o.own.Operation(context.Background(), idempotencyKey)
	o.check(err)
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrConflict) || (err == nil && !isRight(found)) {
		o.Broken(OperationLookup.errorf("the answered write under %q was looked up as %+v, %v",
			idempotencyKey, found, err))
	}
}

func (t *sentTransaction) repeat() {
	c := oneOf(t.random, t.own, t.client)
	switch draw := t.random.IntN(5); {
	case draw == 0 && t.retry.idempotencyKey != "":
		t.lookUp(t.retry.idempotencyKey, func(found wire.IdempotencyResult) bool {
			return found.Succeeded != nil && *found.Succeeded == t.reply.Succeeded
		})
	case draw == 1:
		other := t.request
		other.Then = slices.Clone(other.Then)
		last := &other.Then[len(other.Then)-1]
		*last = wire.BatchOperation{Op: "put", Key: last.Key, Value: []byte("never stored")}
		if _, err := t.attempt(c, other); err == nil {
			t.Broken(IdempotencyReuse.errorf("another transaction was accepted under %s", t.retry))
		}
	default:
		reply, err := t.attempt(c, t.request)
		t.check(err)
		t.succeededIf(err == nil, Repeated)
		if (err == nil && !t.isRepeatedBy(reply)) || resultOfError(err).isAnswer() {
			t.Broken(ExactlyOnce.errorf("the transaction under %s got %+v; its repeat got %+v, %v",
				t.retry, t.reply, reply, err))
		}
	}
}

// isRepeatedBy reports whether again is the right reply to a repetition of the transaction.
func (t *sentTransaction) isRepeatedBy(again wire.TransactionReply) bool {
	if !again.Replayed || again.Succeeded != t.reply.Succeeded {
		return false
	}
	if t.retry.writeID.IsZero() {
		return len(again.Results) == 0
	}
	return slices.EqualFunc(t.reply.Results, again.Results, func(first, kept wire.BatchResult) bool {
		if first.Revision != 0 && kept.Revision != 0 && kept.Revision != first.Revision {
			return false
		}
		if kept.Status == http.StatusGone { // a get that found its key
			return first.Status == http.StatusOK || first.Status == http.StatusGone
		}
		return kept.Status == first.Status && bytes.Equal(kept.Value, first.Value)
	})
}
