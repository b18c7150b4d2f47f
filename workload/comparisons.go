package workload

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/wire"
)

// compare changes two keys in different slots, if both are as it knows them: nobody else writes
// them. In half of its transactions one comparison is wrong. Then it must get the present values,
// and nothing may change. After an unknown outcome it takes new keys, as the old ones may still
// change.
func (p *application) compare() {
	value, generation := "", 0 // of both keys; "": they are absent
	for n := 1; p.next(); n++ {
		wrong := p.random.IntN(4) // this comparison; 2 and 3: none
		next := strconv.Itoa(n)
		var request wire.TransactionRequest
		for i := range 2 {
			key := fmt.Appendf(nil, "%scompare%d-%c", applicationPrefix, generation, 'h'+i)
			c := wire.Comparison{Key: key, HasValue: value != "", Value: []byte(value), Absent: value == ""}
			if i == wrong {
				c = wire.Comparison{Key: key, HasValue: true, Value: []byte("never written")}
			}
			request.Compare = append(request.Compare, c)
			request.Then = append(request.Then, wire.BatchOperation{Op: "put", Key: key, Value: []byte(next)})
			request.Else = append(request.Else, wire.BatchOperation{Op: "get", Key: key})
		}
		reply, err := p.client.Transact(context.Background(), request)
		p.check(err)
		switch outcome := outcomeOfTransaction(reply, err); {
		case outcome == wire.NotApplied:
			continue
		case outcome == wire.Unknown:
			value, generation = "", generation+1
			continue
		case reply.Succeeded != (wrong > 1):
			p.Broken(fmt.Errorf("a transaction whose comparison %d is wrong (2 and 3: none) ended with %+v", wrong, reply))
		case !reply.Succeeded && (string(reply.Results[0].Value) != value || string(reply.Results[1].Value) != value):
			p.Broken(fmt.Errorf("two keys are %q and %q, and were left as %q", reply.Results[0].Value, reply.Results[1].Value, value))
		}
		p.succeeded(Compared)
		if reply.Succeeded {
			value = next
		}
	}
}

// outcomeOfTransaction is Unknown also for a transaction that an earlier attempt has executed: its
// results are not known.
func outcomeOfTransaction(reply wire.TransactionReply, err error) wire.Outcome {
	if reply.Replayed {
		return wire.Unknown
	}
	return client.OutcomeOf(err)
}
