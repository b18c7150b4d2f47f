package random

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// padding fills long values. It is not valid UTF-8.
const padding = "\xfe"

// repeatWithin is how long after the start of a write its caller may repeat the write.
const repeatWithin = 100 * time.Second

// makeCall makes one call, and records it in the ledger.
func (w *world) makeCall(app *application, plan callPlan) {
	c := &call{app: app, plan: plan, isCalm: isClosed(w.front.repaired)}
	switch plan.Kind {
	case singleCall:
		line := w.lineOf(plan.Operations[0])
		w.callAndRepeat(c, signatureOf(line), line.Op != "get",
			func(ctx context.Context, options []client.Option) (answer, error) {
				return callSingle(ctx, app.Client, line, append(options, optionsOf(line)...))
			})
	case transactionCall:
		request, transaction := w.transactionOf(plan)
		w.callAndRepeat(c, signatureOfTransaction(request), writes(request),
			func(ctx context.Context, options []client.Option) (answer, error) {
				done, err := app.Transact(ctx, transaction, options...)
				var results []answer
				for _, result := range done.Results {
					results = append(results, answerInResult(result))
				}
				return transactionAnswer(done.Succeeded, done.Replayed, results), err
			})
	case batchCall:
		w.callBatch(c)
	case listCall:
		w.callList(c)
	case deletePrefixCall:
		w.callAndRepeat(c, "delete prefix "+plan.List.Prefix, true,
			func(ctx context.Context, _ []client.Option) (answer, error) {
				deleted, err := app.DeletePrefix(ctx, plan.List.Prefix, nil)
				return answer{revision: deleted}, err
			})
	}
}

// run calls f with the context that the plan asks for, and records when f ran.
func (c *call) run(f func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if c.plan.Cancels {
		defer time.AfterFunc(c.plan.Patience, cancel).Stop()
	} else if c.plan.Patience > 0 {
		ctx, cancel = context.WithTimeout(ctx, c.plan.Patience)
		defer cancel()
	}
	c.began = now()
	c.err = f(ctx)
	c.ended = now()
}

// callAndRepeat makes a call that has one operation. If the outcome is unknown and the plan says
// so, it repeats the operation in a second call, with what the error of the first call offers.
func (w *world) callAndRepeat(
	c *call, signature string, isWrite bool, f func(context.Context, []client.Option) (answer, error),
) {
	o := w.ledger.claim(c, signature, isWrite)
	if o == nil {
		return
	}
	defer w.ledger.finish(o)
	var options []client.Option
	if isWrite && c.plan.IdempotencyKey {
		o.mayHaveEarlierCall = true
		options = []client.Option{client.IdempotencyKey(fmt.Sprint("once-", w.unique.Add(1)))}
	}
	perform := func(ctx context.Context) error {
		o.answer, o.err = f(ctx, options)
		return o.err
	}
	c.run(perform)
	failure, left := asError(o.err), c.began+repeatWithin-now()
	if !isWrite || !c.plan.Repeats || failure.Outcome != wire.Unknown || left < time.Second {
		return
	}
	if !failure.WriteID.IsZero() {
		options = []client.Option{client.WriteID(failure.WriteID)}
	} else if failure.IdempotencyKey == "" {
		return
	}
	pause(2 * transit) // the last request of the first call may still be on its way
	c = &call{app: c.app, plan: callPlan{Kind: c.plan.Kind, Operations: c.plan.Operations, Patience: left}}
	o = w.ledger.repeat(c, o)
	defer w.ledger.finish(o)
	c.run(perform)
}

func (w *world) callBatch(c *call) {
	var operations []*operation
	var batch []client.Op
	for _, plan := range c.plan.Operations {
		line := w.lineOf(plan)
		o := w.ledger.claim(c, signatureOf(line), line.Op != "get")
		if o == nil {
			continue
		}
		defer w.ledger.finish(o)
		if o.key = plan.Key; o.isWrite && c.plan.IdempotencyKey {
			o.mayHaveEarlierCall, line.IdempotencyKey = true, fmt.Sprint("once-", w.unique.Add(1))
		}
		operations, batch = append(operations, o), append(batch, opOf(line))
	}
	c.run(func(ctx context.Context) error {
		results, err := c.app.Batch(ctx, batch)
		for i, result := range results {
			o := operations[i]
			o.answer, o.err = answerInResult(result), result.Err
			if result.Key != o.key || result.Outcome != client.OutcomeOf(result.Err) {
				w.report.add("the result of %s has the key %q and the outcome %s: %v",
					o.signature, result.Key, result.Outcome, result.Err)
			}
		}
		return err
	})
}

func (w *world) callList(c *call) {
	l := &listing{call: c}
	c.run(func(ctx context.Context) error {
		for item, err := range c.app.List(ctx, c.plan.List) {
			if err != nil {
				return err
			}
			l.items = append(l.items, item)
		}
		return nil
	})
	w.ledger.addListing(l)
}

