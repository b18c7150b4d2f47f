package httpserver

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/network"
)

const openWindow = 1 << 20

func awaitCondition(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (c *frameClient) awaitClose() {
	c.t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatal("the server has not closed the connection")
	}
}

// endless replies with one line, and then waits until the request is cancelled.
var endless = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	_, _ = io.WriteString(w, "begun\n")
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
})

func TestHTTP2CarriesLargeBodiesAndFreesItsMemory(t *testing.T) {
	memory := budget.New(1 << 30)
	address := serveTLS(t, Options{Handler: echo, Limiter: NewConnectionLimiter(1000, memory, nil)})
	browser := newBrowser(t)
	body := strings.Repeat("x", 10*streamWindow)
	reply, err := browser.Post("https://"+address, "text/plain", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(reply.Body)
	reply.Body.Close()
	if err != nil || reply.ProtoMajor != 2 || string(got) != body {
		t.Errorf("got %d bytes in %s, %v", len(got), reply.Proto, err)
	}
	awaitCondition(t, "the memory is free", func() bool {
		browser.CloseIdleConnections()
		return memory.Used() == 0
	})
}

func TestStreamsCountAsConnectionsOfTheirAddress(t *testing.T) {
	limiter := NewConnectionLimiter(40, nil, nil)
	address := serveTLS(t, Options{Handler: endless, Limiter: limiter})
	c := dialHTTP2(t, address, openWindow)
	const slots = 40 - 40/shortDivisor - 40/reservedDivisor
	stream := uint32(1)
	for range slots - 1 { // the connection has one slot
		c.get(stream, wire.PathWatch)
		if got := c.await(frameData, stream); got != "begun\n" {
			t.Fatalf("stream %d got %q", stream, got)
		}
		stream += 2
	}
	c.get(stream, wire.PathWatch)
	if got := c.await(frameData, stream); !strings.Contains(got, string(wire.CodeOverloaded)) {
		t.Errorf("a watch beyond the limit got %q", got)
	}
	c.get(stream+2, "/short")
	if got := c.await(frameData, stream+2); got != "begun\n" {
		t.Errorf("a short request got %q", got)
	}
	c.Close()
	awaitCondition(t, "all slots are free", func() bool { return limiter.Counts().Open == 0 })
}

func TestResetStreamsCountUntilTheirHandlersReturn(t *testing.T) {
	var running atomic.Int64
	stubborn := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		running.Add(1)
		<-t.Context().Done()
	})
	limiter := NewConnectionLimiter(40, nil, nil)
	c := dialHTTP2(t, serveTLS(t, Options{Handler: stubborn, Limiter: limiter}), openWindow)
	const cancel = 8
	c.get(1, "/") // otherwise the connection is idle, and is closed to make space
	for stream := uint32(3); stream < 400; stream += 2 {
		c.get(stream, "/")
		c.send(frameReset, 0, stream, []byte{0, 0, 0, cancel})
	}
	c.get(401, "/")
	if got := c.await(frameData, 401); !strings.Contains(got, string(wire.CodeOverloaded)) || running.Load() > 40 {
		t.Errorf("%d handlers run, and the next request got %q", running.Load(), got)
	}
}

// net/http never starts the handler of a request that was reset while the request was queued.
func TestResetOfAQueuedRequestKeepsTheConnection(t *testing.T) {
	var running atomic.Int64
	release := make(chan struct{})
	stubborn := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		running.Add(1)
		<-release
		_, _ = io.WriteString(w, "served")
	})
	c := dialHTTP2(t, serveTLS(t, Options{Handler: stubborn}), openWindow)
	const cancel, last = 8, 2*maxStreams + 3
	for stream := uint32(1); stream < last; stream += 2 {
		c.get(stream, "/")
		c.send(frameReset, 0, stream, []byte{0, 0, 0, cancel})
	}
	c.send(framePing, 0, 0, make([]byte, 8))
	c.await(framePing, 0) // net/http has now seen all resets
	awaitCondition(t, "all handlers run", func() bool { return running.Load() == maxStreams })
	close(release)
	c.get(last, "/")
	if got := c.await(frameData, last); got != "served" {
		t.Errorf("the next request got %q", got)
	}
}

