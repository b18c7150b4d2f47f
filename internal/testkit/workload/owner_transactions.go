package workload

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// sentTransaction is a transaction of a sole writer, together with its reply.
type sentTransaction struct {
	*owner
	request wire.TransactionRequest
	retry   retry
	called  time.Time
	reply   wire.TransactionReply
	err     error
}

func (o *owner) newTransaction(keys []*ownedKey) *sentTransaction {
	return &sentTransaction{owner: o, request: o.drawTransaction(keys), retry: o.drawRetry()}
}

func (o *owner) transact() {
	keys := o.drawKeys(1 + o.random.IntN(5))
	t := o.newTransaction(keys)
	o.report(t.send(o.own)())
	if t.err != nil {
		return
	}
	o.succeeded(TransactionModeled)
	if t.retry.isSet() {
		o.repeats = append(o.repeats, repeat{t.called, t.repeat})
	}
	read := oneOf(o.random, o.read, o.readStaleOrBounded)
	for _, k := range keys[max(0, len(keys)-2):] { // read some keys at once, while they may still be locked
		read(k)
	}
}

// send sends the transaction, and returns the function that checks its reply. It retries once if
// the outcome is unknown and the transaction has a write id or an idempotency key.
func (t *sentTransaction) send(c *client.Client) judgment {
	t.called = time.Now()
	t.reply, t.err = t.attempt(c, t.request)
	t.check(t.err)
	if errors.Is(t.err, client.ErrUnknownOutcome) && t.retry.isSet() {
		if reply, err := t.attempt(c, t.request); err == nil {
			t.reply, t.err = reply, nil
		}
	}
	return t.judge
}

func (t *sentTransaction) attempt(c *client.Client, request wire.TransactionRequest) (wire.TransactionReply, error) {
	return sendTransaction(context.Background(), c, request, t.retry.options()...)
}

func (t *sentTransaction) key(name []byte) *ownedKey { return t.keys[string(name)] }

// isPredictable reports whether the model knows the state of all keys of the transaction.
func (t *sentTransaction) isPredictable() bool {
	isOpen := func(name []byte) bool { return t.key(name).isUnknown || t.key(name).mayExpireBy(time.Now()) }
	return !slices.ContainsFunc(t.request.Compare, func(c wire.Comparison) bool { return isOpen(c.Key) }) &&
		!slices.ContainsFunc(slices.Concat(t.request.Then, t.request.Else), func(o wire.BatchOperation) bool {
			return isOpen(o.Key)
		})
}

// expect predicts whether the comparisons hold and which operations they select. refusals lists the
// error codes with which the whole transaction must be refused because an increment fails.
func (t *sentTransaction) expect() (holds bool, operations []wire.BatchOperation, refusals []wire.Code) {
	holds, operations = true, t.request.Then
	if slices.ContainsFunc(t.request.Compare, func(c wire.Comparison) bool { return !t.key(c.Key).holds(c) }) {
		holds, operations = false, t.request.Else
	}
	for _, op := range operations {
		if _, refusal := t.key(op.Key).expect(op, t.called); op.Op == "increment" && refusal != "" {
			refusals = append(refusals, refusal)
		}
	}
	return holds, operations, refusals
}

func (t *sentTransaction) judge() error {
	holds, operations, refusals := t.expect()
	switch outcome := client.OutcomeOf(t.err); {
	case outcome == wire.NotApplied:
		if r := resultOfError(t.err); r.isAnswer() && t.isPredictable() && !slices.Contains(refusals, r.code) {
			return TransactionResult.errorf("a transaction was refused without a reason: %v", t.err)
		}
		return nil
	case outcome == wire.Unknown || !t.isPredictable():
		for _, op := range slices.Concat(t.request.Then, t.request.Else) {
			t.key(op.Key).isUnknown = t.key(op.Key).isUnknown || op.Op != "get"
		}
		return nil
	case t.reply.Succeeded != holds || len(refusals) > 0 ||
		(t.hasResults() && len(t.reply.Results) != len(operations)):
		return TransactionResult.errorf(
			"a transaction ended with succeeded=%t and %d results; want %t and %d, or the refusals %q",
			t.reply.Succeeded, len(t.reply.Results), holds, len(operations), refusals)
	}
	return t.apply(operations)
}

// hasResults reports whether the reply must have the results of the operations.
func (t *sentTransaction) hasResults() bool { return !t.reply.Replayed || t.retry.idempotencyKey == "" }

func (t *sentTransaction) apply(operations []wire.BatchOperation) error {
	for i, op := range operations {
		k := t.key(op.Key)
		if !t.hasResults() {
			if next, refusal := k.expect(op, t.called); op.Op != "get" && refusal == "" {
				k.add(next)
			}
			continue
		}
		r := resultOfLine(t.reply.Results[i])
		r.mayLackRevision = true
		if t.reply.Replayed && op.Op == "get" && r.code == wire.CodeValueNotKept && k.now().isPresent() {
			continue
		}
		if r.status == http.StatusNotFound {
			r.code = wire.CodeNotFound
		}
		if !r.isAnswer() {
			return TransactionResult.errorf("in a transaction that was executed, %s got %s", describeOperation(op), r)
		}
		if err := k.apply(TransactionResult, op, r, t.called); err != nil {
			return err
		}
	}
	return nil
}

