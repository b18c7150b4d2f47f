package replica

import (
	"reflect"
	"sync"
	"testing"
	"time"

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
		return store.Command{
			Kind:        store.CommandDecide,
			Key:         other,
			Transaction: &store.Transaction{ID: ids[0], Decision: d},
		}
	}
	for name, c := range map[string]struct {
		since []store.Command
		want  kv.Rechecked
	}{
		"nothing":              {},
		"put of a listed key":  {[]store.Command{put(listed)}, kv.Rechecked{Changed: true}},
		"put of another key":   {[]store.Command{put(other)}, kv.Rechecked{Written: true}},
		"lock of a listed key": {[]store.Command{lock(listed)}, kv.Rechecked{Written: true, Locking: ids}},
		"commit": {
			[]store.Command{lock(other), decide(store.ExecuteThen)}, kv.Rechecked{Written: true, Committed: ids},
		},
		"commit of the branch else": {
			[]store.Command{lock(other), decide(store.ExecuteElse)}, kv.Rechecked{Written: true, Committed: ids},
		},
		"abort": {[]store.Command{lock(other), decide(store.Abort)}, kv.Rechecked{Written: true}},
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
			got, err := r.Recheck(t.Context(), kv.Recheck{Keys: keys, Since: header, NoWait: true})
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s: %+v (%v), want %+v", name, got, err, c.want)
			}
		})
	}
}

// The leader has not yet written the entry that removes a listed key. Other shards may have removed
// keys with later deadlines, so the scan must not count as unchanged.
func TestRecheckFindsAKeyThatHasReachedItsDeadline(t *testing.T) {
	for noWait, want := range map[bool]kv.Rechecked{false: {Changed: true}, true: {Due: true}} {
		memnet.Test(t, func(t *testing.T) {
			r, deadline := leadingReplica(t), time.Now().Add(100*time.Millisecond)
			mustPropose(t, r, store.Command{
				Kind:     store.CommandPut,
				Key:      []byte("k"),
				Deadline: uint64(deadline.UnixMilli()),
			})
			rows, header, err := r.Scan(t.Context(), kv.ShardScan{NoWait: noWait})
			if err != nil {
				t.Fatal(err)
			}
			defer rows.Close()
			if err := r.Admin().HoldWrites(t.Context(), kv.Hold{ID: "delays the removal"}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Until(deadline))
			if got, err := r.Recheck(t.Context(),
				kv.Recheck{Since: header, NoWait: noWait}); !reflect.DeepEqual(got, want) {
				t.Errorf("in a hold: %t: %+v (%v), want %+v", noWait, got, err, want)
			}
		})
	}
}

// A transaction that only compares a listed key, and writes of other keys, do not change a listing.
func TestRecheckWithoutAHoldWaitsForLocks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, keys := leadingReplica(t), store.Selection{Prefix: []byte("listed")}
		rows, header, err := r.Scan(t.Context(), kv.ShardScan{Selection: keys})
		if err != nil {
			t.Fatal(err)
		}
		defer rows.Close()
		mustPropose(t, r, store.Command{Kind: store.CommandPut, Key: []byte("other")})
		defer after(time.Second, lockKey(t, r, keys.Prefix))()
		got, err := r.Recheck(t.Context(), kv.Recheck{Keys: keys, Since: header})
		if !reflect.DeepEqual(got, kv.Rechecked{Written: true}) || r.controller.View().HasLocks() {
			t.Errorf("%+v (%v); the lock is still there: %t", got, err, r.controller.View().HasLocks())
		}
	})
}

// Any of the transactions may have been acknowledged already, whichever unlocks its key first.
func TestScanWaitsForAllLocksThatItFinds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := leadingReplica(t)
		var unlocking sync.WaitGroup
		defer unlocking.Wait()
		for key, tenths := range map[string]time.Duration{"a": 1, "b": 3, "c": 2} {
			unlock := lockKey(t, r, []byte(key))
			unlocking.Go(func() {
				time.Sleep(tenths * time.Second / 10)
				unlock()
			})
		}
		rows, _, err := r.Scan(t.Context(), kv.ShardScan{})
		if err != nil {
			t.Fatal(err)
		}
		defer rows.Close()
		if locks := r.controller.View().Locks(); len(locks) > 0 {
			t.Errorf("the scan has not waited for %d locks", len(locks))
		}
	})
}

func TestInspectReportsChangesAndLaterLocks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, a, b := leadingReplica(t), []byte("a"), []byte("b")
		part := &store.Transaction{
			Then: []store.Command{{Kind: store.CommandGet, Key: a}, {Kind: store.CommandGet, Key: b}},
		}
		inspect := func(since *store.Revision) kv.Inspected {
			found, err := r.Inspect(t.Context(), part, since, func(int64) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			return found
		}
		first := inspect(nil)
		mustPropose(t, r, store.Command{Kind: store.CommandPut, Key: []byte("ab")})
		if found := inspect(&first.Revision); found.Changed || found.Locked {
			t.Errorf("after a write of another key: %+v", found)
		} else if results := found.Result.Transaction.Then; results != nil {
			t.Errorf("the second read has results: %+v", results)
		}
		mustPropose(t, r, store.Command{Kind: store.CommandPut, Key: a})
		mustPropose(t, r, store.Command{Kind: store.CommandDelete, Key: a})
		unlockA := lockKey(t, r, a)
		defer after(time.Second, func() {
			lockKey(t, r, b)
			unlockA()
		})()
		if found := inspect(&first.Revision); !found.Changed || !found.Locked {
			t.Errorf("a key was stored and deleted, and the other key was locked during the call: %+v", found)
		}
		if _, isLocked := r.controller.View().LockedBy(a); isLocked {
			t.Error("the call has not waited for the lock that it found")
		}
	})
}