func TestFramesAreNotReadWhileTheirRepliesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		c := newHTTP2Conn(&conn{Conn: server})
		c.writing <- struct{}{}
		ping := append([]byte{0, 0, 8, framePing, 0, 0, 0, 0, 0}, make([]byte, 8)...)
		go client.Write(append(make([]byte, prefaceBytes), bytes.Repeat(ping, 10*maxFramesPerWrite)...))
		go func() {
			for err := error(nil); err == nil; {
				_, err = c.Read(make([]byte, frameHeaderBytes))
			}
		}()
		synctest.Wait()
		if c.frames.frames != maxFramesPerWrite {
			t.Errorf("%d frames were read during a write", c.frames.frames)
		}
		<-c.writing
		synctest.Wait()
		if c.frames.frames != 10*maxFramesPerWrite {
			t.Errorf("%d frames were read after the write", c.frames.frames)
		}
	})
}

func TestOnlySomeConnectionsGetHTTP2(t *testing.T) {
	address := serveTLS(t, Options{Handler: echo, Limiter: NewConnectionLimiter(2*http2Divisor, nil, nil)})
	var got []string
	for range 3 {
		got = append(got, offerHTTP2(t, address).ConnectionState().NegotiatedProtocol)
	}
	if want := []string{protocolHTTP2, protocolHTTP2, protocolHTTP1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestIdleAndSlowHTTP2ClientsMakeSpace(t *testing.T) {
	for name, occupy := range map[string]func(c *frameClient, stream uint32){
		"idle":         func(c *frameClient, stream uint32) {},
		"sends slowly": func(c *frameClient, stream uint32) { c.request(stream, flagEndHeaders, http.MethodPut, "/") },
		// The reply is so short that the handler returns without waiting.
		"does not read": func(c *frameClient, stream uint32) {
			c.request(stream, flagEndHeaders, http.MethodPut, "/")
			c.send(frameData, flagEndStream, stream, []byte("x"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			limiter := NewConnectionLimiter(100, nil, nil)
			c := dialHTTP2(t, serveTLS(t, Options{Handler: echo, Limiter: limiter}), 0)
			occupy(c, 1)
			if name != "idle" {
				awaitCondition(t, "the stream has a slot", func() bool { return limiter.Counts().Open == 2 })
			}
			awaitCondition(t, "a slot is evicted", func() bool {
				limiter.makeSpace()
				return limiter.Counts().Evicted > 0
			})
			switch name {
			case "idle":
				c.awaitClose()
			case "sends slowly":
				c.await(frameHeaders, 1) // the handler's reply to an incomplete body
			default:
				c.await(frameReset, 1)
			}
		})
	}
}

func TestHeadOfStreamMustArriveInTime(t *testing.T) {
	memory := budget.New(1 << 30)
	limiter := NewConnectionLimiter(100, memory, nil)
	c := dialHTTP2(t, serveTLS(t, Options{Handler: endless, Limiter: limiter, HeaderTimeout: time.Second}), openWindow)
	c.get(1, "/") // so that the connection is not idle
	c.await(frameData, 1)
	c.request(3, 0, http.MethodGet, "/")
	awaitCondition(t, "the head is counted", func() bool { return memory.Used() > largestHeadMemory })
	c.awaitClose()
	awaitCondition(t, "the memory is free", func() bool { return memory.Used() == 0 })
}

func TestBodyOfStreamGetsTimeWhileItArrives(t *testing.T) {
	t.Parallel()
	c := dialHTTP2(t, serveTLS(t, Options{Handler: echo, BodyTimeout: time.Second}), openWindow)
	c.request(1, flagEndHeaders, http.MethodPut, "/")
	c.send(frameData, 0, 1, make([]byte, 10*bodyBytesPerSecond))
	c.request(3, flagEndHeaders, http.MethodPut, "/")
	c.await(frameHeaders, 3) // BodyTimeout has passed
	c.send(frameData, flagEndStream, 1, nil)
	if got := c.await(frameData, 1); got == "" {
		t.Error("the body that had begun to arrive was cut off")
	}
}

func TestWriteDeadlineOfStreamMattersOnlyWhileAWriteWaits(t *testing.T) {
	t.Parallel()
	failed := make(chan error, 1)
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Now())
		time.Sleep(1100 * time.Millisecond) // past HeaderTimeout, as a watch without changes would
		_ = control.SetWriteDeadline(time.Now().Add(time.Second))
		_, err := w.Write(make([]byte, 64<<10))
		failed <- err
	})
	c := dialHTTP2(t, serveTLS(t, Options{Handler: handler, HeaderTimeout: time.Second}), 1)
	c.get(1, "/")
	c.await(frameData, 1)
	c.await(frameReset, 1)
	if <-failed == nil {
		t.Error("a write that the client did not read has succeeded")
	}
}

