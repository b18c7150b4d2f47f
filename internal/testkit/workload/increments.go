package workload

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// counters is the number of keys that count increments. They are in different slots, so that a
// split moves some of them.
const counters = 12

// count increments counters of which it is the sole writer, alternately in a batch and by a single
// call. It repeats some increments with the same write id, and the repeat must return the same sum.
// All increments have the same writer, unless one has an unknown outcome.
func (p *application) count() {
	var all [counters]counter
	for i := range all {
		all[i].key = fmt.Sprintf("%scount-%c", applicationPrefix, 'a'+i)
	}
	forms := []func(key string, id wire.WriteID) ([]byte, wire.Outcome){p.incrementInBatch, p.incrementAlone}
	var id wire.WriteID
	for n := 0; p.next(); n++ {
		own, increment := &all[p.random.IntN(counters)], forms[n%2]
		id = client.NextWriteID(id)
		sum, outcome := increment(own.key, id)
		if sum == nil {
			own.missed(outcome)
			id = wire.WriteID{}
			continue
		}
		p.succeeded(Incremented)
		if err := own.shows(sum); err != nil {
			p.Broken(ExactlyOnce.errorf("%v", err))
		}
		if p.random.IntN(4) > 0 {
			continue
		}
		if again, _ := increment(own.key, id); again != nil && string(again) != string(sum) {
			p.Broken(ExactlyOnce.errorf(
				"an increment of %s gave %s, and %s when it was repeated under its write id",
				own.key, sum, again))
		}
	}
}

// incrementInBatch increments the key by a batch. sum is nil if the new value is not known.
func (p *application) incrementInBatch(key string, id wire.WriteID) (sum []byte, outcome wire.Outcome) {
	results, err := sendBatch(context.Background(), p.client, []wire.BatchOperation{
		{Op: "increment", Key: []byte(key), By: 1, WriteID: id},
	}, client.OnlyThisCall())
	p.check(err)
	if results[0].Outcome != wire.Applied {
		return nil, results[0].Outcome
	}
	return append([]byte{}, results[0].Value...), wire.Applied // never nil, so that an empty sum is reported as wrong
}

// incrementAlone increments the key by a single call. sum is nil if the new value is not known.
func (p *application) incrementAlone(key string, id wire.WriteID) (sum []byte, outcome wire.Outcome) {
	n, _, err := p.client.Increment(context.Background(), key, 1, retry{writeID: id}.options()...)
	p.check(err)
	if err != nil {
		return nil, client.OutcomeOf(err)
	}
	return strconv.AppendInt(nil, n, 10), wire.Applied
}

// counter tracks a number that one client increments by 1. An acknowledged increment must count
// exactly once. An increment with an unknown outcome may count once, possibly much later.
type counter struct {
	key     string
	last    int
	unknown int // increments with an unknown result that last does not include
}

// missed records an increment that did not return the new value.
func (c *counter) missed(outcome wire.Outcome) {
	if outcome != wire.NotApplied {
		c.unknown++
	}
}

// shows records the value that an increment returned. It returns an error if that value is
// impossible.
func (c *counter) shows(value []byte) error {
	n, err := strconv.Atoi(string(value))
	if err != nil || n <= c.last || n > c.last+1+c.unknown {
		err = fmt.Errorf("%s shows %q after %d, one increment, and %d that may have counted since",
			c.key, value, c.last, c.unknown)
	}
	c.unknown -= n - c.last - 1
	c.last = n
	return err
}
