package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// result is the reply to an operation on one key, in whichever way it was sent.
type result struct {
	client.Item
	outcome wire.Outcome
	code    wire.Code
	status  int // HTTP status; only 201 (Created) is reliably set

	hasExpiry       bool // Item includes the key's expiry
	isFirst         bool // the reply says that it is not replayed
	mayLackRevision bool // the reply may omit the revision, as that of a transaction may
}

// isAnswer reports whether the operation was executed, or refused because of the key's state.
func (r result) isAnswer() bool {
	refusals := []wire.Code{wire.CodeNotFound, wire.CodePreconditionFailed, wire.CodeNotANumber, wire.CodeNumberRange}
	return r.outcome == wire.Applied || (r.outcome == wire.NotApplied && slices.Contains(refusals, r.code))
}

// found returns the item that a get returned, or nil if the get returned an error code.
func (r result) found() *client.Item {
	if r.code != "" {
		return nil
	}
	return &r.Item
}

func (r result) String() string {
	return fmt.Sprintf("%s, status %d, code %q, %s", r.outcome, r.status, r.code, describe(&r.Item))
}

func describeOperation(o wire.BatchOperation) string {
	const most = 40
	o.Key, o.Value = o.Key[:min(most, len(o.Key))], o.Value[:min(most, len(o.Value))]
	text, _ := o.MarshalJSON() // cannot fail: o has only strings and numbers
	return string(text)
}

func resultOfLine(line wire.BatchResult) result {
	r := result{
		Item:    client.Item{Value: line.Value, Revision: line.Revision},
		outcome: line.Outcome,
		status:  line.Status,
	}
	if line.Problem != nil {
		r.code, r.Revision = line.Problem.Code, line.Problem.Revision
	}
	return r
}

func resultOfError(err error) result {
	e, ok := errors.AsType[*client.Error](err)
	// for example, an increment that was applied but did not return its sum
	if !ok || (e.Outcome == wire.Applied && e.Code == "") {
		return result{outcome: wire.Unknown}
	}
	r := result{outcome: e.Outcome, code: e.Code, status: e.Status}
	if e.Problem != nil {
		r.Revision = e.Problem.Revision
	}
	return r
}

// sender sends operations in one of the ways that the API offers. The outcomes describe only this
// call, and not earlier calls with the same write id or idempotency key.
type sender func(*client.Client, []wire.BatchOperation) []result

func sendAsBatch(c *client.Client, operations []wire.BatchOperation) []result {
	lines, err := sendBatch(context.Background(), c, operations, client.OnlyThisCall())
	if isUnexpected(err) {
		return slices.Repeat([]result{resultOfError(err)}, len(operations))
	}
	results := make([]result, len(operations))
	for i, line := range lines {
		results[i] = resultOfLine(line)
	}
	return results
}

// sendAsCalls makes all calls at the same time, so that the client can auto-batch them.
func sendAsCalls(c *client.Client, operations []wire.BatchOperation) []result {
	results := make([]result, len(operations))
	var calls sync.WaitGroup
	for i, o := range operations {
		calls.Go(func() { results[i] = call(c, o) })
	}
	calls.Wait()
	return results
}

func get(c *client.Client, key string, options ...client.Option) result {
	item, err := c.Get(context.Background(), key, options...)
	if err != nil {
		return resultOfError(err)
	}
	return result{Item: item, outcome: wire.Applied, hasExpiry: true}
}

func call(c *client.Client, o wire.BatchOperation) result {
	ctx, key, options := context.Background(), string(o.Key), optionsOf(o)
	var written client.Written
	var err error
	r := result{outcome: wire.Applied}
	switch {
	case o.Op == "get":
		return get(c, key, client.Consistency(wire.Linearizable))
	case o.Op == "put":
		written, err = c.Put(ctx, key, o.Value, options...)
	case o.Op == "delete":
		written, err = c.Delete(ctx, key, options...)
	case o.Op == "increment":
		var n int64
		n, written, err = c.Increment(ctx, key, o.By, options...)
		r.Value = strconv.AppendInt(nil, n, 10)
	case o.ExpiresAt.IsZero():
		written, err = c.SetExpiry(ctx, key, ttlOf(o), options...)
	default:
		written, err = c.SetDeadline(ctx, key, o.ExpiresAt, options...)
	}
	if err != nil {
		return resultOfError(err)
	}
	if written.Created {
		r.status = http.StatusCreated
	}
	r.Revision, r.ExpiresIn, r.ExpiresAt = written.Revision, written.ExpiresIn, written.ExpiresAt
	r.hasExpiry, r.isFirst = !written.Replayed, !written.Replayed
	return r
}

// retry is the write id or the idempotency key that a client gives to a write. If it has neither,
// the Go client chooses a write id itself.
type retry struct {
	writeID        wire.WriteID
	idempotencyKey string
}

func retryOf(o wire.BatchOperation) retry { return retry{o.WriteID, o.IdempotencyKey} }

func (r retry) isSet() bool { return r != retry{} }

func (r retry) String() string {
	if r.writeID.IsZero() {
		return strconv.Quote(r.idempotencyKey)
	}
	return r.writeID.String()
}

func (r retry) options() []client.Option {
	switch {
	case !r.writeID.IsZero():
		return []client.Option{client.WriteID(r.writeID), client.OnlyThisCall()}
	case r.idempotencyKey != "":
		return []client.Option{client.IdempotencyKey(r.idempotencyKey), client.OnlyThisCall()}
	}
	return nil
}

func optionsOf(o wire.BatchOperation) []client.Option {
	options := retryOf(o).options()
	switch {
	case o.IfAbsent:
		options = append(options, client.IfAbsent())
	case o.IfPresent:
		options = append(options, client.IfPresent())
	case o.IfRevision != nil:
		options = append(options, client.IfRevision(*o.IfRevision))
	}
	switch {
	case o.Op == "expiry": // SetExpiry and SetDeadline take the expiry as an argument
	case o.TTLMilliseconds > 0:
		options = append(options, client.TTL(ttlOf(o)))
	case !o.ExpiresAt.IsZero():
		options = append(options, client.ExpiresAt(o.ExpiresAt))
	}
	if o.Min != nil {
		options = append(options, client.Min(*o.Min))
	}
	if o.Max != nil {
		options = append(options, client.Max(*o.Max))
	}
	return options
}
