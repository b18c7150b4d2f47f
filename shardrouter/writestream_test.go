package shardrouter

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// heldStreams is a writeStreams whose requests a test answers step by step.
type heldStreams struct {
	writeStreams
	t        *testing.T
	requests chan *heldRequest
	clients  sync.WaitGroup
}

type heldRequest struct {
	ctx     context.Context
	begin   chan error // nil begins the reply
	writes  chan replica.ForwardedWrite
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

func (h *heldStreams) hold(ctx context.Context, _ target, writes io.Reader) (io.Reader, error) {
	reply, results := io.Pipe()
	r := &heldRequest{ctx, make(chan error), make(chan replica.ForwardedWrite, 1000), results}
	context.AfterFunc(ctx, func() { results.Close() })
	go func() {
		frames := bufio.NewReaderSize(writes, replica.FrameReaderBytes)
		for w, err := replica.ReadForwardedWrite(frames); err == nil; w, err = replica.ReadForwardedWrite(frames) {
			r.writes <- w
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
func (r *heldRequest) answer(err *wire.Error) {
	result := replica.ForwardedResult{Revision: (<-r.writes).Revision, Err: err}
	_, _ = r.results.Write(result.AppendFrame(nil))
	synctest.Wait()
}

// write starts a client that waits for so long, and checks how its write ends.
func (h *heldStreams) write(own store.Revision, patience time.Duration, want writeStep) {
	h.clients.Go(func() {
		ctx, cancel := context.WithTimeout(h.t.Context(), patience)
		defer cancel()
		got, err := h.forward(ctx, target{}, replica.ForwardedWrite{Revision: own, Value: make([]byte, 5000)})
		if afterWrite(err) != want || want == writeDone && (err != nil || got.Revision != own) {
			h.t.Errorf("write %d got %+v, %v; want step %d", own, got, err, want)
		}
	})
	synctest.Wait()
}

func TestEachWriteOfAStreamGetsItsOwnResult(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		h.write(100, time.Millisecond, writeRetriable) // it gives up before it is sent
		for own := range store.Revision(20) {
			h.write(own, time.Hour, writeDone)
		}
		time.Sleep(2 * time.Millisecond)
		r := h.accept()
		h.write(101, time.Millisecond, writeUnknown) // it gives up afterwards
		h.write(102, time.Hour, writeDone)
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
			h.write(1, time.Hour, writeRetriable)
			r := <-h.requests
			if r.begin <- failure; len(r.writes) > 0 {
				h.t.Error("a write was sent before the reply began")
			}
			synctest.Wait()
		}
		h.write(2, time.Hour, writeRetriable)
		<-(<-h.requests).ctx.Done() // the reply never begins
		synctest.Wait()
		h.write(3, time.Hour, writeUnknown)
		h.accept().results.Close()
	})
}

func TestNewWritesAvoidASilentStream(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		h.write(1, time.Hour, writeDone)
		silent := h.accept()
		time.Sleep(suspectAfter + time.Millisecond)
		h.write(2, time.Hour, writeDone)
		h.accept().answer(nil)
		if silent.answer(nil); silent.ctx.Err() == nil {
			h.t.Error("the old stream goes on without writes")
		}
	})
}

func TestStreamEndsWhenItIsOfNoUse(t *testing.T) {
	for name, steps := range map[string]func(*heldStreams, *heldRequest){
		"idle": func(*heldStreams, *heldRequest) { time.Sleep(replica.WriteStreamIdle) },
		"its last client gives up": func(h *heldStreams, _ *heldRequest) {
			h.write(2, time.Millisecond, writeUnknown)
			time.Sleep(time.Millisecond)
		},
		"its replica is closed": func(h *heldStreams, r *heldRequest) {
			h.write(2, time.Hour, writeRetriable)
			r.answer(wire.Errorf(wire.CodeDraining, ""))
		},
	} {
		withHeldStreams(t, func(h *heldStreams) {
			h.write(1, time.Hour, writeDone)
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

func TestOlderReleaseIsRarelyAskedForAStream(t *testing.T) {
	withHeldStreams(t, func(h *heldStreams) {
		refusal := wire.Errorf(wire.CodeNoSuchPath, "")
		for range 2 {
			go func() { (<-h.requests).begin <- refusal }()
			for range 3 {
				if _, err := h.forward(h.t.Context(), target{}, replica.ForwardedWrite{}); err != refusal {
					h.t.Fatal(err)
				}
			}
			time.Sleep(olderReleaseFor + time.Millisecond)
		}
	})
}
