package rpc

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// keyLink is a client, and a server whose replica has the same value under all keys.
type keyLink struct {
	kv.Replica // the client's end
	value      []byte
	write      func(context.Context, *kv.Request) error // if not nil, it may delay or refuse writes
	read       func(*kv.Request)                        // if not nil, it may delay reads
	server     *Server
	once       http.HandlerFunc // if not nil, it answers the first call
	memory     *budget.Budget

	calls, writes atomic.Int64 // that came
}

type keyReplica struct {
	kv.Replica
	link *keyLink
}

func (r keyReplica) Execute(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if req.Operation.Reads() {
		if r.link.read != nil {
			r.link.read(req)
		}
		return kv.ReadReply(req, store.Row{Value: r.link.value, Revision: 1}, true, wire.Receipt{}), nil
	}
	if r.link.writes.Add(1); r.link.write != nil {
		if err := r.link.write(ctx, req); err != nil {
			return kv.Reply{}, err
		}
	}
	return kv.WriteReply(req, store.Result{Code: store.Incremented, Number: req.Step}), nil
}

func withKeyLink(t *testing.T, test func(*testing.T, *keyLink)) {
	memnet.Test(t, func(t *testing.T) {
		var network memnet.Network
		listener, err := network.Listen(t.Context(), "127.0.0.2:0")
		if err != nil {
			t.Fatal(err)
		}
		l := &keyLink{memory: budget.New(4 << 20)}
		calls := NewServer(ServerConfig{
			Routing:        nodeClient{},
			Manager:        nodeClient{},
			MaxValueBytes:  1 << 20,
			RequestTimeout: time.Minute,
			MaxRequests:    2,
			Budget:         l.memory,
			Registerer:     prometheus.NewRegistry(),
		})
		calls.Add(kv.Target{Replica: keyReplica{link: l}, Admin: adminClient{}})
		l.server = calls
		port := peer.Serve(listener, func() peer.Identity {
			return peer.Identity{Cluster: "c", Node: "n", Disk: "d"}
		}, nil, nil)
		defer port.Close()
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if l.calls.Add(1) == 1 && l.once != nil {
				l.once(w, r)
				return
			}
			calls.ServeHTTP(w, r)
		})}
		go server.Serve(port.API())
		defer server.Close()
		client := NewClient(ClientConfig{
			Self:   peer.Identity{Cluster: "c", Node: "router"},
			Dial:   network.Dial,
			Budget: l.memory,
		})
		defer client.Close()
		l.Replica = client.Replica(0, "n", listener.Addr().String()).Replica
		test(t, l)
		if synctest.Wait(); l.memory.Used() != 0 {
			t.Errorf("%d bytes are still counted", l.memory.Used())
		}
	})
}

func outcomeOf(reply kv.Reply, err error) wire.Outcome {
	if err != nil {
		return wire.AsError(kv.FinalError(err)).Outcome()
	}
	return reply.Outcome
}

func (l *keyLink) put(ctx context.Context, key string) wire.Outcome {
	req := &kv.Request{Operation: kv.Put, Key: []byte(key), Retry: kv.Retry{IdempotencyKey: "i"}}
	return outcomeOf(l.Execute(ctx, req))
}

func smallWrites() []*kv.Request {
	key := []byte("k")
	return []*kv.Request{
		{Operation: kv.Put, Key: key, Value: key, TTL: time.Hour},
		{Operation: kv.Put, Key: key, ExpiresAt: wire.DeadlineAt(5), Retry: kv.Retry{IdempotencyKey: "i"}},
		{Operation: kv.Increment, Key: key, Step: math.MinInt64},
		{Operation: kv.SetExpiry, Key: key},
		{Operation: kv.Restore, Key: key, Revision: 1, BaseRevision: 2},
		{Operation: kv.Put, Key: make([]byte, wire.MaxKeyBytes), Value: make([]byte, maxStreamedBytes)},
		{Operation: kv.Delete, Key: key, Condition: store.IfRevision, Revision: kv.NoRevision},
	}
}

func TestAllSmallWritesShareOneCall(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		for _, req := range smallWrites() {
			reply, err := l.Execute(t.Context(), req)
			if string(reply.Value) != fmt.Sprint(req.Step) || l.calls.Load() != 1 {
				t.Errorf("%s: %q, %v in call %d", req.Operation, reply.Value, err, l.calls.Load())
			}
			synctest.Wait()
		}
	})
}

