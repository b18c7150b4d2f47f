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

// ErrTransactionConflict matches the error of a transaction whose keys others held all the time. It
// can be sent again.
var ErrTransactionConflict = errors.New("other transactions hold some of the keys")

const transactionOperation = "transaction"

// Transact executes a transaction as a whole: see wire.TransactionRequest. The keys may be in any
// shards. After a conflict it tries again until its time is over. Option: IdempotencyKey. Without
// one, a transaction that writes ends as unknown if its reply was lost. With one (also by
// AutoIdempotency) it runs once, but after a lost reply there are no results: see
// wire.TransactionReply.Replayed.
func (c *Client) Transact(ctx context.Context, transaction wire.TransactionRequest, list ...Option) (wire.TransactionReply, error) {
	const name = transactionOperation
	o := c.optionsOf(list)
	if e := o.checkIdempotencyKey(name, ""); e != nil {
		return wire.TransactionReply{}, e
	}
	if e := o.checkForSeveralKeys(name); e != nil {
		return wire.TransactionReply{}, e
	}
	// reads can be repeated, and so their results are never missing
	onlyReads := !slices.ContainsFunc(slices.Concat(transaction.Then, transaction.Else), func(o wire.BatchOperation) bool { return o.Op != "get" })
	if o.idempotencyKey == "" && c.config.AutoIdempotency && !onlyReads {
		Once()(&o)
	}
	body, err := json.Marshal(transaction)
	if err != nil {
		return wire.TransactionReply{}, refuse(name, "", wire.CodeInvalidRequest, err.Error())
	}
	r := &request{operation: name, method: http.MethodPost, path: "/v1/txn", header: [][2]string{{"Content-Type", "application/json"}},
		body: body, write: true, idempotencyKey: o.idempotencyKey, repeatable: onlyReads || o.idempotencyKey != ""}
	answer, failure := c.do(ctx, r)
	if failure != nil {
		return wire.TransactionReply{}, o.withEarlierCalls(failure)
	}
	var reply wire.TransactionReply
	if err := json.Unmarshal(answer.body, &reply); err != nil {
		return reply, &Error{Operation: name, Outcome: wire.Unknown, Status: answer.status, Detail: "the reply is not understood", Err: fmt.Errorf("reply: %w", err)}
	}
	return reply, nil
}
