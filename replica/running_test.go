package replica

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// leadingReplica starts the only replica of a shard. Use it under memnet.Test.
func leadingReplica(t *testing.T) *Replica {
	t.Helper()
	var network memnet.Network
	listener, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := peer.Serve(listener, func() peer.Identity { return peer.Identity{Cluster: "c", Node: "n0"} }, nil, nil)
	dir := memdir.New(t)
	disk := raftstore.NewDisk(dir, 64<<10, time.Minute)
	journal := raftstore.NewJournal(dir, 1<<20, disk, func() []string { return []string{dir} })
	c, err := controller.Open(controller.Config{
		Cluster:          "c",
		Node:             "n0",
		ShardCount:       1,
		SlotFunction:     store.LastByte,
		IdempotencyBytes: 1 << 20,
		Members:          []wire.Member{{ID: "n0", PeerAddress: listener.Addr().String()}},
		Disks:            map[string]string{"n0": "disk"},
		DataDir:          dir,
		Disk:             disk,
		Journal:          journal,
		Tuning:           controller.DefaultTuning(),
		Dial:             network.Dial,
	}, port)
	if err != nil {
		t.Fatal(err)
	}
	r := New(c, Options{Budget: budget.New(1 << 20)})
	t.Cleanup(func() {
		ctx := context.Background()
		if err := errors.Join(c.Close(ctx), journal.Close(ctx), port.Close()); err != nil {
			t.Error(err)
		}
		r.Close()
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.WaitView(ctx, func(v *store.View) bool {
		_, known := v.Identity()
		return known
	}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // the view appears just before the leader accepts reads
	return r
}

// A delete seems to have no effect, so it shares a view with the gets after it. While the batch
// waits for a lock, another client stores the key. The delete is executed after all, and the get
// must see that.
func TestGetOfABatchSeesAWriteThatSeemedToHaveNoEffect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, key, locked := leadingReplica(t), []byte("k"), []byte("locked")
		propose := func(c store.Command) {
			if _, err := r.Propose(t.Context(), c, kv.FailAtLocks); err != nil {
				t.Error(err)
			}
		}
		id, keys := store.TransactionID{1}, [][]byte{locked}
		lock := store.Transaction{ID: id, Keys: keys, Then: []store.Command{{Kind: store.CommandDelete, Key: locked}}}
		propose(store.Command{Kind: store.CommandPrepare, Key: locked, Transaction: &lock})
		go func() {
			synctest.Wait() // until the batch waits
			propose(store.Command{Kind: store.CommandPut, Key: key, Value: []byte("v")})
			propose(store.Command{
				Kind:        store.CommandFinish,
				Key:         locked,
				Transaction: &store.Transaction{ID: id, Keys: keys, Decision: store.Abort},
			})
		}()
		batch := []*kv.Request{
			{Operation: kv.Delete, Key: key},
			{Operation: kv.Get, Key: key},
			{Operation: kv.Get, Key: locked},
		}
		results, err := r.ExecuteBatch(t.Context(), batch, kv.BatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer results.Close()
		if deleted, err := results.Next(); err != nil || deleted.Code != "" {
			t.Fatalf("the delete: %q, %v", deleted.Code, err)
		}
		if got, err := results.Next(); err != nil || got.Code != wire.CodeNotFound {
			t.Errorf("the get after the delete: %q, code %q, %v", got.Value, got.Code, err)
		}
	})
}

// Otherwise the watchers of a replica that has moved get heartbeats, but no more changes.
func TestWatchEndsWhenItsReplicaCloses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := leadingReplica(t)
		queue := kv.NewWatchQueue(r.opt.Budget)
		defer queue.Close()
		watching, err := r.Watch(t.Context(), kv.ShardWatch{Keys: store.Keys{Start: []byte("k")}}, queue)
		if err != nil {
			t.Fatal(err)
		}
		defer watching.Close()
		if err := r.controller.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.Close()
		updates, _ := queue.Wait(nil, time.Second)
		n := len(updates)
		if n == 0 || updates[n-1].Err == nil || wire.AsError(updates[n-1].Err).Code != wire.CodeDraining {
			t.Errorf("the watch was not told to go on elsewhere: %+v", updates)
		}
	})
}

// The sender has an old slot table. It must learn that, and repeat its request at the new shard.
func TestKeyThatASplitHasMovedIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, key := leadingReplica(t), []byte("k")
		split := store.Split{NewShard: 1, Epoch: 2, Buckets: store.WholeSlots(store.SlotOf(key))}
		if _, err := r.Admin().ChangeSplit(t.Context(), store.CommandSplit, split); err != nil {
			t.Fatal(err)
		}
		_, getErr := r.Execute(t.Context(), &kv.Request{Operation: kv.Get, Key: key})
		finish := store.Transaction{ID: store.TransactionID{1}, Keys: [][]byte{key}, Decision: store.ExecuteThen}
		_, finishErr := r.Propose(t.Context(), store.Command{
			Kind:        store.CommandFinish,
			Key:         key,
			Transaction: &finish,
		}, kv.FailAtLocks)
		for name, err := range map[string]error{"get": getErr, "finish": finishErr} {
			if err == nil || wire.AsError(err).Code != wire.CodeSlotMoved {
				t.Errorf("%s: %v, want %s", name, err, wire.CodeSlotMoved)
			}
		}
	})
}

// A router that learned only the slot of the refused key would send a batch to the new shard by two
// routes. A later write could then arrive first, and an import would skip the earlier line.
func TestRefusalNamesAllBucketsThatHaveMoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, moved := leadingReplica(t), store.WholeSlots('a', 'k')
		split := store.Split{NewShard: 1, Epoch: 2, Buckets: moved}
		if _, err := r.Admin().ChangeSplit(t.Context(), store.CommandSplit, split); err != nil {
			t.Fatal(err)
		}
		_, err := r.Execute(t.Context(), &kv.Request{Operation: kv.Put, Key: []byte("k")})
		if err == nil || wire.AsError(err).Moved != moved.String() {
			t.Errorf("got %#v, want a refusal that names the buckets %v", err, moved)
		}
	})
}

func TestRemovalAfterTheEndOfADrainIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		admin := leadingReplica(t).Admin()
		change := func(kind store.CommandKind) error {
			return admin.ChangeNode(t.Context(), kv.NodeChange{
				Kind: kind,
				Node: store.Node{Name: "b", Draining: kind != store.CommandCancelDrain},
			})
		}
		err := errors.Join(change(store.CommandRegisterNode), change(store.CommandDrainNode),
			change(store.CommandCancelDrain))
		if err != nil {
			t.Fatal(err)
		}
		if err := change(store.CommandRemoveNode); err == nil || wire.AsError(err).Code != wire.CodeConflict {
			t.Errorf("after the drain was cancelled: %v", err)
		}
		if err := errors.Join(change(store.CommandDrainNode), change(store.CommandRemoveNode),
			change(store.CommandRemoveNode)); err != nil {
			t.Errorf("during a drain, and repeated: %v", err)
		}
	})
}
