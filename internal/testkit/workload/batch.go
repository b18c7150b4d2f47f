package workload

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// maxBatch is the largest number of operations in one batch.
const maxBatch = 8

// batch sends some operations in one request. In the history, each is an operation of its own that
// lasts as long as the whole request.
func (w *worker) batch(timeout time.Duration) {
	list := w.nextBatch()
	numbers := make([]uint64, len(list))
	lines := make([]wire.BatchOperation, len(list))
	for i := range list {
		lines[i] = batchLine(list[i])
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for i, o := range list {
		numbers[i] = w.recorder.Called(o)
	}
	results, err := sendBatch(ctx, w.writeClient(), lines, client.OnlyThisCall())
	for i, o := range list {
		recordLine(o, results[i])
		w.recorder.Returned(numbers[i], o)
		w.remember(o)
		problem := results[i].Problem
		if problem != nil && (isUnexpectedCode(problem.Code) || (w.FullTimeout && o.Output.Result == "")) {
			w.reportUnexpected(ValidRequest.errorf("a well formed line of a batch, %s, was refused: %s",
				o, problem.Detail))
		}
	}
	if isUnexpected(err) || (w.FullTimeout && err != nil) {
		w.reportUnexpected(ValidRequest.errorf("a well formed batch was refused: %v", err))
	}
	if late := outOfOrder(list); late != nil {
		w.reportUnexpected(
			BatchOrder.errorf("%s took effect before an operation on the key that stood before it in its batch", late))
	}
}

// nextBatch generates the operations of a batch. In about half of the batches, no key occurs twice
// and all writes have idempotency keys, so that the Go client may retry the batch.
func (w *worker) nextBatch() []*lin.Operation {
	list := make([]*lin.Operation, 2+w.random.IntN(maxBatch-1))
	if w.random.IntN(2) == 0 {
		for i := range list {
			list[i] = w.nextInBatch(w.Keys[w.random.IntN(len(w.Keys))])
		}
		return list
	}
	list = list[:min(len(list), len(w.Keys))]
	order := w.random.Perm(len(w.Keys))
	for i := range list {
		list[i] = w.nextInBatch(w.Keys[order[i]])
		w.makeRepeatable(list[i])
	}
	return list
}

// nextInBatch generates an operation that a batch may contain. That excludes listings, and reads
// that are not linearizable.
func (w *worker) nextInBatch(key string) *lin.Operation {
	o := w.nextOn(key)
	if o.Kind == lin.List {
		o.Key, o.Listing = key, nil
		o.Kind = lin.Get
	}
	if o.Kind == lin.Get {
		o.Input.Consistency = ""
	}
	return o
}

func batchLine(o *lin.Operation) wire.BatchOperation {
	line := wire.BatchOperation{
		Op:             "put",
		Key:            []byte(o.Key),
		Value:          []byte(o.Input.Value),
		IdempotencyKey: o.Input.IdempotencyKey,
	}
	switch o.Kind {
	case lin.Get:
		line.Op, line.Value = "get", nil
	case lin.Delete:
		line.Op, line.Value = "delete", nil
		if o.Input.Revision != 0 {
			line.IfRevision = new(o.Input.Revision)
		}
	case lin.Create:
		line.IfAbsent = true
	case lin.Update:
		line.IfPresent = true
	case lin.CAS:
		line.IfRevision = new(o.Input.Revision)
	}
	return line
}

// recordLine stores the result of one line of a batch in the corresponding operation of the
// history.
func recordLine(o *lin.Operation, result wire.BatchResult) {
	if problem := result.Problem; problem != nil {
		recordOutcome(o, wire.Receipt{}, &client.Error{
			Outcome: result.Outcome,
			Code:    problem.Code,
			Status:  result.Status,
			Problem: problem,
		})
		return
	}
	o.Outcome = lin.Outcome(result.Outcome)
	if o.Outcome == lin.Applied {
		o.Output = lin.Output{Result: lin.OK, Value: string(result.Value), Revision: result.Revision}
	}
}

// outOfOrder returns the first operation whose revision contradicts the order of the batch, or nil.
// Operations on one key take effect in the order of the batch, and the revisions of a key only
// grow.
func outOfOrder(list []*lin.Operation) *lin.Operation {
	last := map[string]uint64{}
	for _, o := range list {
		told := o.Output.Revision
		if told == 0 { // no revision, or the key is absent: it may have been deleted in between
			continue
		}
		made := o.Kind != lin.Get && o.Output.Result == lin.OK
		if told < last[o.Key] || (made && told == last[o.Key]) {
			return o
		}
		last[o.Key] = told
	}
	return nil
}
