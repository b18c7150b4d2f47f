package random

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// transit is more than the time that a request or a reply needs to cross the network.
const transit = time.Millisecond

// call is one call of a method of the client.
type call struct {
	app          *application
	plan         callPlan
	isCalm       bool // the faults had ended before the call
	began, ended time.Duration
	err          error
}

// operation is a call, or one of the operations of a batch, with the attempts that the front end
// has seen of it.
type operation struct {
	call               *call
	signature          string
	key                string // set if the operation has one key
	isWrite            bool
	earlier            *operation // the operation that the caller repeats with this one, or nil
	mayHaveEarlierCall bool       // the caller has given a write id or an idempotency key
	answer             answer
	err                error

	// These fields are guarded by the mutex of the ledger.
	attempts []*attempt
	finished time.Duration
}

func (o *operation) String() string {
	c := o.call
	text := fmt.Sprintf("%s (%s call of %s from %v to %v, patience %v) returned %v and the error %v",
		o.signature, c.plan.Kind, c.app.name, c.began, c.ended, c.plan.Patience, o.answer, o.err)
	for i, a := range o.attempts {
		text += fmt.Sprintf("\n\trequest %d: %v", i+1, a)
	}
	if o.earlier != nil {
		text += fmt.Sprintf("\n\tit repeats %v", o.earlier)
	}
	return text
}

// listing is a call of List, with what it has yielded.
type listing struct {
	call  *call
	items []client.Item
}

// ledger relates the requests that the front end sees to the calls. A request does not name its
// call, so no two operations of one client that ask for the same may run at the same time. A
// request that asks for something else than its call is therefore noticed, too.
type ledger struct {
	report *report

	mu           sync.Mutex
	latest       map[claim]*operation
	operations   []*operation
	listings     []*listing
	highest      map[uint64]uint64 // the highest number that each writer has sent
	lacksWriters map[string]bool   // the keys whose writes may have been refused with too-many-writers
}

type claim struct{ client, signature string }

// claim adds an operation of a call. It returns nil if the client already runs an equal operation.
func (l *ledger) claim(c *call, signature string, isWrite bool) *operation {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.latest[claim{c.app.name, signature}]; other != nil && other.maySend() {
		return nil
	}
	return l.add(&operation{call: c, signature: signature, isWrite: isWrite})
}

// repeat adds an operation by which a call repeats an earlier operation.
func (l *ledger) repeat(c *call, earlier *operation) *operation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.add(&operation{
		call:               c,
		signature:          earlier.signature,
		isWrite:            true,
		earlier:            earlier,
		mayHaveEarlierCall: true,
	})
}

func (l *ledger) add(o *operation) *operation {
	if o.call.plan.Kind == singleCall {
		o.key = o.call.plan.Operations[0].Key
	}
	l.latest[claim{o.call.app.name, o.signature}] = o
	l.operations = append(l.operations, o)
	return o
}

func (l *ledger) finish(o *operation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.finished = now()
}

func (o *operation) maySend() bool { return o.finished == 0 || now() <= o.finished+transit }

func (l *ledger) addListing(listed *listing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.listings = append(l.listings, listed)
}

// plannedFault returns the fault that one of the calls in a request has planned for that request.
func (l *ledger) plannedFault(e *exchange) (fault, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range e.attempts {
		o := l.latest[claim{e.request.UserAgent(), a.signature}]
		if o != nil && len(o.attempts) < len(o.call.plan.Faults) {
			return o.call.plan.Faults[len(o.attempts)], true
		}
	}
	return fault{}, false
}

// attribute adds the attempts of a request that has just arrived to their operations.
func (l *ledger) attribute(e *exchange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := e.request.UserAgent()
	for _, a := range e.attempts {
		if e.fault.Code == wire.CodeTooManyWriters {
			l.lacksWriters[a.key] = true
		}
		l.highest[a.writeID.Writer] = max(l.highest[a.writeID.Writer], a.writeID.Number)
		if !strings.HasPrefix(a.key, keyPrefix) {
			continue
		}
		if o := l.latest[claim{name, a.signature}]; o != nil && o.maySend() {
			o.attempts = append(o.attempts, a)
		} else {
			l.report.add("at %v, %s has sent %s to %s, which none of its running calls asks for",
				now(), name, a.signature, e.request.URL)
		}
	}
}
