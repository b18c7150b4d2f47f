package replica

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

func TestWriteWaitsForALockUntilItsContextEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := leadingReplica(t)
		put := &kv.Request{Operation: kv.Put, Key: []byte("k")}
		unlock := lockKey(t, r, put.Key)
		ctx, cancel := context.WithTimeout(t.Context(), lockTimeout)
		defer cancel()
		if _, err := r.Execute(ctx, put); err == nil || wire.AsError(err).Code != wire.CodeLocked {
			t.Errorf("the key stays locked, and the write ends with %v", err)
		}
		defer after(2*lockTimeout, unlock)()
		if reply, err := r.Execute(t.Context(), put); err != nil || reply.Status != kv.Created {
			t.Errorf("the key becomes free, and the write ends with %+v, %v", reply, err)
		}
	})
}

func TestPrepareWaitsForALockAsItsPolicySays(t *testing.T) {
	for name, test := range map[string]struct {
		locks           kv.LockPolicy
		heldFor, waited time.Duration
		isLocked        bool
	}{
		"must not wait": {kv.FailAtLocks, lockTimeout / 2, 0, true},
		"short lock":    {kv.WaitForLocks, lockTimeout / 2, lockTimeout / 2, false},
		"long lock":     {kv.WaitForLocks, 2 * lockTimeout, lockTimeout, true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			r, key := leadingReplica(t), []byte("k")
			defer after(test.heldFor, lockKey(t, r, key))()
			prepare := store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &store.Transaction{
				ID:   store.TransactionID{1},
				Keys: [][]byte{key},
				Then: []store.Command{{Kind: store.CommandGet, Key: key}},
			}}
			began := time.Now()
			applied, err := r.Propose(t.Context(), prepare, test.locks)
			waited := time.Since(began).Round(lockTimeout / 2)
			if err != nil || (applied.Result.Code == store.Locked) != test.isLocked || waited != test.waited {
				t.Errorf("%v, %v after %s", applied.Result.Code, err, waited)
			}
		})
	}
}