func TestInvalidWritesDoNotReachTheReplica(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		key := []byte("k")
		for i, req := range []kv.Request{
			{}, {Key: make([]byte, wire.MaxKeyBytes+1)}, {Key: key, Operation: kv.Operations},
			{Key: key, Condition: 200}, {Key: key, Condition: store.IfRevision}, {Key: key, Revision: 1},
			{Key: key, Condition: 200, Value: make([]byte, maxStreamedBytes+1)},
			{Key: key, Retry: kv.Retry{IdempotencyKey: "\x00"}},
			{Key: key, Retry: kv.Retry{WriteID: wire.WriteID{Number: 1}}}, {Key: key, TTL: -1},
			{Key: key, Operation: kv.Restore}, {Key: key, ExpiresAt: wire.DeadlineAt(1 << 50)},
		} {
			req.Operation = cmp.Or(req.Operation, kv.Put)
			_, ofBatch := l.ExecuteBatch(t.Context(), []*kv.Request{&req}, kv.BatchOptions{})
			if outcomeOf(l.Execute(t.Context(), &req)) != wire.NotApplied ||
				outcomeOf(kv.Reply{}, ofBatch) != wire.NotApplied {
				t.Errorf("write %d was not refused", i)
			}
		}
		if l.put(t.Context(), "k") != wire.Applied || l.writes.Load() != 1 {
			t.Errorf("%d writes came", l.writes.Load())
		}
	})
}

// A client that disconnects gives back its place and its memory. If its write went on at the
// leader, nothing would bound the number of such writes.
func TestForwardedWriteEndsWithItsClient(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		ctx, disconnect := context.WithCancel(t.Context())
		var ended atomic.Bool
		l.write = func(ctx context.Context, _ *kv.Request) error {
			disconnect()
			<-ctx.Done()
			ended.Store(true)
			return nil
		}
		outcome := l.put(ctx, "k")
		if time.Sleep(time.Second); outcome != wire.Unknown || !ended.Load() {
			t.Errorf("%s; ended at the leader: %v", outcome, ended.Load())
		}
	})
}

func TestSlowWriteOfAStreamHasItsTimeAndDelaysNoOther(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.write = func(_ context.Context, req *kv.Request) error {
			delay, err := time.ParseDuration(string(req.Key))
			time.Sleep(delay)
			return err
		}
		slow := make(chan wire.Outcome, 2)
		for _, want := range []wire.Outcome{wire.Applied, wire.NotApplied} { // two fill the limiter
			go func() { slow <- l.put(t.Context(), (2 * streamIdle).String()) }()
			time.Sleep(100 * time.Millisecond)
			if got := l.put(t.Context(), "0s"); got != want || len(slow) > 0 {
				t.Errorf("%s after %d slow writes, want %s before them", got, len(slow), want)
			}
			synctest.Wait()
		}
		if a, b := <-slow, <-slow; a != wire.Applied || b != wire.Applied {
			t.Error(a, b)
		}
	})
}

func TestWriteIsSentAgainOnlyIfItsStreamDidNotApplyIt(t *testing.T) {
	for name, frame := range map[string][]byte{
		"closed replica":  appendReply(nil, 0, &kv.Reply{}, wire.Errorf(wire.CodeDraining, "")),
		"cut reply":       nil,
		"malformed reply": {0, 0, 0, 1, 0},
		"unknown error":   appendReply(nil, 0, &kv.Reply{}, wire.Errorf("new", "")),
		"unknown status":  appendReply(nil, 0, &kv.Reply{Outcome: wire.Applied, Status: 250}, nil),
		"wrong outcome":   appendReply(nil, 0, &kv.Reply{Outcome: wire.NotApplied}, nil),
		"wrong id":        appendReply(nil, 1, &kv.Reply{Outcome: wire.Applied}, nil),
	} {
		withKeyLink(t, func(t *testing.T, l *keyLink) {
			l.once = func(w http.ResponseWriter, r *http.Request) {
				control := http.NewResponseController(w)
				_, _ = control.EnableFullDuplex(), control.Flush()
				_, _ = (&frameReader{from: r.Body}).next()
				_, _ = w.Write(frame)
				_ = control.Flush()
				conn, _, _ := control.Hijack()
				conn.Close()
			}
			want, repeats := wire.Unknown, int64(0)
			if name == "closed replica" {
				want, repeats = wire.Applied, 1
			}
			if got := l.put(t.Context(), "k"); got != want || l.writes.Load() != repeats {
				t.Errorf("%s: %s, and sent again %d times", name, got, l.writes.Load())
			}
		})
	}
}

func TestStreamThatBreaksAtOnceDelaysNoWrite(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.once = func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			conn.Close()
		}
		began := time.Now()
		a, b := l.put(t.Context(), "k"), l.put(t.Context(), "k")
		if a != wire.NotApplied || b != wire.Applied || time.Since(began) > time.Second {
			t.Errorf("%s and %s after %v", a, b, time.Since(began))
		}
	})
}

