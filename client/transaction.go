package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// ErrTransactionConflict matches the error of a transaction that failed because other transactions
// held some of its keys during every attempt. The transaction can be sent again.
var ErrTransactionConflict = errors.New("other transactions hold some of the keys")

const transactionOperation = "transaction"

// Transaction is a group of operations that are executed atomically. If all comparisons of If hold,
// the operations of Then are executed, and otherwise those of Else. A key may appear at most once
// in Then and at most once in Else. Together there may be wire.MaxTransactionKeys comparisons and
// operations.
type Transaction struct {
	If         []Comparison
	Then, Else []Op
}

// TransactionResult is the result of a transaction that was executed.
type TransactionResult struct {
	Succeeded bool     // all comparisons held, and Then was executed
	Results   []Result // one result for each operation of the branch that was executed
	// Replayed means that an earlier attempt executed the transaction, and that its reply was lost.
	// Values that were read are then missing: see ErrValueNotKept. Revisions are known only if one
	// shard has all keys. With the option IdempotencyKey, sums and revisions are missing, too.
	Replayed bool

	reply wire.TransactionReply
}

// Transact executes a transaction. The keys may be in any shards. After a conflict, Transact
// retries until its timeout. A false comparison is not an error: see TransactionResult.Succeeded.
//
// If a reply is lost, the client retries, and the transaction is executed at most once; see
// TransactionResult.Replayed. Options: IdempotencyKey, WriteID.
func (c *Client) Transact(ctx context.Context, t Transaction, list ...Option) (TransactionResult, error) {
	request, invalid := t.request()
	if invalid != nil {
		return TransactionResult{}, invalid
	}
	reply, failure := c.sendTransaction(ctx, request, givenOptions(list))
	if failure != nil {
		return TransactionResult{}, failure
	}
	executed := request.Else
	if reply.Succeeded {
		executed = request.Then
	}
	result := TransactionResult{Succeeded: reply.Succeeded, Replayed: reply.Replayed, reply: reply}
	for i := range executed {
		line := lineOrNotKept(reply.Results, i, executed[i].Op)
		result.Results = append(result.Results, resultOf(&executed[i], &line, nil))
	}
	return result, nil
}

// lineOrNotKept returns the result of operation i. A replayed reply may have no results. Only the
// result of a put is known in that case, because a put in a transaction always stores its value.
func lineOrNotKept(results []wire.BatchResult, i int, operation string) wire.BatchResult {
	switch {
	case i < len(results):
		return results[i]
	case operation == "put":
		return wire.BatchResult{Index: i, Outcome: wire.Applied}
	}
	problem := wire.NewProblem(wire.CodeValueNotKept, ErrValueNotKept.Error())
	return wire.BatchResult{Index: i, Status: problem.Status, Outcome: wire.Applied, Problem: &problem}
}

// request converts the transaction, or returns the error of its first invalid operation.
func (t Transaction) request() (request wire.TransactionRequest, invalid *Error) {
	for _, operation := range slices.Concat(t.Then, t.Else) {
		if invalid := operation.check(); invalid != nil {
			return request, invalid
		}
	}
	for _, comparison := range t.If {
		request.Compare = append(request.Compare, comparison.wire)
	}
	for _, operation := range t.Then {
		request.Then = append(request.Then, operation.line)
	}
	for _, operation := range t.Else {
		request.Else = append(request.Else, operation.line)
	}
	return request, nil
}

// MarshalJSON writes the transaction in the format of the HTTP API. It fails if an operation is
// invalid.
func (t Transaction) MarshalJSON() ([]byte, error) {
	request, invalid := t.request()
	if invalid != nil {
		return nil, invalid
	}
	return json.Marshal(request)
}

// UnmarshalJSON reads a transaction in the format of the HTTP API. It rejects unknown fields.
func (t *Transaction) UnmarshalJSON(text []byte) error {
	var request wire.TransactionRequest
	if err := json.Unmarshal(text, &request); err != nil {
		return err
	}
	*t = Transaction{}
	for _, comparison := range request.Compare {
		t.If = append(t.If, Comparison{comparison})
	}
	for _, line := range request.Then {
		t.Then = append(t.Then, Op{line: line})
	}
	for _, line := range request.Else {
		t.Else = append(t.Else, Op{line: line})
	}
	return nil
}

// MarshalJSON writes the reply of the server, in the format of the HTTP API.
func (r TransactionResult) MarshalJSON() ([]byte, error) { return json.Marshal(r.reply) }

// String describes the result for people.
func (r TransactionResult) String() string {
	return fmt.Sprintf("{Succeeded:%t Replayed:%t Results:%v}", r.Succeeded, r.Replayed, r.Results)
}

func (c *Client) sendTransaction(
	ctx context.Context, transaction wire.TransactionRequest, o options,
) (wire.TransactionReply, *Error) {
	const name = transactionOperation
	if e := o.checkRetry(name, ""); e != nil {
		return wire.TransactionReply{}, e
	}
	if e := o.checkForSeveralKeys(name); e != nil {
		return wire.TransactionReply{}, e
	}
	operations := slices.Concat(transaction.Then, transaction.Else)
	onlyReads := !writes(operations)
	body, err := json.Marshal(transaction)
	if err != nil {
		return wire.TransactionReply{}, refuse(name, "", wire.CodeInvalidRequest, err.Error())
	}
	r := &request{
		operation:  name,
		method:     http.MethodPost,
		path:       "/v1/txn",
		header:     [][2]string{{"Content-Type", "application/json"}},
		body:       body,
		write:      true,
		repeatable: onlyReads,
	}
	if len(operations) > 0 {
		r.firstKey = string(operations[0].Key)
	}
	var answer *reply
	var failure *Error
	if onlyReads && !o.isRepeatable() { // with a write id, a repetition would lack the values
		answer, failure = c.do(ctx, r)
	} else {
		answer, failure = c.doWrite(ctx, r, o)
	}
	if failure != nil {
		return wire.TransactionReply{}, failure
	}
	var reply wire.TransactionReply
	if err := json.Unmarshal(answer.body, &reply); err != nil {
		return reply, &Error{
			Operation: name,
			Outcome:   wire.Unknown,
			Status:    answer.status,
			Detail:    "the reply is not understood",
			Err:       fmt.Errorf("reply: %w", err),
		}
	}
	return reply, nil
}
