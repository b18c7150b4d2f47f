package workload

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// The workloads describe operations with the types of package wire, because their models inspect
// the operations, and because some are also sent as plain HTTP requests. The functions in this file
// send such operations through the typed calls of the Go client.

func sendBatch(
	ctx context.Context, c *client.Client, operations []wire.BatchOperation, options ...client.Option,
) ([]wire.BatchResult, error) {
	results, err := c.Batch(ctx, opsOf(operations), options...)
	lines := make([]wire.BatchResult, len(results))
	for i, result := range results {
		lines[i] = lineOfResult(i, operations[i], result)
	}
	return lines, err
}

func sendTransaction(
	ctx context.Context, c *client.Client, request wire.TransactionRequest, options ...client.Option,
) (reply wire.TransactionReply, err error) {
	transaction := client.Transaction{Then: opsOf(request.Then), Else: opsOf(request.Else)}
	for _, comparison := range request.Compare {
		transaction.If = append(transaction.If, typedComparison(comparison))
	}
	result, err := c.Transact(ctx, transaction, options...)
	if err != nil {
		return reply, err
	}
	// The typed result always has one result for each operation. Only the server's reply shows
	// whether results are missing, or whether there are too many.
	text, _ := json.Marshal(result) // cannot fail: the result was decoded from JSON
	if err := json.Unmarshal(text, &reply); err != nil {
		return reply, err
	}
	reply.Succeeded, reply.Replayed = result.Succeeded, result.Replayed
	executed := request.Else
	if result.Succeeded {
		executed = request.Then
	}
	for i := range min(len(reply.Results), len(executed)) {
		reply.Results[i] = lineOfResult(reply.Results[i].Index, executed[i], result.Results[i])
	}
	return reply, nil
}

func opsOf(operations []wire.BatchOperation) []client.Op {
	ops := make([]client.Op, len(operations))
	for i, o := range operations {
		ops[i] = opOf(o)
	}
	return ops
}

func opOf(o wire.BatchOperation) client.Op {
	key, options := string(o.Key), optionsOf(o)
	switch {
	case o.Op == "get":
		return client.OpGet(key)
	case o.Op == "put":
		return client.OpPut(key, o.Value, options...)
	case o.Op == "delete":
		return client.OpDelete(key, options...)
	case o.Op == "increment":
		return client.OpIncrement(key, o.By, options...)
	case o.Op == "restore":
		item := client.Item{Key: key, Value: o.Value, Revision: o.Revision, ExpiresIn: ttlOf(o), ExpiresAt: o.ExpiresAt}
		return client.OpRestore(item, o.BaseRevision)
	case o.ExpiresAt.IsZero():
		return client.OpSetExpiry(key, ttlOf(o), options...)
	}
	return client.OpSetDeadline(key, o.ExpiresAt, options...)
}

func ttlOf(o wire.BatchOperation) time.Duration {
	return time.Duration(o.TTLMilliseconds) * time.Millisecond
}

func typedComparison(c wire.Comparison) client.Comparison {
	switch key := string(c.Key); {
	case c.Absent:
		return client.KeyAbsent(key)
	case c.Present:
		return client.KeyPresent(key)
	case c.Revision != 0:
		return client.RevisionIs(key, c.Revision)
	case c.Greater != nil:
		return client.NumberAbove(key, *c.Greater)
	case c.Less != nil:
		return client.NumberBelow(key, *c.Less)
	default:
		return client.ValueIs(key, c.Value)
	}
}

func lineOfResult(index int, o wire.BatchOperation, r client.Result) wire.BatchResult {
	line := wire.BatchResult{Index: index, Status: http.StatusOK, Outcome: r.Outcome, Revision: r.Revision}
	value, err := r.Value()
	line.Value, line.HasValue = value, err == nil
	switch failure, hasFailed := errors.AsType[*client.Error](r.Err); {
	case hasFailed:
		line.Status, line.Problem = failure.Status, failure.Problem
		if failure.Problem == nil && failure.Code != "" { // the client has refused the operation
			line.Problem = new(wire.NewProblem(failure.Code, failure.Detail))
		}
	case r.Created:
		line.Status = http.StatusCreated
	case o.Op == "delete":
		line.Status = http.StatusNoContent
	}
	return line
}
