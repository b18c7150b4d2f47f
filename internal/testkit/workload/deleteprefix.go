package workload

import (
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// deleteByPrefix stores keys in several slots, deletes some of them by prefix, and then deletes the
// rest. Each round uses new keys, because a delete with an unknown outcome may take effect later.
func (p *application) deleteByPrefix() {
	for round := 0; p.next(); round++ {
		all := fmt.Sprintf("%sprefix%d/", applicationPrefix, round)
		var keys []string
		var puts wire.TransactionRequest
		for _, rest := range []string{"a-p", "b-p", "b-q", "b-r", "b-s", "c-q"} {
			keys = append(keys, all+rest)
			puts.Then = append(puts.Then, wire.BatchOperation{Op: "put", Key: []byte(all + rest), Value: []byte("x")})
		}
		_, err := sendTransaction(context.Background(), p.client, puts)
		p.check(err)
		if err == nil {
			p.deleteAndCheck(all+"b", keys)
		}
		if p.next() {
			_, err = p.client.DeletePrefix(context.Background(), all, nil)
			p.check(err)
		}
	}
}

// deleteAndCheck deletes by prefix, and checks that exactly the matching keys are gone. All the
// given keys must exist when it is called.
func (p *application) deleteAndCheck(prefix string, keys []string) {
	count, err := p.client.DeletePrefix(context.Background(), prefix, nil)
	p.check(err)
	outcome := client.OutcomeOf(err)
	var reads []wire.BatchOperation
	for _, key := range keys {
		reads = append(reads, wire.BatchOperation{Op: "get", Key: []byte(key)})
	}
	results, err := sendBatch(context.Background(), p.client, reads)
	p.check(err)
	matching := uint64(0)
	for i, key := range keys {
		matches := strings.HasPrefix(key, prefix)
		if matches {
			matching++
		}
		if results[i].Outcome != wire.Applied || (matches && outcome == wire.Unknown) {
			continue
		}
		if stays := !matches || outcome == wire.NotApplied; results[i].HasValue != stays {
			p.Broken(PrefixDelete.errorf("after a delete of the prefix %s with the outcome %q, %s exists: %t",
				prefix, outcome, key, results[i].HasValue))
		}
	}
	if err == nil {
		p.succeeded(PrefixDeleted)
	}
	if count > matching { // the count may be too low if a reply was lost
		p.Broken(PrefixDelete.errorf("a delete of the prefix %s counted %d of %d keys", prefix, count, matching))
	}
}
