package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// ofShares reports the tokens that have used up their share of the memory for safe retries.
func ofShares(status wire.ClusterStatus) []Finding {
	var writers, keys byReason // by the name of the token
	for _, shard := range status.Shards {
		var overWriters, overKeys []string
		for _, replica := range shard.Replicas { // a former leader may have refused the writes
			if s := replica.Status; s != nil {
				overWriters = append(overWriters, s.OverWriterShare...)
				overKeys = append(overKeys, s.OverIdempotencyShare...)
			}
		}
		for _, token := range slices.Compact(slices.Sorted(slices.Values(overWriters))) {
			writers.add(token, shard.Shard)
		}
		for _, token := range slices.Compact(slices.Sorted(slices.Values(overKeys))) {
			keys.add(token, shard.Shard)
		}
	}
	return slices.Concat(
		ofShare(writers, "writers/", "writers",
			"new clients write without write ids, so a lost reply makes an outcome unknown; let each process "+
				"keep one client, and send smaller batches from programs that run only briefly"),
		ofShare(keys, "idempotency-keys/", "idempotency keys",
			"writes with a new idempotency key are refused; use the client libraries without such keys"))
}

func ofShare(tokens byReason, idPrefix, resource, advice string) (all []Finding) {
	for _, token := range tokens.texts {
		users := fmt.Sprintf("the users of the token %q", token)
		if token == "" {
			users = "clients without a token of their own"
		}
		all = append(all, Finding{
			ID:       idPrefix + token,
			Severity: Warning,
			Text: fmt.Sprintf("%s have used up their share of the memory for %s in %s: %s", users, resource,
				ShardList(tokens.shards[token]), advice),
		})
	}
	return all
}
