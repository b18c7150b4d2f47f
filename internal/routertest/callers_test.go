package routertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// perform makes a call, and adds it to the history.
func (r *run) perform(c call) {
	wait(c.Delay)
	if c.Timeout == 0 && r.Settings.IdempotencyBytes != 0 {
		c.Timeout = 2 * time.Second // a full shard refuses new idempotency keys for minutes
	}
	c = r.complete(c)
	switch c.Kind {
	case singleCall, transactionCall:
		r.sendAndRepeat(c)
	case concurrentCalls:
		var group sync.WaitGroup
		for _, o := range c.Operations {
			single := c
			single.Operations = []operation{o}
			group.Go(func() { r.send(r.newRecord(single), single) })
		}
		group.Wait()
	case batchCall:
		r.sendRecords(c, r.newBatchRecords(c))
	case numberedBatchCall:
		r.sendNumberedBatch(c)
	case listCall, countCall, deletePrefixCall:
		r.list(c)
	}
}

// complete sets the fields that depend on the time or on what the callers have seen.
func (r *run) complete(c call) call {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.Operations, c.Else, c.Compare = slices.Clone(c.Operations), slices.Clone(c.Else), slices.Clone(c.Compare)
	for _, list := range [][]operation{c.Operations, c.Else} {
		for i := range list {
			r.completeOperation(&list[i])
		}
	}
	for i := range c.Compare {
		compare := &c.Compare[i]
		last := r.lastSeen[compare.Key]
		number, _ := last.number()
		compare.value, compare.revision, compare.number = last.value, max(last.revision, 1), number+compare.Offset
	}
	return c
}

func (r *run) completeOperation(o *operation) {
	last := r.lastSeen[o.Key]
	if o.Condition == hasRevision {
		o.revision = max(last.revision, 1)
	}
	if o.IsBounded {
		number, _ := last.number()
		o.min, o.max = number-1, number+2
	}
	if o.IsDeadline {
		o.deadline = time.Now().Add(o.Expiry).Truncate(time.Millisecond)
	}
	r.serial++
	unique := strconv.Itoa(1000 * r.serial)
	switch o.ValueKind {
	case numberValue:
		o.value = unique
	case textValue:
		o.value = unique + "\xff\n\""
	case largestValue:
		o.value = unique + strings.Repeat("x", r.Settings.MaxValueBytes-len(unique))
	case tooLargeValue:
		o.value = unique + strings.Repeat("x", r.Settings.MaxValueBytes-len(unique)+1)
	case emptyValue:
	}
}