func TestConnectionIsClosedIfResetCannotBeSent(t *testing.T) {
	t.Parallel()
	limiter := NewConnectionLimiter(100, nil, nil)
	flood := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; _, err = w.Write(make([]byte, 64<<10)) {
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Second))
		}
	})
	c := dialHTTP2(t, serveTLS(t, Options{Handler: flood, Limiter: limiter}), 1<<30)
	const frameWindowUpdate = 0x8
	c.send(frameWindowUpdate, 0, 0, []byte{0x40, 0, 0, 0})
	c.get(1, "/")
	c.await(frameData, 1)
	awaitCondition(t, "the connection is closed", func() bool { return limiter.Counts().Open == 0 })
}

func TestMalformedStreamsReachNoHandler(t *testing.T) {
	t.Parallel()
	unreachable := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got %v", r.Header) })
	address := serveTLS(t, Options{Handler: unreachable, Limiter: NewConnectionLimiter(100, nil, nil)})
	c := dialHTTP2(t, address, openWindow)
	for i, test := range []struct {
		fields []string
		want   string
	}{
		{slices.Repeat([]string{"a", "b"}, maxHeaderLines), "header lines"},
		{[]string{"content-length", "5"}, "Content-Length"},
		{[]string{"content-length", "five"}, "Content-Length"},
	} {
		stream := uint32(2*i + 1)
		c.request(stream, flagEndHeaders|flagEndStream, http.MethodPut, "/", test.fields...)
		if got := c.await(frameData, stream); !strings.Contains(got, test.want) {
			t.Errorf("got %q, want a problem about %s", got, test.want)
		}
	}

	// net/http refuses these itself, and would keep all of them while the client does not read.
	c = dialHTTP2(t, address, 0)
	c.get(1, "/", "connection", "close")
	c.get(3, "/", "connection", "close")
	c.awaitClose()
}

func TestHeadsAndUnreadBodiesOfStreamsAreCounted(t *testing.T) {
	memory := budget.New(1 << 30)
	limiter := NewConnectionLimiter(100, memory, nil)
	c := dialHTTP2(t, serveTLS(t, Options{Handler: endless, Limiter: limiter}), openWindow)
	c.request(1, flagEndHeaders, http.MethodPut, "/", slices.Repeat([]string{"a", strings.Repeat("b", 100)}, 90)...)
	c.await(frameData, 1)
	const want = 2*(ConnectionMemory+tlsMemory) + http2Memory + streamWindow + 9000*memoryPerHeadByte
	if got := memory.Used(); got < want || got > want+largestHeadMemory/2 {
		t.Errorf("%d bytes are counted, want a little more than %d", got, want)
	}
}

func TestShutdownLetsStreamsEnd(t *testing.T) {
	t.Parallel()
	stopping := make(chan struct{})
	s := New(Options{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-stopping
			fmt.Fprint(w, "end")
		}),
		Certificate:   loadCertificate(t).Get,
		Limiter:       NewConnectionLimiter(100, nil, nil),
		HeaderTimeout: time.Minute, BodyTimeout: time.Minute, IdleTimeout: time.Minute,
	})
	s.OnShutdown(func() { close(stopping) })
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	idle := dialHTTP2(t, l.Addr().String(), openWindow)
	reply, err := newBrowser(t).Get("https://" + l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if got, err := io.ReadAll(reply.Body); string(got) != "end" || err != nil || reply.ProtoMajor != 2 {
		t.Errorf("got %q in %s, %v", got, reply.Proto, err)
	}
	idle.await(frameGoAway, 0)
	idle.awaitClose()
}

func TestHTTP2MustBeAgreedInTheHandshake(t *testing.T) {
	c := dialTLS(t, serveTLS(t, Options{Handler: echo}))
	_, _ = io.WriteString(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	reply, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusHTTPVersionNotSupported {
		t.Errorf("got %s", reply.Status)
	}
}
