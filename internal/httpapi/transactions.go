package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// transactionHandlers serves the writes of many keys, and the look-up of idempotency keys.
type transactionHandlers struct {
	service       kv.Service
	budget        *budget.Budget
	maxValueBytes int64
}

func (h transactionHandlers) transact(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a transaction"); err != nil {
		return err
	}
	held := h.budget.Holder()
	defer held.Close()
	request, err := readTransaction(w, req, h.maxValueBytes, held)
	if err != nil {
		return err
	}
	reserve := httpio.Reserver(held)
	request.Reserve = func(valueBytes int64) error {
		// Include the memory for the reply, so that a request is refused before its values are
		// transferred. The values are those of both lists, of which the reply has only one.
		return reserve(max(valueBytes, replyBytesPerValueByte*min(valueBytes, store.MaxTransactionReads)))
	}
	reply, err := h.service.Transact(req.Context(), &request)
	if err != nil {
		return err
	}
	body, size := transactionBody(&request, reply)
	// a transaction that may have written must report its result, even over budget
	if err := reserve(size); err != nil && request.OnlyReads() {
		return err
	}
	return httpio.WriteJSON(w, body)
}

// replyBytesPerValueByte accounts for a value and its copy in the JSON text of the reply.
const replyBytesPerValueByte = 2

// transactionBody returns the body of a reply, and about how many bytes of memory it takes.
func transactionBody(request *kv.Transaction, reply kv.TransactionReply) (body wire.TransactionReply, size int64) {
	executed := request.Else
	if reply.Succeeded {
		executed = request.Then
	}
	body = wire.TransactionReply{
		Succeeded: reply.Succeeded,
		Replayed:  reply.Replayed,
		Results:   make([]wire.BatchResult, len(reply.Results)),
	}
	for i := range reply.Results {
		body.Results[i] = batchResult(i, executed[i].Operation, &reply.Results[i])
		size += replyBytesPerValueByte * int64(len(body.Results[i].Value))
	}
	return body, size
}

// deletePrefix deletes all keys with a prefix. If it fails after deleting some keys, the reply
// holds both their number and the error.
func (h transactionHandlers) deletePrefix(w http.ResponseWriter, req *http.Request) error {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a delete of many keys", "prefix")
	if err != nil {
		return err
	}
	prefix := values.Get("prefix")
	switch {
	case prefix == "":
		return wire.Invalid("prefix is missing: say how the keys begin that are to be deleted")
	case len(prefix) > wire.MaxKeyBytes:
		return wire.Errorf(wire.CodeKeyTooLong, "the prefix has %d bytes: keys have at most %d",
			len(prefix), wire.MaxKeyBytes)
	case hasRetryHeader(req.Header), len(req.Header["If-Match"])+len(req.Header["If-None-Match"]) > 0:
		return wire.Invalid("a delete by prefix takes no condition, no %s and no %s: it can be repeated",
			wire.HeaderIdempotencyKey, wire.HeaderWriteID)
	}
	deleted, err := h.service.DeletePrefix(req.Context(), []byte(prefix))
	if err != nil && deleted == 0 {
		return err
	}
	reply := wire.PrefixDeleted{Deleted: deleted, Complete: err == nil}
	if err != nil {
		reply.Problem = wire.AsError(err).Problem()
	}
	return httpio.WriteJSON(w, reply)
}

func (h transactionHandlers) findOperation(w http.ResponseWriter, req *http.Request) (err error) {
	var q kv.OperationQuery
	q.IdempotencyKey = strings.TrimPrefix(req.URL.Path, pathOperations)
	if err := wire.CheckIdempotencyKey(q.IdempotencyKey); err != nil {
		return wire.Invalid("%v", err)
	}
	if q.Slot, err = slotOf(req); err != nil {
		return err
	}
	found, err := h.service.FindOperation(req.Context(), q)
	if err != nil {
		return err
	}
	if found == nil { // "not found" is a valid answer, so it is not counted as an error
		wire.NewProblem(wire.CodeNoSuchOperation, "the request may still be on its way, or be forgotten: "+
			"this does not mean that it was not applied; read the key, or repeat the request under the same "+
			"Idempotency-Key").Write(w)
		return nil
	}
	writeReceipt(w, found.Receipt)
	return httpio.WriteJSON(w, operationBody(q.IdempotencyKey, found))
}

// slotOf parses the query parameter slot. It returns nil if the parameter is absent, which means
// all slots.
func slotOf(req *http.Request) (*store.Slot, error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "the look-up of an operation", "slot")
	if err != nil || !values.Has("slot") {
		return nil, err
	}
	slot, err := strconv.Atoi(values.Get("slot"))
	if err != nil || slot < 0 || slot >= store.SlotCount {
		return nil, wire.Invalid("slot %q is not a number from 0 to %d", values.Get("slot"), store.SlotCount-1)
	}
	return new(store.Slot(slot)), nil
}

func operationBody(key string, row *kv.OperationRecord) wire.IdempotencyResult {
	status := statusOf(new(kv.WriteReply(&kv.Request{}, store.Result{Code: row.Result.Code})))
	outcome := wire.NotApplied
	if row.Result.Code.Applied() {
		outcome = wire.Applied
	}
	var succeeded *bool
	if code := row.Result.Code; code == store.ExecutedThen || code == store.ExecutedElse {
		succeeded = new(code == store.ExecutedThen)
	}
	return wire.IdempotencyResult{
		Succeeded:      succeeded,
		IdempotencyKey: key,
		Outcome:        outcome,
		Status:         status,
		Revision:       uint64(row.Result.Revision),
		Shard:          row.Receipt.Shard,
		Slot:           uint8(row.Slot),
		Time:           time.UnixMilli(int64(row.Time)).UTC(),
	}
}