// lineOf completes an operation with a value that no other operation has, and with the revision
// that its key has now.
func (w *world) lineOf(plan operationPlan) wire.BatchOperation {
	line, number := wire.BatchOperation{Op: plan.Op, Key: []byte(plan.Key)}, w.unique.Add(1)
	switch plan.Op {
	case "get":
		return line
	case "put":
		line.Value = append(strconv.AppendInt(nil, number, 10), bytes.Repeat([]byte(padding), plan.Padding)...)
	case "increment":
		line.By = number
		if bound := 2 * number; plan.Bound == "min" {
			line.Min = &bound
		} else if plan.Bound == "max" {
			line.Max = &bound
		}
	}
	line.IfAbsent = plan.Condition == "absent" && (plan.Op == "put" || plan.Op == "increment")
	line.IfPresent = plan.Condition == "present"
	if plan.Condition == "revision" {
		line.IfRevision = new(max(1, w.changes.latest(plan.Key).revision))
	}
	switch {
	case plan.Op == "delete":
	case plan.AsDeadline:
		line.ExpiresAt = time.Now().Add(plan.Lifetime).Truncate(time.Millisecond)
	default:
		line.TTLMilliseconds = uint64(plan.Lifetime.Milliseconds())
	}
	return line
}

// transactionOf returns a transaction as the server must get it, and as the client takes it.
func (w *world) transactionOf(plan callPlan) (request wire.TransactionRequest, transaction client.Transaction) {
	for _, p := range plan.If {
		expected, given := wire.Comparison{Key: []byte(p.Key)}, client.KeyPresent(p.Key)
		switch p.Condition {
		case "absent":
			expected.Absent, given = true, client.KeyAbsent(p.Key)
		case "revision":
			expected.Revision = max(1, w.changes.latest(p.Key).revision)
			given = client.RevisionIs(p.Key, expected.Revision)
		default:
			expected.Present = true
		}
		request.Compare, transaction.If = append(request.Compare, expected), append(transaction.If, given)
	}
	request.Then, transaction.Then = w.branchOf(plan.Operations)
	request.Else, transaction.Else = w.branchOf(plan.Else)
	return request, transaction
}

func (w *world) branchOf(plans []operationPlan) (lines []wire.BatchOperation, operations []client.Op) {
	for _, plan := range plans {
		if !slices.ContainsFunc(operations, func(o client.Op) bool { return o.Key() == plan.Key }) {
			plan.Condition = ""
			line := w.lineOf(plan)
			lines, operations = append(lines, line), append(operations, opOf(line))
		}
	}
	return lines, operations
}

func ttlOf(line wire.BatchOperation) time.Duration {
	return time.Duration(line.TTLMilliseconds) * time.Millisecond
}

func optionsOf(line wire.BatchOperation) (options []client.Option) {
	add := func(applies bool, option client.Option) {
		if applies {
			options = append(options, option)
		}
	}
	add(line.IfAbsent, client.IfAbsent())
	add(line.IfPresent, client.IfPresent())
	add(line.IfRevision != nil, client.IfRevision(orZero(line.IfRevision)))
	add(line.Min != nil, client.Min(orZero(line.Min)))
	add(line.Max != nil, client.Max(orZero(line.Max)))
	add(line.Op != "expiry" && line.TTLMilliseconds != 0, client.TTL(ttlOf(line)))
	add(line.Op != "expiry" && !line.ExpiresAt.IsZero(), client.ExpiresAt(line.ExpiresAt))
	add(line.IdempotencyKey != "", client.IdempotencyKey(line.IdempotencyKey))
	return options
}

func opOf(line wire.BatchOperation) client.Op {
	key, options := string(line.Key), optionsOf(line)
	switch {
	case line.Op == "get":
		return client.OpGet(key)
	case line.Op == "put":
		return client.OpPut(key, line.Value, options...)
	case line.Op == "delete":
		return client.OpDelete(key, options...)
	case line.Op == "increment":
		return client.OpIncrement(key, line.By, options...)
	case line.ExpiresAt.IsZero():
		return client.OpSetExpiry(key, ttlOf(line), options...)
	}
	return client.OpSetDeadline(key, line.ExpiresAt, options...)
}

func callSingle(
	ctx context.Context, c *client.Client, line wire.BatchOperation, options []client.Option,
) (result answer, err error) {
	var written client.Written
	switch key := string(line.Key); {
	case line.Op == "get":
		item, err := c.Get(ctx, key)
		result = answer{revision: item.Revision, value: string(item.Value), receipt: item.Receipt}
		return result.withExpiry(item.ExpiresIn, item.ExpiresAt), err
	case line.Op == "put":
		written, err = c.Put(ctx, key, line.Value, options...)
	case line.Op == "delete":
		written, err = c.Delete(ctx, key, options...)
	case line.Op == "increment":
		var sum int64
		sum, written, err = c.Increment(ctx, key, line.By, options...)
		result.value = strconv.FormatInt(sum, 10)
	case line.ExpiresAt.IsZero():
		written, err = c.SetExpiry(ctx, key, ttlOf(line), options...)
	default:
		written, err = c.SetDeadline(ctx, key, line.ExpiresAt, options...)
	}
	result.revision, result.created = written.Revision, written.Created
	result.replayed, result.receipt = written.Replayed, written.Receipt
	return result.withExpiry(written.ExpiresIn, written.ExpiresAt), err
}

func answerInResult(result client.Result) answer {
	if result.Err != nil {
		return answerInError(result.Err)
	}
	value, _ := result.Value() // only gets and increments have a value
	return answer{revision: result.Revision, value: string(value), created: result.Created}
}

func answerInError(err error) answer {
	failure := asError(err)
	return answer{code: failure.Code, revision: orZero(failure.Problem).Revision}
}

// asError returns the *client.Error in err, or an empty one.
func asError(err error) *client.Error {
	failure := &client.Error{}
	errors.As(err, &failure)
	return failure
}
