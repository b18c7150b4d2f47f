package replica

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

func mustPropose(t *testing.T, r *Replica, command store.Command) {
	t.Helper()
	if _, err := r.Propose(t.Context(), command, kv.FailAtLocks); err != nil {
		t.Error(err)
	}
}

// lockKey locks a key for a transaction that only reads the key.
func lockKey(t *testing.T, r *Replica, key []byte) (unlock func()) {
	t.Helper()
	id, keys := store.TransactionID{key[0]}, [][]byte{key}
	lock := store.Transaction{ID: id, Keys: keys, Then: []store.Command{{Kind: store.CommandGet, Key: key}}}
	mustPropose(t, r, store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &lock})
	return func() {
		abort := store.Transaction{ID: id, Keys: keys, Decision: store.Abort}
		mustPropose(t, r, store.Command{Kind: store.CommandFinish, Key: key, Transaction: &abort})
	}
}

// after calls f after the delay. The test must call stop before it returns. stop cancels the call,
// or waits for its end, because the end of the test would make a write of f fail.
func after(delay time.Duration, f func()) (stop func()) {
	ended := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(ended)
		f()
	})
	return func() {
		if !timer.Stop() {
			<-ended
		}
	}
}

// There is no space for a new writer, so both numbered writes of a batch seem to change
// nothing. The first write is refused. Space becomes free before the second write has its turn. If
// the second write were executed, the client would repeat the first write, get
// "write-id-passed", and conclude that the first write was stored.
func TestNumberedWriteDoesNotPassARefusedWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := leadingReplica(t)
		numbered := func(writer, number uint64) *kv.Request {
			retry := kv.Retry{WriteID: wire.WriteID{Writer: writer, Number: number}}
			return &kv.Request{Operation: kv.Put, Key: fmt.Appendf(nil, "%d-k", number), Retry: retry}
		}
		for i, isFull := 0, false; !isFull; i++ {
			reply, err := r.Execute(t.Context(), numbered(2+uint64(i), 9))
			if err != nil {
				t.Fatal(err)
			}
			isFull = reply.Outcome != wire.Applied
		}

		// The two locks delay the batch: before its first write, and between its numbered writes.
		awaited, deleted := []byte("awaited"), []byte("deleted")
		unlockAwaited := lockKey(t, r, awaited)
		go func() {
			synctest.Wait()
			unlockDeleted := lockKey(t, r, deleted)
			unlockAwaited()
			time.Sleep(2 * wire.WriteIDLifetime)
			unlockDeleted()
		}()
		first, second := numbered(1, 1), numbered(1, 2)
		batch := []*kv.Request{first, {Operation: kv.Delete, Key: deleted}, second, {Operation: kv.Get, Key: awaited}}
		results, err := r.ExecuteBatch(t.Context(), batch, kv.BatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer results.Close()
		if reply, err := results.Next(); err != nil || reply.Outcome != wire.NotApplied {
			t.Fatalf("the first write must be refused: %+v, %v", reply, err)
		}
		if reply, err := r.Execute(t.Context(), first); err != nil || reply.Outcome != wire.Applied {
			t.Errorf("the repetition of the refused write: %q, %v", reply.Code, err)
		}
	})
}