// race sends two requests for the same keys at about the same time, to different nodes. One of the
// two serial orders must explain both replies. Each request can be of any kind, but the first is
// mostly a transaction, because the second may then find the keys locked.
func (o *owner) race() {
	keys := o.drawKeys(2 + o.random.IntN(2))
	reversed := slices.Clone(keys[o.random.IntN(2):]) // reversed, so that the rival has a different primary key
	slices.Reverse(reversed)
	t, isTransaction := o.newTransaction(keys), o.random.IntN(3) > 0
	sendFirst, sendSecond := func() judgment { return t.send(o.own) }, o.drawRival(reversed, o.client)
	if !isTransaction {
		sendFirst = o.drawRival(keys, o.own)
	}
	delay := time.Duration(o.random.Int64N(int64(o.raceTime) + 1))
	var second judgment
	var sending sync.WaitGroup
	sending.Go(func() {
		time.Sleep(delay)
		second = sendSecond()
	})
	began := time.Now()
	first := sendFirst()
	o.raceTime = min(time.Since(began)*2/3, 50*time.Millisecond)
	sending.Wait()
	o.report(judgeInAnyOrder(keys, first, second))
	o.succeededIf(isTransaction && t.err == nil && t.isPredictable(), Raced)
	var reads []wire.BatchOperation
	for _, k := range keys {
		reads = append(reads, wire.BatchOperation{Op: "get", Key: []byte(k.name)})
	}
	o.execute(TransactionIsolation, sendAsBatch, reads...)
}

// drawRival returns a function that sends a random request with the client c. The request takes
// effect atomically, and affects only the given keys.
func (o *owner) drawRival(keys []*ownedKey, c *client.Client) func() judgment {
	k, called := oneOf(o.random, keys...), time.Now()
	switch draw := o.random.IntN(12); {
	case draw < 4:
		t := o.newTransaction(keys)
		return func() judgment { return t.send(c) }
	case draw == 4 && len(o.keysWith(k.name)) == 1 && c == o.client: // only one goroutine may use plain HTTP
		o.deleted = append(o.deleted, k.name)
		return func() judgment { return o.deleteAsPrefix(k) }
	case draw == 5:
		return func() judgment { return o.listAsRival(c, client.ListOptions{Snapshot: true}, keys) }
	case draw == 6: // an ordinary listing may read each key at another moment
		return func() judgment { return o.listAsRival(c, client.ListOptions{}, []*ownedKey{k}) }
	}
	op, send := o.drawCall(k, true), oneOf[sender](o.random, sendAsCalls, sendAsCalls, sendAsBatch)
	return func() judgment {
		r := send(c, []wire.BatchOperation{op})[0]
		return func() error { return k.apply(WriteResult, op, r, called) }
	}
}

// listAsRival lists the sole writer's keys. The judgment checks the given keys, which the listing
// must show as they were at a single moment.
func (o *owner) listAsRival(c *client.Client, options client.ListOptions, keys []*ownedKey) judgment {
	options.Prefix, options.Consistency = o.prefix, wire.Linearizable
	items, err := listItems(c, options)
	if o.check(err); err != nil {
		return func() error { return nil }
	}
	return func() (wrong error) {
		for _, k := range keys {
			var found *client.Item
			if i := slices.IndexFunc(items, func(item client.Item) bool { return item.Key == k.name }); i >= 0 {
				found = &items[i]
			}
			wrong = errors.Join(wrong, k.shows(ListingExact, found, k.current, true))
		}
		return wrong
	}
}

// judgeInAnyOrder checks two concurrent requests in both orders, and updates the model by the order
// that explains both replies. If both orders do, the keys whose state depends on the order become
// unknown.
func judgeInAnyOrder(keys []*ownedKey, a, b judgment) error {
	try := func(first, second judgment) (after []ownedKey, err error) {
		for _, k := range keys {
			after = append(after, k.clone())
		}
		err = errors.Join(first(), second())
		for i, k := range keys {
			after[i], *k = *k, after[i]
		}
		return after, err
	}
	one, errOne := try(a, b)
	other, errOther := try(b, a)
	switch {
	case errOne != nil && errOther != nil:
		return TransactionIsolation.errorf("no order explains two concurrent requests: %v; or else: %v",
			errOne, errOther)
	case errOne != nil:
		one = other
	case errOther != nil:
		other = one
	}
	for i, k := range keys {
		*k = one[i]
		k.isUnknown = k.isUnknown || other[i].isUnknown ||
			!slices.EqualFunc(k.versions, other[i].versions, func(a, b version) bool {
				return a.kind == b.kind && a.revision == b.revision && a.expiry == b.expiry &&
					bytes.Equal(a.value, b.value)
			})
	}
	return nil
}
