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

// Transact executes a transaction atomically; see wire.TransactionRequest. The keys may be in any
// shards. After a conflict, Transact retries until its timeout.
//
// If a reply is lost, the client retries, and the transaction is executed at most once. The reply
// to such a retry lacks the values that the transaction has read; see wire.TransactionReply.
// Option: IdempotencyKey.
func (c *Client) Transact(
	ctx context.Context, transaction wire.TransactionRequest, list ...Option,
) (wire.TransactionReply, error) {
	const name = transactionOperation
	o := c.optionsOf(list)
	if e := o.checkRetry(name, ""); e != nil {
		return wire.TransactionReply{}, e
	}
	if e := o.checkForSeveralKeys(name); e != nil {
		return wire.TransactionReply{}, e
	}
	onlyReads := !slices.ContainsFunc(slices.Concat(transaction.Then, transaction.Else),
		func(o wire.BatchOperation) bool { return o.Op != "get" })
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
