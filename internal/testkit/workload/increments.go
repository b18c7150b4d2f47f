package workload

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// counters is the number of keys of count. They are in different slots, so that a split moves some
// of them.
const counters = 12

// count increments numbers of its own, in turn by a batch and by the call for one key. It repeats
// some increments under their idempotency key, and must get the first sum again.
func (p *application) count() {
	var all [counters]counter
	for i := range all {
		all[i].key = fmt.Sprintf("%scount-%c", applicationPrefix, 'a'+i)
	}
	forms := []func(key, idempotencyKey string) ([]byte, wire.Outcome){p.incrementInBatch, p.incrementAlone}
	for n := 0; p.next(); n++ {
		own, increment, once := &all[p.random.IntN(counters)], forms[n%2], client.NewIdempotencyKey()
		sum, outcome := increment(own.key, once)
		if sum == nil {
			own.missed(outcome)
			continue
		}
		p.succeeded(Incremented)
		if err := own.shows(sum); err != nil {
			p.Broken(ExactlyOnce.errorf("%v", err))
		}
		if p.random.IntN(4) > 0 {
			continue
		}
		if again, _ := increment(own.key, once); again != nil && string(again) != string(sum) {
			p.Broken(ExactlyOnce.errorf("an increment of %s gave %s, and %s when it was repeated under its idempotency key", own.key, sum, again))
		}
	}
}

// incrementInBatch returns no sum if that is not known.
func (p *application) incrementInBatch(key, idempotencyKey string) (sum []byte, outcome wire.Outcome) {
	results, err := p.client.Batch(context.Background(), []wire.BatchOperation{{Op: "increment", Key: []byte(key), By: 1, IdempotencyKey: idempotencyKey}}, client.OnlyThisCall())
	p.check(err)
	if results[0].Outcome != wire.Applied {
		return nil, results[0].Outcome
	}
	return append([]byte{}, results[0].Value...), wire.Applied // an empty sum is known, and wrong
}

// incrementAlone returns no sum if that is not known.
func (p *application) incrementAlone(key, idempotencyKey string) (sum []byte, outcome wire.Outcome) {
	n, _, err := p.client.Increment(context.Background(), key, 1, underIdempotencyKey(idempotencyKey)...)
	p.check(err)
	if err != nil {
		return nil, client.OutcomeOf(err)
	}
	return strconv.AppendInt(nil, n, 10), wire.Applied
}

// counter is a number that one program increments by 1. Each increment counts once. One of unknown
// outcome may count once, also much later.
type counter struct {
	key     string
	last    int
	unknown int // increments since last that may have counted
}

// missed notes an increment whose number is not known.
func (c *counter) missed(outcome wire.Outcome) {
	if outcome != wire.NotApplied {
		c.unknown++
	}
}

// shows notes the number after an increment. It returns an error if it can't be right.
func (c *counter) shows(value []byte) error {
	n, err := strconv.Atoi(string(value))
	if err != nil || n <= c.last || n > c.last+1+c.unknown {
		err = fmt.Errorf("%s shows %q after %d, one increment, and %d that may have counted since", c.key, value, c.last, c.unknown)
	}
	c.unknown -= n - c.last - 1
	c.last = n
	return err
}
