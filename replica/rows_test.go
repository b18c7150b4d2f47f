package replica

import (
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// A snapshot listing relies on these answers to know that its scans show one moment.
func TestRecheckReportsWhatHappenedSinceTheScan(t *testing.T) {
	listed, other, ids := []byte("listed"), []byte("other"), []store.TransactionID{{1}}
	put := func(key []byte) store.Command { return store.Command{Kind: store.CommandPut, Key: key} }
	lock := func(key []byte) store.Command {
		return store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &store.Transaction{
			ID: ids[0], Keys: [][]byte{listed, other}, Then: []store.Command{put(key)},
		}}
	}
	decide := func(d store.Decision) store.Command {
		return store.Command{Kind: store.CommandDecide, Key: other, Transaction: &store.Transaction{ID: ids[0], Decision: d}}
	}
	for name, c := range map[string]struct {
		since []store.Command
		want  kv.Rechecked
	}{
		"nothing":              {},
		"put of a listed key":  {[]store.Command{put(listed)}, kv.Rechecked{Changed: true}},
		"put of another key":   {[]store.Command{put(other)}, kv.Rechecked{Written: true}},
		"lock of a listed key": {[]store.Command{lock(listed)}, kv.Rechecked{Written: true, Locking: ids}},
		"commit":               {[]store.Command{lock(other), decide(store.ExecuteThen)}, kv.Rechecked{Written: true, Committed: ids}},
		"abort":                {[]store.Command{lock(other), decide(store.Abort)}, kv.Rechecked{Written: true}},
	} {
		memnet.Test(t, func(t *testing.T) {
			r, keys := leadingReplica(t), store.Selection{Prefix: listed}
			rows, header, err := r.Scan(t.Context(), kv.ShardScan{Selection: keys})
			if err != nil {
				t.Fatal(err)
			}
			defer rows.Close()
			for _, command := range c.since {
				if _, err := r.Propose(t.Context(), command, kv.FailAtLocks); err != nil {
					t.Fatal(err)
				}
			}
			got, err := r.Admin().Recheck(t.Context(), kv.Recheck{Keys: keys, Since: header})
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s: %+v (%v), want %+v", name, got, err, c.want)
			}
		})
	}
}
