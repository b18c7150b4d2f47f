package replica

import (
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

func TestEndOfAWatchKeepsOtherPrefixesOfItsLength(t *testing.T) {
	var all watches
	all.init(nil, 0)
	var last *watch
	for _, prefix := range []string{"a", "b"} {
		last = &watch{query: kv.ShardWatch{Keys: store.Keys{Start: []byte(prefix), IsPrefix: true}}}
		all.add(last)
	}
	if all.remove(last); all.mu.lengths[1] != 1 {
		t.Error("the other prefix is not looked up any more")
	}
}
