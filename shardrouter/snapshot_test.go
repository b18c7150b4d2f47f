package shardrouter

import (
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

func TestWhichViewsAreOneMoment(t *testing.T) {
	x, y := []store.TransactionID{{1}}, []store.TransactionID{{2}}
	for name, test := range map[string]struct {
		shards []kv.Rechecked
		want   bool
	}{
		"other keys were written":       {[]kv.Rechecked{{Written: true}, {Committed: x}}, true},
		"a key has changed":             {[]kv.Rechecked{{}, {Changed: true}}, false},
		"a lock without a decision":     {[]kv.Rechecked{{Committed: y}, {Locking: x}}, true},
		"a lock with a decision":        {[]kv.Rechecked{{Committed: x}, {Locking: x}}, false},
		"its decision may be forgotten": {[]kv.Rechecked{{Written: true}, {Locking: x}}, false},
	} {
		if isOneMoment(test.shards) != test.want {
			t.Errorf("%s: want %t", name, test.want)
		}
	}
}
