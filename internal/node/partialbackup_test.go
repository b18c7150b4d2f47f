package node_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/store"
)

// Shard 0 loses its majority, while a transaction that it must decide holds a key of shard 1.
func TestPartialBackupSavesTheShardsThatAnswer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(6, node.Config{}))
		kv := c.Connect(client.Config{})
		for _, key := range []string{"a", "b", "c"} {
			_, err := kv.Put(t.Context(), key, []byte("v"))
			c.must(err)
		}
		c.must(kv.RestoreToken(t.Context(), wire.Token{
			Name:        "app",
			ID:          "abcdefghij",
			Hash:        access.HashToken("x"),
			Permissions: wire.Permissions{Admin: true},
		}))
		c.must(kv.PartialBackup(t.Context(), wantBackup("keys [a b c], 1 token, missing [], transactions []")))

		var left []*testcluster.Node
		for i, n := range c.Nodes {
			if n.Replicas().Get(0) != nil && i-len(left) < 2 {
				n.Stop()
			} else {
				left = append(left, n)
			}
		}
		for _, n := range left {
			if n.Replicas().Get(1) != nil && n.Replicas().Get(1).Controller().Leading() {
				lock := &store.Transaction{
					ID:   store.TransactionID{1},
					Then: []store.Command{{Kind: store.CommandDelete, Key: []byte("a")}},
				}
				_, err := n.Replicas().Get(1).Controller().Propose(t.Context(), store.Command{
					Kind:        store.CommandPrepare,
					Key:         []byte("b"),
					Transaction: lock,
				})
				c.must(err)
			}
		}
		for _, n := range left {
			c.must(c.Connect(client.Config{}, n).PartialBackup(t.Context(),
				wantBackup("keys [a c], 1 token, missing [0], transactions [[b a]]")))
		}
		if kv.Backup(t.Context(), func(io.Reader) error { return nil }) == nil {
			t.Error("an ordinary backup begins without shard 0")
		}
	})
}

func wantBackup(want string) func(io.Reader) error {
	return func(in io.Reader) error {
		r, err := archive.NewReader(in)
		var keys []string
		for err == nil {
			var row wire.Entry
			if row, err = r.Next(); err == nil {
				keys = append(keys, string(row.Key))
			}
		}
		if err != io.EOF {
			return err
		}
		slices.Sort(keys)
		loss := r.Header.Loss
		got := fmt.Sprintf("keys %s, %d token, missing %d, transactions %s",
			keys, len(r.Header.Tokens), loss.MissingShards, loss.UncertainTransactions)
		if got != want {
			return fmt.Errorf("the backup has %s, want %s", got, want)
		}
		return nil
	}
}

// Shard 0 is lost. A distant node keeps running transactions on the other two.
func TestPartialBackupLetsTransactionsOfHealthyShardsEnd(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var shaper memnet.Shaper
		options := inMemory(9, node.Config{ShardCount: 3})
		options.Shaper = &shaper
		c := newCluster(t, options)
		time.Sleep(3 * time.Second) // the nodes register
		zero := c.holders(0)
		c.must(errors.Join(c.Nodes[zero[0]].CloseNow(t.Context()), c.Nodes[zero[1]].CloseNow(t.Context())))
		shaper.Set(c.Nodes[zero[2]].Host, memnet.Link{Delay: 20 * time.Millisecond})
		distant := c.Connect(client.Config{}, c.Nodes[zero[2]])
		var writing sync.WaitGroup
		t.Cleanup(writing.Wait)
		for i := range 3 {
			both := client.Transaction{
				Then: []client.Op{
					client.OpPut(fmt.Sprint(i, "a"), nil),
					client.OpPut(fmt.Sprint(i, "b"), nil),
				},
			}
			writing.Go(func() {
				for t.Context().Err() == nil {
					_, _ = distant.Transact(t.Context(), both)
				}
			})
			time.Sleep(37 * time.Millisecond) // so that one is open at all times
		}
		c.must(c.Connect(client.Config{}, c.Nodes[c.holders(1)[0]]).PartialBackup(t.Context(),
			wantBackup("keys [0a 0b 1a 1b 2a 2b], 0 token, missing [0], transactions []")))
	})
}
