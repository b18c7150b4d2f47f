package workload

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// judgment checks the reply to a request against the model, and changes the model. It is separate
// from sending, so that concurrent requests can be judged in both orders.
type judgment = func() error

func (o *owner) writeOne() {
	k := o.drawKeys(1)[0]
	if o.random.IntN(4) == 0 {
		defer o.abandonWrite(k)()
	}
	called := time.Now()
	o.execute(WriteResult, sendAsCalls, o.drawCall(k, false))
	o.writeTime = min(time.Since(called), 50*time.Millisecond)
}

// abandonWrite starts a write to another key in the same slot as k, and cancels it halfway. The
// cancellation must not affect other requests that share queues and streams with that write.
func (o *owner) abandonWrite(k *ownedKey) (wait func()) {
	ctx, giveUp := context.WithCancel(context.Background())
	time.AfterFunc(time.Duration((0.2+0.6*o.random.Float64())*float64(o.writeTime)), giveUp)
	var sending sync.WaitGroup
	sending.Go(func() {
		_, err := o.own.Put(ctx, applicationPrefix+"abandoned-"+k.name[len(k.name)-1:], nil)
		o.check(err)
	})
	time.Sleep(o.writeTime / 20) // let the abandoned write start before the caller's write
	return sending.Wait
}

// callTogether makes many concurrent calls, so that the Go client combines some of them into an
// auto-batch.
func (o *owner) callTogether() {
	var operations []wire.BatchOperation
	reads := o.random.IntN(3) == 0
	for _, k := range o.drawKeys(10) {
		op := o.drawCall(k, false)
		if reads {
			op = wire.BatchOperation{Op: "get", Key: op.Key}
		}
		operations = append(operations, op)
	}
	o.execute(AutoBatchResult, sendAsCalls, operations...)
}

// sendBatch sends a batch in which keys may occur several times.
func (o *owner) sendBatch() {
	keys := o.drawKeys(1 + o.random.IntN(6))
	for range oneOf(o.random, 0, 0, 2, 5) {
		keys = append(keys, oneOf(o.random, keys...))
	}
	var operations []wire.BatchOperation
	for _, k := range keys {
		operations = append(operations, o.drawCall(k, true))
	}
	o.execute(BatchOrder, sendAsBatch, operations...)
}

// sendSequenced sends a batch whose writes all have the same writer, as kvorum import does. It
// changes the writer after a failure.
func (o *owner) sendSequenced() {
	var operations []wire.BatchOperation
	for _, k := range o.drawKeys(1 + o.random.IntN(6)) {
		op := o.drawCall(k, false)
		o.stream = client.NextWriteID(o.stream)
		op.WriteID, op.IdempotencyKey = o.stream, ""
		operations = append(operations, op)
	}
	if !o.execute(BatchOrder, sendAsBatch, operations...) {
		o.stream = wire.WriteID{}
	}
}

// execute sends operations and checks their results. It reports whether all were answered.
func (o *owner) execute(promise Promise, send sender, operations ...wire.BatchOperation) (isComplete bool) {
	called := time.Now()
	results := send(o.own, operations)
	o.resolve(send, operations, results)
	isComplete = true
	for i, op := range operations {
		k, r := o.keys[string(op.Key)], results[i]
		if isUnexpectedCode(r.code) {
			o.Broken(ValidRequest.errorf("%s got %s", describeOperation(op), r))
		}
		o.report(k.apply(promise, op, r, called))
		if !r.isAnswer() {
			isComplete = false
			continue
		}
		o.succeededIf(!k.isUnknown, Modeled)
		if retryOf(op).isSet() {
			o.repeats = append(o.repeats, repeat{called, func() { o.repeatWrite(op, r) }})
		}
	}
	return isComplete
}

// resolve retries the writes that have an unknown outcome and a write id or idempotency key, and
// stores the answers in results. It skips keys that occur more than once, because a retry could
// change the order of their operations.
func (o *owner) resolve(send sender, operations []wire.BatchOperation, results []result) {
	count := map[string]int{}
	for _, op := range operations {
		count[string(op.Key)]++
	}
	for i, op := range operations {
		if results[i].outcome != wire.Unknown || !retryOf(op).isSet() || count[string(op.Key)] > 1 {
			continue
		}
		r := send(o.own, operations[i:i+1])[0]
		if !r.isAnswer() {
			return
		}
		results[i] = r
	}
}

func (o *owner) deletePrefix() {
	prefix, called := o.drawPrefix(), time.Now()
	count, err := o.own.DeletePrefix(context.Background(), prefix, nil)
	if o.check(err); client.OutcomeOf(err) == wire.NotApplied {
		return
	}
	o.deleted = append(o.deleted, prefix)
	most := uint64(0)
	for _, k := range o.keysWith(prefix) {
		if k.isUnknown = k.isUnknown || err != nil || k.mayExpireBy(time.Now()); k.isUnknown || k.now().isPresent() {
			k.add(version{kind: wire.EventDeleted, earliest: called})
			most++
		}
	}
	if count > most { // the count may be too low if a reply was lost
		o.Broken(PrefixDelete.errorf("a delete of the prefix %.60q counted %d of %d keys", prefix, count, most))
	}
	o.check(o.checkListing(client.ListOptions{Prefix: o.prefix, Consistency: wire.Linearizable}))
}