func (r *run) newRecord(c call) *record {
	rec := &record{call: c, began: r.now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.records = append(r.records, rec)
	if r.serial++; c.Repetition != nil && c.Repetition.ByWriteID {
		rec.writeID = client.NextWriteID(wire.WriteID{})
	} else if c.Repetition != nil {
		rec.idempotencyKey = fmt.Sprint("call-", r.serial)
	}
	return rec
}

func (r *run) sendAndRepeat(c call) {
	rec := r.newRecord(c)
	var group sync.WaitGroup
	if c.Repetition != nil {
		group.Go(func() {
			wait(c.Repetition.Delay)
			again := c
			again.Server = c.Repetition.Server
			r.send(rec, again)
		})
	}
	r.send(rec, c)
	group.Wait()
}

// repeatLater sends a record again after a pause. Within the lifetime of the record's write id or
// idempotency key, the shard must not execute the record again. Well after that time, the shard
// must have forgotten the record.
func (r *run) repeatLater(rec *record) {
	const margin = 20 * time.Second
	lifetime := wire.IdempotencyKeyLifetime
	if rec.call.Repetition.ByWriteID {
		lifetime = wire.WriteIDLifetime
	}
	c := rec.call
	c.Retries = false
	last := rec.replies[len(rec.replies)-1]
	// An idle shard may repeat a stored refusal for any time, because only a log entry removes it.
	wasApplied := last.failure == nil && (c.Kind == transactionCall || last.results[0].code == "")
	switch {
	case time.Duration(r.now()-rec.began) < lifetime-margin:
		r.send(rec, c)
		if c.Kind == singleCall && last.failure == nil {
			r.checkStoredResult(rec, last.results[0])
		}
	case time.Duration(r.now()-last.ended) > lifetime+2*margin && wasApplied:
		fresh := r.newRecord(c)
		fresh.writeID, fresh.idempotencyKey = rec.writeID, rec.idempotencyKey
		if r.send(fresh, c).replayed {
			r.fail(fmt.Errorf("a write is remembered long after its lifetime of %v: %v", lifetime, fresh))
		}
		r.coverage.add("repetition after the lifetime", 1)
	}
}

// checkStoredResult checks that a shard knows the write id or the idempotency key of a write that
// it has executed, so that it refuses another write under the same name.
func (r *run) checkStoredResult(rec *record, executed result) {
	caller, ctx, cancel := r.begin(call{Server: rec.call.Repetition.Server})
	defer cancel()
	_, err := caller.Put(ctx, r.Keys[rec.call.Operations[0].Key], []byte("another write"), rec.options()...)
	if err == nil {
		r.fail(fmt.Errorf("another write was accepted under the name of: %v", rec))
	}
	if rec.idempotencyKey == "" {
		return
	}
	stored, err := caller.Operation(ctx, rec.idempotencyKey)
	isWrong := err == nil && executed.code == "" && executed.revision != 0 && stored.Revision != executed.revision
	if isWrong || (err != nil && failureOf(err).Status == http.StatusNotFound) {
		r.fail(fmt.Errorf("looking up the idempotency key gives %+v (%v) for: %v", stored, err, rec))
	}
}

func (r *record) options() []client.Option {
	switch {
	case !r.writeID.IsZero():
		return []client.Option{client.WriteID(r.writeID), client.OnlyThisCall()}
	case r.idempotencyKey != "":
		return []client.Option{client.IdempotencyKey(r.idempotencyKey), client.OnlyThisCall()}
	}
	return nil
}

// begin returns the client and the context for a call.
func (r *run) begin(c call) (*client.Client, context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(r.ctx, cmp.Or(c.Timeout, patience))
	if c.Retries {
		return r.retrying[c.Server], ctx, cancel
	}
	return r.oneAttempt[c.Server], ctx, cancel
}

// send sends the operation or the transaction of a record, in the way that c says.
func (r *run) send(rec *record, c call) reply {
	caller, ctx, cancel := r.begin(c)
	defer cancel()
	options := rec.options()
	began := time.Now()
	var p reply
	if c.Kind == transactionCall {
		p = r.transact(ctx, caller, c, options)
	} else {
		p = r.operate(ctx, caller, c.Operations[0], options)
	}
	p.ended = r.now()
	r.checkDuration(c, time.Since(began))
	r.addReply(rec, c, p)
	return p
}

func (r *run) addReply(rec *record, c call, p reply) {
	r.checkReply(c, p)
	r.mu.Lock()
	defer r.mu.Unlock()
	rec.replies = append(rec.replies, p)
	for i, seen := range p.results {
		if o := c.branch(p.succeeded)[i]; seen.code == "" && seen.revision != 0 {
			value := cmp.Or(valueOf(seen.value), o.value)
			r.lastSeen[o.Key] = version{kind: wire.EventPut, value: value, revision: seen.revision}
		}
	}
}

func (r *run) operate(ctx context.Context, caller *client.Client, o operation, options []client.Option) reply {
	key := r.Keys[o.Key]
	options = append(options, o.options()...)
	seen := result{isKnown: true}
	var written client.Written
	var err error
	switch {
	case o.Kind == get:
		item, err := caller.Get(ctx, key)
		return replyOf(resultOfItem(item), err)
	case o.Kind == put:
		written, err = caller.Put(ctx, key, []byte(o.value), options...)
		seen.created = &written.Created
	case o.Kind == remove:
		written, err = caller.Delete(ctx, key, options...)
	case o.Kind == increment:
		var sum int64
		sum, written, err = caller.Increment(ctx, key, o.By, options...)
		seen.value = new(strconv.FormatInt(sum, 10))
	case o.IsDeadline:
		written, err = caller.SetDeadline(ctx, key, o.deadline, options...)
	default:
		written, err = caller.SetExpiry(ctx, key, o.Expiry, options...)
	}
	seen.revision = written.Revision
	if o.Kind != remove && !written.Replayed {
		seen.expires, seen.deadline = new(written.ExpiresIn > 0), new(instantOf(written.ExpiresAt))
	}
	p := replyOf(seen, err)
	p.replayed = written.Replayed
	return p
}

func (r *run) transact(ctx context.Context, caller *client.Client, c call, options []client.Option) reply {
	t := client.Transaction{Then: r.clientOperations(c.Operations), Else: r.clientOperations(c.Else)}
	for _, compare := range c.Compare {
		t.If = append(t.If, compare.forClient(r.Keys[compare.Key]))
	}
	answer, err := caller.Transact(ctx, t, options...)
	if err != nil {
		return reply{failure: failureOf(err)}
	}
	p := reply{succeeded: answer.Succeeded, replayed: answer.Replayed}
	for i, o := range c.branch(answer.Succeeded) {
		line := replyOfLine(o, answer.Results[i])
		if line.failure != nil {
			if !answer.Replayed || line.failure.Code != wire.CodeValueNotKept {
				r.fail(fmt.Errorf("an executed transaction has the result: %w", line.failure))
			}
			line.results = []result{{}}
		}
		if answer.Replayed && !answer.Results[i].Created {
			line.results[0].created = nil // the shard may have kept only the branch
		}
		p.results = append(p.results, line.results[0])
	}
	return p
}

// newBatchRecords returns a record for each operation of a batch.
func (r *run) newBatchRecords(c call) (records []*record) {
	var last [maxKeys]*record
	for _, o := range c.Operations {
		single := c
		single.Operations = []operation{o}
		rec := r.newRecord(single)
		rec.after, last[o.Key] = last[o.Key], rec
		records = append(records, rec)
	}
	return records
}

// sendRecords sends the operations of some records as one batch, in the way that c says.
func (r *run) sendRecords(c call, records []*record) {
	caller, ctx, cancel := r.begin(c)
	defer cancel()
	var operations []client.Op
	for _, rec := range records {
		o := rec.call.Operations[0]
		if rec.writeID.IsZero() {
			operations = append(operations, o.forClient(r.Keys[o.Key]))
		} else {
			operations = append(operations, o.forClient(r.Keys[o.Key], client.WriteID(rec.writeID)))
		}
	}
	convert := replyOfLine
	if c.Kind == numberedBatchCall {
		convert = replyOfNumberedLine
	}
	began := time.Now()
	results, _ := caller.Batch(ctx, operations, client.OnlyThisCall()) // each result has its own error
	ended := r.now()
	r.checkDuration(c, time.Since(began))
	for i, rec := range records {
		p := convert(rec.call.Operations[0], results[i])
		p.ended = ended
		r.addReply(rec, rec.call, p)
	}
}

// list makes a listing, a count or the deletion of a prefix.
func (r *run) list(c call) *listing {
	caller, ctx, cancel := r.begin(c)
	defer cancel()
	l := &listing{call: c, began: r.now()}
	switch o := c.Listing; c.Kind {
	case countCall:
		l.call.Listing = client.ListOptions{Prefix: o.Prefix, Start: o.Start, End: o.End, Snapshot: o.Snapshot}
		l.count, l.err = caller.Count(ctx, l.call.Listing)
	case deletePrefixCall:
		deleted, err := caller.DeletePrefix(ctx, o.Prefix, nil)
		l.count, l.err = int(deleted), err
	default:
		l.items, l.err = collect(caller.List(ctx, o))
	}
	l.ended = r.now()
	if l.err != nil {
		r.checkFailure(c, failureOf(l.err))
	} else if c.Listing.Snapshot {
		r.coverage.add("snapshot listing", 1)
	}
	r.addListing(l)
	return l
}

func (r *run) addListing(l *listing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listings = append(r.listings, l)
}

func collect(all iter.Seq2[client.Item, error]) (items []client.Item, _ error) {
	for item, err := range all {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

func (r *run) clientOperations(list []operation) (converted []client.Op) {
	for _, o := range list {
		converted = append(converted, o.forClient(r.Keys[o.Key]))
	}
	return converted
}

func (o operation) forClient(key string, options ...client.Option) client.Op {
	options = append(options, o.options()...)
	switch {
	case o.Kind == get:
		return client.OpGet(key)
	case o.Kind == put:
		return client.OpPut(key, []byte(o.value), options...)
	case o.Kind == remove:
		return client.OpDelete(key, options...)
	case o.Kind == increment:
		return client.OpIncrement(key, o.By, options...)
	case o.IsDeadline:
		return client.OpSetDeadline(key, o.deadline, options...)
	}
	return client.OpSetExpiry(key, o.Expiry, options...)
}

func (o operation) options() (options []client.Option) {
	switch o.Condition {
	case isAbsent:
		options = append(options, client.IfAbsent())
	case isPresent:
		options = append(options, client.IfPresent())
	case hasRevision:
		options = append(options, client.IfRevision(o.revision))
	default:
	}
	if o.IsBounded {
		options = append(options, client.Min(o.min), client.Max(o.max))
	}
	switch {
	case o.Kind == setExpiry || o.Expiry == 0:
		return options
	case o.IsDeadline:
		return append(options, client.ExpiresAt(o.deadline))
	}
	return append(options, client.TTL(o.Expiry))
}

func (c comparison) forClient(key string) client.Comparison {
	switch c.Relation {
	case isAbsent:
		return client.KeyAbsent(key)
	case isPresent:
		return client.KeyPresent(key)
	case hasRevision:
		return client.RevisionIs(key, c.revision)
	case hasValue:
		return client.ValueIs(key, []byte(c.value))
	case isGreater:
		return client.NumberAbove(key, c.number)
	default:
		return client.NumberBelow(key, c.number)
	}
}

func resultOfItem(item client.Item) result {
	return result{
		isKnown:  true,
		revision: item.Revision,
		value:    new(string(item.Value)),
		expires:  new(item.ExpiresIn > 0),
		deadline: new(instantOf(item.ExpiresAt)),
	}
}

// replyOfLine converts a result of a batch or a transaction.
func replyOfLine(o operation, line client.Result) reply {
	seen := result{isKnown: true, revision: line.Revision}
	if o.Kind == put {
		seen.created = &line.Created
	}
	if o.Kind == get || o.Kind == increment {
		value, _ := line.Value() // replyOf handles the error, and the model notices a missing value
		seen.value = new(string(value))
	}
	return replyOf(seen, line.Err)
}

// replyOf returns the reply to one operation. An error that describes the key is a result.
func replyOf(seen result, err error) reply {
	if err != nil {
		failure := failureOf(err)
		describesKey := slices.Contains([]wire.Code{
			wire.CodeNotFound, wire.CodePreconditionFailed, wire.CodeNotANumber, wire.CodeNumberRange,
		}, failure.Code)
		if !describesKey || failure.Outcome == wire.Unknown {
			return reply{failure: failure}
		}
		seen = result{isKnown: true, code: failure.Code, revision: failure.Problem.Revision}
	}
	return reply{succeeded: true, results: []result{seen}}
}

// failureOf returns the *client.Error that every error of the client is.
func failureOf(err error) *client.Error {
	if failure, ok := errors.AsType[*client.Error](err); ok {
		return failure
	}
	return &client.Error{Code: wire.CodeInternal, Outcome: wire.Unknown, Err: err}
}
