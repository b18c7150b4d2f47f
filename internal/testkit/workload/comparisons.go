package workload

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// compare tests transactions with comparisons. It is the sole writer of two keys in different
// slots, and each transaction updates both keys if they have the expected value. In half of the
// transactions one comparison is deliberately false; such a transaction must return the current
// values and change nothing. After an unknown outcome compare switches to new keys, because the old
// ones may still change.
func (p *application) compare() {
	value, generation := "", 0 // value is the value of both keys, or "" if they are absent
	for n := 1; p.next(); n++ {
		if n%8 == 0 { // switch to new keys regularly, because locking an absent key is a special case
			value, generation = "", generation+1
		}
		wrong := p.random.IntN(4) // index of the false comparison; 2 and 3 mean that both are true
		next := strconv.Itoa(n)
		var request wire.TransactionRequest
		for i := range 2 {
			key := fmt.Appendf(nil, "%scompare%d-%c", applicationPrefix, generation, 'h'+i+generation%4)
			c := wire.Comparison{Key: key, HasValue: value != "", Value: []byte(value), Absent: value == ""}
			if i == wrong {
				c = wire.Comparison{Key: key, HasValue: true, Value: []byte("never written")}
			}
			request.Compare = append(request.Compare, c)
			request.Then = append(request.Then, wire.BatchOperation{Op: "put", Key: key, Value: []byte(next)})
			request.Else = append(request.Else, wire.BatchOperation{Op: "get", Key: key})
		}
		var reading sync.WaitGroup
		running, ended := context.WithCancel(context.Background())
		if wrong > 1 { // the new goroutine is the only user of p.random until it ends
			reading.Go(func() { p.readInTurn(running, request.Else) })
		}
		reply, err := sendTransaction(context.Background(), p.client, request)
		ended()
		reading.Wait()
		p.check(err)
		switch outcome := outcomeOfTransaction(reply, err); {
		case outcome == wire.NotApplied:
			continue
		case outcome == wire.Unknown:
			value, generation = "", generation+1
			continue
		case reply.Succeeded != (wrong > 1):
			p.Broken(TransactionResult.errorf(
				"a transaction whose comparison %d is wrong (2 and 3: none) ended with %+v", wrong, reply))
		case !reply.Succeeded && (string(reply.Results[0].Value) != value || string(reply.Results[1].Value) != value):
			p.Broken(TransactionResult.errorf("two keys are %q and %q, and were left as %q",
				reply.Results[0].Value, reply.Results[1].Value, value))
		}
		p.succeeded(Compared)
		if reply.Succeeded {
			value = next
		}
	}
}

// mostReadsInTurn limits the number of reads that readInTurn sends during a slow transaction.
const mostReadsInTurn = 12

// readInTurn reads the keys alternately until the transaction that writes them has ended. Each
// transaction sets all keys to the same, higher number, so no read may return a lower number than
// an earlier read. The reads are not transactions, because the purpose is to check that a plain
// read waits for a locked key.
func (p *application) readInTurn(running context.Context, gets []wire.BatchOperation) {
	highest := 0
	for i := 0; i < mostReadsInTurn && running.Err() == nil; i++ {
		key := string(gets[i%len(gets)].Key)
		item := p.readInSomeWay(key)
		if !item.isAnswer() {
			return
		}
		n, _ := strconv.Atoi(string(item.Value)) // an absent key counts as 0
		if n < highest {
			p.Broken(TransactionAtomicity.errorf("%s has %d, after a key that is written together with it had %d",
				key, n, highest))
		}
		highest = max(highest, n)
	}
}

// readInSomeWay reads a key by a get, a batch or a listing.
func (p *application) readInSomeWay(key string) result {
	switch p.random.IntN(4) {
	case 0:
		return sendAsBatch(p.client, []wire.BatchOperation{{Op: "get", Key: []byte(key)}})[0]
	case 1:
		for item, err := range p.client.List(context.Background(), client.ListOptions{Prefix: key}) {
			return result{Item: item, outcome: client.OutcomeOf(err)}
		}
		return result{outcome: wire.Applied, code: wire.CodeNotFound}
	}
	return get(p.client, key)
}

// outcomeOfTransaction returns the outcome of a transaction. It treats a replayed reply as Unknown,
// because such a reply lacks the results of the attempt that executed the transaction.
func outcomeOfTransaction(reply wire.TransactionReply, err error) wire.Outcome {
	if reply.Replayed {
		return wire.Unknown
	}
	return client.OutcomeOf(err)
}
