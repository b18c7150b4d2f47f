package kv

import (
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Transaction is a valid request for a transaction.
type Transaction struct {
	Compare    []store.Comparison
	Then, Else []Request
	Keys       [][]byte // each once, in the order of the request

	IdempotencyKey string
	Hash           []byte // of the body: the same request has the same one
}

// Refusal is the error of a transaction, or of an operation in one, that was not executed.
func Refusal(result store.Result) *wire.Error {
	_, code := statusOf(result.Code)
	detail := writeDetail(&Request{}, result)
	if code == wire.CodeTransactionConflict {
		detail = "other transactions hold some of the keys, and nothing was executed: try again after a short random pause"
	}
	return wire.Errorf(code, "%s", detail)
}

// OperationReply is the reply to one operation of a transaction that was executed.
func OperationReply(req *Request, o *store.OperationResult) Reply {
	if req.Operation == Get {
		row := store.Row{}
		if o.Row != nil {
			row = *o.Row
		}
		return ReadReply(req, row, o.Row != nil, Receipt{})
	}
	return WriteReply(req, o.Result)
}
