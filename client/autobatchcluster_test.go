package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/wire"
)

// describeCalls makes calls of all kinds on an unused slot, and returns what they tell.
func describeCalls(t *testing.T, c *client.Client, key string) (told []string) {
	ctx := t.Context()
	note := func(result any, ttl time.Duration, r client.Receipt, err error) {
		if e, ok := errors.AsType[*client.Error](err); ok && e.Problem != nil {
			result, r = fmt.Sprint(e.Operation, e.Key == key, e.Outcome, e.Code, e.Status, e.Detail, e.Problem.Revision, e.Problem.Request != ""), e.Receipt
		} else if err != nil {
			t.Error(err)
		}
		told = append(told, fmt.Sprintln(result, ttl.Round(time.Hour), r.Node, r.Shard, r.Epoch, r.Term > 0, r.Index > 0, r.Consistency))
	}
	write := func(w client.Written, err error) {
		note(fmt.Sprint(w.Revision, w.Created, w.Replayed, w.ExpiresAt), w.ExpiresIn, w.Receipt, err)
		item, err := c.Get(ctx, key)
		note(fmt.Sprintf("%.20q %d %t %d %v", item.Value, len(item.Value), item.Value == nil, item.Revision, item.ExpiresAt), item.ExpiresIn, item.Receipt, err)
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

// deadline is the same for batched and single calls.
var deadline = time.Now().Add(5 * time.Hour)

func TestAutoBatchedCallsTellWhatSingleOnesDo(t *testing.T) {
	other := testcluster.Connect(t, client.Config{Endpoints: []string{testcluster.Start(t)}, Session: true}) // for the same revisions
	config := client.Config{Endpoints: []string{testcluster.Start(t)}, Session: true}
	alone, batching := testcluster.Connect(t, config), testcluster.Connect(t, config)
	batching.QueueAlways()
	want, told := describeCalls(t, other, "\xfec"), make(chan []string, 1)
	go func() { told <- describeCalls(t, batching, "\xfec") }()
	batches := 0
	var batched []string
	for batched == nil {
		select {
		case batched = <-told:
		case <-time.After(time.Millisecond):
			batches += batching.SendQueued()
		}
	}
	for i, got := range batched {
		if got != want[i] {
			t.Errorf("call %d:\nbatched %salone  %s", i, got, want[i])
		}
	}
	if w, err := alone.Put(t.Context(), "\xfec", []byte(`"é"`), client.IdempotencyKey(`k<`)); !w.Replayed || batches == 0 {
		t.Errorf("after %d batches, a batched write that is repeated alone gives %+v, %v", batches, w, err)
	}
}
