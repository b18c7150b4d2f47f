package shardrouter

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
)

// heldGroups is a forwardGroups whose requests end when a test lets them. The result of each write
// has the write's own revision.
type heldGroups struct {
	forwardGroups
	sizes chan int   // of the requests that were sent
	end   chan error // ends one request
}

func newHeldGroups(t *testing.T) *heldGroups {
	h := &heldGroups{sizes: make(chan int, 100), end: make(chan error)}
	h.queues = map[target]*forwardQueue{}
	h.send = func(ctx context.Context, _ target, writes []replica.ForwardedWrite) (results []replica.ForwardedResult, err error) {
		if body, _ := json.Marshal(writes); len(body) > httpapi.MaxJSONBytes {
			t.Errorf("a request of %d bytes", len(body))
		}
		h.sizes <- len(writes)
		for _, w := range writes {
			results = append(results, replica.ForwardedResult{Revision: w.Revision})
		}
		select {
		case err = <-h.end:
		case <-ctx.Done():
			err = ctx.Err()
		}
		return results, err
	}
	return h
}

func (h *heldGroups) wantSent(t *testing.T, want ...int) {
	t.Helper()
	synctest.Wait()
	var got []int
	for len(h.sizes) > 0 {
		got = append(got, <-h.sizes)
	}
	if !slices.Equal(got, want) {
		t.Errorf("sent groups of %v writes, want %v", got, want)
	}
}

func TestWritesWaitOnlyForAnEarlierRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldGroups(t)
		var clients sync.WaitGroup
		write := func(node string, count store.Revision) {
			for own := range count {
				clients.Go(func() {
					if got, err := h.forward(t.Context(), target{node: node}, replica.ForwardedWrite{Revision: own}); err != nil || got.Revision != own {
						t.Errorf("write %d got %+v, %v", own, got, err)
					}
				})
			}
		}
		write("a", 6)
		h.wantSent(t, 1)
		h.end <- nil
		h.wantSent(t, 5)
		write("b", 1)
		write("a", 3)
		h.wantSent(t, 1)
		<-time.After(groupWait)
		h.wantSent(t, 3)
		close(h.end)
		clients.Wait()
		h.wantSent(t)
		if len(h.queues) > 0 {
			t.Errorf("%d queues are left", len(h.queues))
		}
	})
}

func TestGroupEndsOnlyWithItsLastClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldGroups(t)
		write := func(patience time.Duration, want writeStep) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if _, err := h.forward(ctx, target{}, replica.ForwardedWrite{}); afterWrite(err) != want || (err == nil) != (want == writeDone) {
				t.Errorf("after %v: %v, want step %d", patience, err, want)
			}
		}
		go write(time.Hour, writeDone)
		h.wantSent(t, 1)
		write(groupWait/2, writeRetriable) // its group is never sent
		go write(time.Hour, writeDone)
		go write(groupWait/2, writeUnknown)
		write(2*groupWait, writeUnknown)
		h.wantSent(t, 3)
		close(h.end)
		h.wantSent(t)
	})
}

func TestGroupsFitIntoARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldGroups(t)
		longest := replica.ForwardedWrite{Delete: true, Key: []byte("k"), Value: []byte("v"), Condition: 255, Revision: 1<<64 - 1, IdempotencyKey: strings.Repeat("<", 9)}
		for range 2000 {
			h.join(target{}, longest)
		}
		close(h.end)
	})
}

func TestWriteOfAGroupIsUnknownUnlessItWasNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldGroups(t)
		want := func(ctx context.Context, step writeStep) {
			if _, err := h.forward(ctx, target{}, replica.ForwardedWrite{}); afterWrite(err) != step {
				t.Errorf("%v: step %d, want %d", err, afterWrite(err), step)
			}
		}
		for sent, step := range map[bool]writeStep{true: writeUnknown, false: writeRetriable} {
			go want(t.Context(), step)
			h.wantSent(t, 1)
			h.end <- &transportError{sent: sent, err: errors.New("reset")}
		}
		ctx, cancel := context.WithCancel(t.Context())
		go want(ctx, writeUnknown)
		h.wantSent(t, 1)
		cancel()
		want(ctx, writeRetriable)
		h.wantSent(t)
		close(h.end)
		h.wantSent(t)
	})
}
