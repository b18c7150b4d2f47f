package rpc

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// heldStreams is a keyStreams whose requests a test answers step by step.
type heldStreams struct {
	keyStreams
	t        *testing.T
	requests chan *heldRequest
	clients  sync.WaitGroup
}

type heldRequest struct {
	ctx     context.Context
	begin   chan error // nil begins the reply
	writes  chan []byte
	results *io.PipeWriter
}

func withHeldStreams(t *testing.T, test func(*heldStreams)) {
	synctest.Test(t, func(t *testing.T) {
		h := &heldStreams{t: t, requests: make(chan *heldRequest, 10)}
		h.open = h.hold
		test(h)
		h.clients.Wait()
		h.close()
		if synctest.Wait(); len(h.current) > 0 || len(h.requests) > 0 {
			t.Errorf("%d streams are left, and %d were not expected", len(h.current), len(h.requests))
		}
	})
}

func (h *heldStreams) hold(_ endpoint, ctx context.Context, _ string, writes io.Reader) (io.Reader, error) {
	reply, results := io.Pipe()
	r := &heldRequest{ctx, make(chan error), make(chan []byte, 1000), results}
	context.AfterFunc(ctx, func() { results.Close() })
	go func() {
		frames := frameReader{from: bufio.NewReader(writes)}
		for w, err := frames.next(); err == nil; w, err = frames.next() {
			r.writes <- bytes.Clone(w)
		}
	}()
	h.requests <- r
	select {
	case err := <-r.begin:
		return reply, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// accept begins the reply to the next request.
func (h *heldStreams) accept() *heldRequest {
	r := <-h.requests
	r.begin <- nil
	synctest.Wait()
	return r
}

// answer gives the oldest write its own revision as the result.
func (r *heldRequest) answer(err error) {
	id, req, _ := decodeRequest(<-r.writes, 0)
	_, _ = r.results.Write(appendReply(nil, id, &kv.Reply{Outcome: wire.Applied, Revision: req.Revision}, err))
	synctest.Wait()
}

// write starts a client that waits for so long, and checks how its write ends.
func (h *heldStreams) write(own store.Revision, timeout time.Duration, want wire.Outcome) {
	h.clients.Go(func() {
		ctx, cancel := context.WithTimeout(h.t.Context(), timeout)
		defer cancel()
		got, err := h.execute(ctx, endpoint{}, &kv.Request{Operation: kv.Put, Revision: own, Value: make([]byte, 5000)})
		if outcomeOf(got, err) != want || (want == wire.Applied && (err != nil || got.Revision != own)) {
			h.t.Errorf("write %d got %+v, %v; want %s", own, got, err, want)
		}
	})
	synctest.Wait()
}

func TestEachWriteOfAStreamGetsItsOwnResult(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		h.write(100, time.Millisecond, wire.NotApplied) // it gives up before it is sent
		for own := range store.Revision(20) {
			h.write(own, time.Hour, wire.Applied)
		}
		time.Sleep(2 * time.Millisecond)
		r := h.accept()
		h.write(101, time.Millisecond, wire.Unknown) // it gives up afterwards
		h.write(102, time.Hour, wire.Applied)
		time.Sleep(2 * time.Millisecond)
		if len(r.writes) != 22 {
			h.t.Fatalf("%d writes were sent", len(r.writes))
		}
		for range 22 {
			r.answer(nil)
		}
	})
}

func TestWriteOfAStreamIsUnknownUnlessItWasNotSent(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		for _, failure := range []error{errors.New("reset"), wire.Errorf(wire.CodeInternal, "")} {
			h.write(1, time.Hour, wire.NotApplied)
			r := <-h.requests
			if r.begin <- failure; len(r.writes) > 0 {
				h.t.Error("a write was sent before the reply began")
			}
			synctest.Wait()
		}
		h.write(2, time.Hour, wire.NotApplied)
		<-(<-h.requests).ctx.Done() // the reply never begins
		synctest.Wait()
		h.write(3, time.Hour, wire.Unknown)
		h.accept().results.Close()
	})
}

func TestNewWritesAvoidASilentStream(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		h.write(1, time.Hour, wire.Applied)
		silent := h.accept()
		time.Sleep(streamSuspectAfter + time.Millisecond)
		h.write(2, time.Hour, wire.Applied)
		h.accept().answer(nil)
		if silent.answer(nil); silent.ctx.Err() == nil {
			h.t.Error("the old stream goes on without writes")
		}
	})
}

func TestStreamEndsWhenItIsOfNoUse(t *testing.T) {
	for name, steps := range map[string]func(*heldStreams, *heldRequest){
		"idle": func(*heldStreams, *heldRequest) { time.Sleep(streamIdle) },
		"its last client gives up": func(h *heldStreams, _ *heldRequest) {
			h.write(2, time.Millisecond, wire.Unknown)
			time.Sleep(time.Millisecond)
		},
		"its replica is closed": func(h *heldStreams, r *heldRequest) {
			h.write(2, time.Hour, wire.NotApplied)
			r.answer(wire.Errorf(wire.CodeDraining, ""))
		},
	} {
		withHeldStreams(t, func(h *heldStreams) {
			h.write(1, time.Hour, wire.Applied)
			r := h.accept()
			if r.answer(nil); r.ctx.Err() != nil {
				h.t.Errorf("%s: it ends too early", name)
			}
			steps(h, r)
			if synctest.Wait(); r.ctx.Err() == nil {
				h.t.Errorf("%s: it goes on", name)
			}
		})
	}
}
