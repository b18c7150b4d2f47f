package httpserver

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// waitTimeout is for what should happen at once.
const waitTimeout = 20 * time.Second

// serve starts a server on loopback and returns its address. Zero times are a minute.
func serve(t testing.TB, o Options) string {
	t.Helper()
	return serveOn(t, network.Listen, o)
}

func serveOn(t testing.TB, listen func(context.Context, string) (net.Listener, error), o Options) string {
	t.Helper()
	for _, d := range []*time.Duration{&o.HeaderTimeout, &o.BodyTimeout, &o.IdleTimeout} {
		if *d == 0 {
			*d = time.Minute
		}
	}
	l, err := listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(o)
	done := make(chan error)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if err := <-done; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// testClient is the other end of a connection, used by hand.
type testClient struct {
	halfCloser
	t       testing.TB
	replies *bufio.Reader
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func dial(t testing.TB, address string) *testClient {
	t.Helper()
	return dialOn(t, network.Dial, address)
}

func dialOn(t testing.TB, open func(context.Context, string) (net.Conn, error), address string) *testClient {
	t.Helper()
	c, err := open(context.Background(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	return &testClient{c.(halfCloser), t, bufio.NewReader(c)}
}

func (c *testClient) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatal(err)
	}
}

// reply reads the next reply: its status and its body.
func (c *testClient) reply() (int, string) {
	c.t.Helper()
	r, err := http.ReadResponse(c.replies, nil)
	if err != nil {
		c.t.Fatalf("no reply: %v", err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		c.t.Fatalf("reply %d was cut: %v", r.StatusCode, err)
	}
	return r.StatusCode, string(body)
}

// ended waits for the server to close in good order: a reset is none.
func (c *testClient) ended() {
	c.t.Helper()
	if n, err := c.replies.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		c.t.Errorf("read %d bytes, %v: want the end of the stream", n, err)
	}
}

// echo replies with the body that was sent.
var echo = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = w.Write(body)
})

func put(size int) string {
	return "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: " + strconv.Itoa(size) + "\r\n\r\n" + strings.Repeat("x", size)
}