func TestLargeValueIsStreamedExceptForHead(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.value = bytes.Repeat([]byte("0123456789"), 1<<20) // more than the budget
		for want, req := range map[string]kv.Request{"": {Operation: kv.Head}, string(l.value): {}} {
			req.Key = []byte("k")
			reply, err := l.Execute(t.Context(), &req)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(reply.Body); string(got) != want || reply.Size != int64(len(l.value)) {
				t.Errorf("%.10q of %d bytes, %v; want %.10q", got, reply.Size, err, want)
			}
			reply.Body.Close()
		}
	})
}

func TestResultsOfABatchFailOneByOne(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.once = func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(batchHeader{}.encode())
			for id, size := range []int64{1 << 20, 4 << 20, 1 << 20, 1 << 20} {
				_, _ = w.Write(append(appendReply(nil, uint64(id), &kv.Reply{Outcome: wire.Applied, Size: size}, nil),
					make([]byte, size)...))
			}
		}
		// The second value does not fit into the budget, and the last two results are missing.
		want := []wire.Outcome{wire.Applied, wire.NotApplied, wire.Applied, wire.Applied, wire.Unknown, wire.Unknown}
		results, err := l.ExecuteBatch(t.Context(), slices.Repeat([]*kv.Request{{}}, len(want)), kv.BatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer results.Close()
		for i := range want {
			if got := outcomeOf(results.Next()); got != want[i] {
				t.Errorf("result %d is %s", i, got)
			}
		}
	})
}

// get returns the size of the value that has come.
func (l *keyLink) get(ctx context.Context, req kv.Request) (int, error) {
	req.Key = append(req.Key, 'k')
	reply, err := l.Execute(ctx, &req)
	if reply.Body != nil {
		defer reply.Body.Close()
		reply.Value, err = io.ReadAll(reply.Body)
	}
	return len(reply.Value), err
}

func TestGetsShareTheCallOfWritesUnlessTheValueIsLarge(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.put(t.Context(), "k")
		for _, c := range []struct {
			size  int
			calls int64
		}{{0, 1}, {maxStreamedValueBytes, 1}, {maxStreamedValueBytes + 1, 2}, {1, 2}} {
			l.value = make([]byte, c.size)
			if got, err := l.get(t.Context(), kv.Request{}); err != nil || got != c.size || l.calls.Load() != c.calls {
				t.Errorf("%d of %d bytes, %v, after %d calls", got, c.size, err, l.calls.Load())
			}
		}
	})
}

func TestSlowGetOfAStreamEndsInTimeAndDelaysNoOther(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		const timeout = 300 * time.Millisecond
		l.read = func(req *kv.Request) {
			if len(req.Key) > 1 {
				if req.AttemptTimeout != timeout || req.Consistency != wire.Linearizable {
					t.Errorf("the replica got %+v", req)
				}
				time.Sleep(time.Second)
			}
		}
		slow, began := make(chan error, 1), time.Now()
		go func() {
			_, err := l.get(t.Context(), kv.Request{
				Key:            []byte("slow"),
				Consistency:    wire.Linearizable,
				AttemptTimeout: timeout,
			})
			slow <- err
		}()
		time.Sleep(timeout / 3)
		_, err := l.get(t.Context(), kv.Request{})
		if err != nil || l.put(t.Context(), "k") != wire.Applied || len(slow) > 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if err := <-slow; !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != timeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		time.Sleep(time.Second)
	})
}

// A stream outlives its replica, whose data stands still from then on.
func TestStreamDoesNotReadFromARemovedReplica(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		stale := kv.Request{Consistency: wire.Stale}
		if _, err := l.get(t.Context(), stale); err != nil {
			t.Fatal(err)
		}
		l.server.Remove(0)
		l.server.Add(kv.Target{Replica: keyReplica{link: &keyLink{value: []byte("new")}}, Admin: adminClient{}})
		if got, err := l.get(t.Context(), stale); err != nil || got != len("new") {
			t.Errorf("%d bytes, %v; want those of the new replica", got, err)
		}
	})
}

// The router holds values of a stream outside its budget.
func TestStreamTakesNoLargeValue(t *testing.T) {
	withKeyLink(t, func(t *testing.T, l *keyLink) {
		l.once = func(w http.ResponseWriter, r *http.Request) {
			control := http.NewResponseController(w)
			_, _ = control.EnableFullDuplex(), control.Flush()
			_, _ = (&frameReader{from: r.Body}).next()
			const size = maxStreamedValueBytes + 1
			_, _ = w.Write(append(appendReply(nil, 0, &kv.Reply{Outcome: wire.Applied, Size: size}, nil),
				make([]byte, size)...))
			_ = control.Flush()
		}
		if _, err := l.get(t.Context(), kv.Request{}); !errors.Is(err, errMalformedFrame) {
			t.Error(err)
		}
	})
}
