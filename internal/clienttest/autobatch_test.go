package clienttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// describeCalls makes calls of all kinds on an unused slot, and describes their results. It calls
// prepare before each call.
func describeCalls(t *testing.T, c *client.Client, key string, deadline time.Time, prepare func()) (told []string) {
	ctx := t.Context()
	prepare()
	note := func(result any, ttl time.Duration, r wire.Receipt, err error) {
		if e, ok := errors.AsType[*client.Error](err); ok && e.Problem != nil {
			result = fmt.Sprint(e.Operation, e.Key == key, e.Outcome, e.Code, e.Status, e.Detail, e.Problem.Revision,
				e.Problem.Request != "")
			r = e.Receipt
		} else if err != nil {
			t.Error(err)
		}
		told = append(told,
			fmt.Sprintln(result, ttl.Round(time.Hour), r.Node, r.Shard, r.Epoch, r.Term > 0, r.Index > 0,
				r.Consistency))
		prepare()
	}
	write := func(w client.Written, err error) {
		note(fmt.Sprint(w.Revision, w.Created, w.Replayed, w.ExpiresAt), w.ExpiresIn, w.Receipt, err)
		item, err := c.Get(ctx, key)
		note(fmt.Sprintf("%.20q %d %t %d %v", item.Value, len(item.Value), item.Value == nil, item.Revision,
			item.ExpiresAt), item.ExpiresIn, item.Receipt, err)
	}
	increment := func(by int64) {
		sum, w, err := c.Increment(ctx, key, by)
		told = append(told, fmt.Sprint(sum))
		write(w, err)
	}
	write(c.Delete(ctx, key))
	write(c.Delete(ctx, key, client.IfPresent()))
	write(c.Update(ctx, key, nil))
	write(c.Create(ctx, key, nil, client.TTL(time.Hour)))
	write(c.Create(ctx, key, nil))
	write(c.CompareAndSet(ctx, key, []byte("\xff"), 1))
	write(c.CompareAndSet(ctx, key, nil, 1))
	for _, value := range []string{`"é"`, `"é"`, "other"} {
		write(c.Put(ctx, key, []byte(value), client.IdempotencyKey(`k<`)))
	}
	increment(1)
	write(c.Put(ctx, key, make([]byte, wire.MaxAutoBatchValueBytes+1)))
	write(c.Delete(ctx, key, client.IfRevision(1)))
	write(c.Delete(ctx, key))
	increment(-5)
	increment(0)
	write(c.Put(ctx, key, nil, client.ExpiresAt(deadline)))
	return told
}

// holdingConn never sends a request that names a key with the prefix "held", and counts batches.
type holdingConn struct {
	net.Conn
	batches *atomic.Int64
}

func (c holdingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("/v1/kv/held")) {
		return len(b), nil
	}
	if bytes.HasPrefix(b, []byte("POST /v1/batch")) {
		c.batches.Add(1)
	}
	return c.Conn.Write(b)
}

func TestAutoBatchedCallsTellWhatSingleOnesDo(t *testing.T) {
	memnet.Test(t, testAutoBatchedCallsTellWhatSingleOnesDo)
}

func testAutoBatchedCallsTellWhatSingleOnesDo(t *testing.T) {
	const key = "\xfec"
	deadline := time.Now().Add(5 * time.Hour)
	other := testcluster.Connect(t, testcluster.StartInMemory(t)) // a second cluster gives the same revisions
	want := describeCalls(t, other, key, deadline, func() {})

	config := testcluster.StartInMemory(t)
	alone, dial := testcluster.Connect(t, config), config.Dial
	var batches atomic.Int64
	config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return holdingConn{conn, &batches}, err
	}
	config.DirectRouting = true
	config.Retry.MaxAttempts = 1
	batching := testcluster.Connect(t, config)
	// With DirectRouting the first call fetches the slot table, which batches need.
	if _, err := batching.Get(t.Context(), key); !errors.Is(err, client.ErrNotFound) {
		t.Fatal(err)
	}

	// A call joins a batch while two requests of its kind are under way to its shard.
	fillQueues := func() {
		time.Sleep(20 * time.Millisecond) // until earlier requests no longer count
		for range 2 {
			go func() { _, _ = batching.Get(t.Context(), "held"+key) }()
			go func() { _, _ = batching.Put(t.Context(), "held"+key, nil) }()
		}
		synctest.Wait()
	}
	for i, got := range describeCalls(t, batching, key, deadline, fillQueues) {
		if got != want[i] {
			t.Errorf("call %d:\nbatched %salone  %s", i, got, want[i])
		}
	}
	if n := batches.Load(); n < 30 {
		t.Errorf("only %d calls were sent in batches", n)
	}
	if w, err := alone.Put(t.Context(), key, []byte(`"é"`), client.IdempotencyKey(`k<`)); !w.Replayed {
		t.Errorf("a batched write that is repeated alone gives %+v, %v", w, err)
	}
}
