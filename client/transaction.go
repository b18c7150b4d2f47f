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
// Option: IdempotencyKey. Without an idempotency key, a transaction that writes has an unknown
// outcome if its reply is lost. With an idempotency key, which Config.AutoIdempotency also
// provides, the client retries and the transaction is executed at most once. The reply to such a
// retry contains no results; see wire.TransactionReply.Replayed.
func (c *Client) Transact(
	ctx context.Context, transaction wire.TransactionRequest, list ...Option,
) (wire.TransactionReply, error) {
	const name = transactionOperation
	o := c.optionsOf(list)
	if e := o.checkIdempotencyKey(name, ""); e != nil {
		return wire.TransactionReply{}, e
	}
	if e := o.checkForSeveralKeys(name); e != nil {
		return wire.TransactionReply{}, e
	}
	// A read-only transaction is safe to retry without an idempotency key. It gets no automatic
	// one, because a replayed reply would lack the results.
	onlyReads := !slices.ContainsFunc(slices.Concat(transaction.Then, transaction.Else),
		func(o wire.BatchOperation) bool { return o.Op != "get" })
	if o.idempotencyKey == "" && c.config.AutoIdempotency && !onlyReads {
		Once()(&o)
	}
	body, err := json.Marshal(transaction)
	if err != nil {
		return wire.TransactionReply{}, refuse(name, "", wire.CodeInvalidRequest, err.Error())
	}
	r := &request{
		operation:      name,
		method:         http.MethodPost,
		path:           "/v1/txn",
		header:         [][2]string{{"Content-Type", "application/json"}},
		body:           body,
		write:          true,
		idempotencyKey: o.idempotencyKey,
		repeatable:     onlyReads || o.idempotencyKey != "",
	}
	answer, failure := c.do(ctx, r)
	if failure != nil {
		return wire.TransactionReply{}, o.withEarlierCalls(failure)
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
