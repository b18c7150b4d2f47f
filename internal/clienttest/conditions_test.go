package clienttest

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/kvorumtest"
)

// TestRevisionOfAFailedReadWritesNothing reads an absent key, lets another writer create the key,
// and then uses the revision of the read as a condition.
func TestRevisionOfAFailedReadWritesNothing(t *testing.T) {
	c, ctx := kvorumtest.Start(t), t.Context()
	item, err := c.Get(ctx, "k")
	if !errors.Is(err, client.ErrNotFound) {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "k", []byte("theirs")); err != nil {
		t.Fatal(err)
	}

	if _, err := c.CompareAndSet(ctx, "k", []byte("mine"), item.Revision); err == nil {
		t.Error("a compare-and-set was accepted")
	}
	conditional := []client.Op{client.OpPut("k", []byte("mine"), client.IfRevision(item.Revision))}
	if results, err := c.Batch(ctx, conditional); err == nil && results[0].Outcome != wire.NotApplied {
		t.Errorf("a batch was accepted: %+v", results)
	}
	if _, err := c.Transact(ctx, client.Transaction{Then: conditional}); err == nil {
		t.Error("a transaction with a conditional operation was accepted")
	}
	compare := []client.Comparison{client.RevisionIs("k", item.Revision)}
	deletion := []client.Op{client.OpDelete("k")}
	if _, err := c.Transact(ctx, client.Transaction{If: compare, Then: deletion}); err == nil {
		t.Error("a transaction with a comparison was accepted")
	}
	if item, err := c.Get(ctx, "k"); string(item.Value) != "theirs" {
		t.Errorf("the value is %q: %v", item.Value, err)
	}
}
