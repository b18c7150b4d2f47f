package httpserver

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// working tells when it is asked, and replies when it may, or when its context ends.
type working struct {
	asked chan string
	may   chan struct{}
	ended chan struct{}
}

func newWorking() *working {
	return &working{make(chan string, 10), make(chan struct{}, 10), make(chan struct{}, 10)}
}

func (h *working) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.asked <- r.Method + " " + string(body)
	select {
	case <-h.may:
	case <-r.Context().Done():
		h.ended <- struct{}{}
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// TestHalfClosedConnectionIsServed: a client that has closed its sending half still gets its
// replies.
func TestHalfClosedConnectionIsServed(t *testing.T) {
	h := newWorking()
	address := serve(t, Options{Handler: h})
	for name, test := range map[string]struct {
		sent  string
		times int
	}{
		"GET":               {"GET / HTTP/1.1\r\nHost: h\r\n\r\n", 1},
		"PUT":               {put(3), 1},
		"large PUT":         {put(100_000), 1},
		"HTTP/1.0":          {"GET / HTTP/1.0\r\n\r\n", 1},
		"Connection: close": {"GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", 1},
		"chunked": {
			"PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n", 1,
		},
		"pipelined": {strings.Repeat(put(3), 4), 4},
	} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, address)
			c.send(test.sent)
			if err := c.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			for range test.times {
				<-h.asked
				select {
				case <-h.ended:
					t.Error("the request was cancelled")
				default: // too early to see it for certain: a wrong server is seen by the status
				}
				h.may <- struct{}{}
				if status, _ := c.reply(); status != http.StatusOK {
					t.Errorf("status %d", status)
				}
			}
			c.ended()
		})
	}
}

// TestCutRequestIsRefused: a connection that ends in the middle of a request is not just half
// closed.
func TestCutRequestIsRefused(t *testing.T) {
	address := serve(t, Options{Handler: newWorking()})
	for _, sent := range []string{
		"GET / HTTP/1.1\r\nHost: h\r\n",
		strings.TrimSuffix(put(10), "x"),
		strings.TrimSuffix(put(10_000), "x"),
		"PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n",
	} {
		c := dial(t, address)
		c.send(sent)
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if status, _ := c.reply(); status != http.StatusBadRequest {
			t.Errorf("%.30q: status %d", sent, status)
		}
	}
}

// TestResetCancelsTheRequest: the request's context ends when the client resets the connection,
// half closed or not.
func TestResetCancelsTheRequest(t *testing.T) {
	h := newWorking()
	address := serve(t, Options{Handler: h})
	for _, halfClosed := range []bool{false, true} {
		c := dial(t, address)
		const request = "PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx"
		h.may <- struct{}{}
		c.send(request) // the connection is then one that is reused
		<-h.asked
		c.reply()
		c.send(request)
		<-h.asked
		if halfClosed {
			if err := c.CloseWrite(); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.halfCloser.(*net.TCPConn).SetLinger(0); err != nil {
			t.Fatal(err)
		}
		c.Close()
		<-h.ended
	}
}

// TestKeyRequestsFollowEachOther: what a client sends during a request for a key is not lost.
func TestKeyRequestsFollowEachOther(t *testing.T) {
	h := newWorking()
	c := dial(t, serve(t, Options{Handler: h}))
	request := func(i int) string {
		return fmt.Sprintf("PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\n%d", i)
	}
	c.send(request(0))
	for i := range 5 {
		if asked := <-h.asked; asked != fmt.Sprint("PUT ", i) {
			t.Fatalf("request %d is %q", i, asked)
		}
		if i < 4 {
			c.send(request(i + 1))
		} else if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		h.may <- struct{}{}
		if status, _ := c.reply(); status != http.StatusOK {
			t.Errorf("request %d: status %d", i, status)
		}
	}
	c.ended()
}

func TestCloseCancelsARequestWithAnUnreadBody(t *testing.T) {
	h := newWorking()
	readsNothing := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		h.asked <- r.Method
		<-r.Context().Done()
		h.ended <- struct{}{}
	})
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{
		Handler:       readsNothing,
		HeaderTimeout: time.Minute,
		BodyTimeout:   time.Minute,
		IdleTimeout:   time.Minute,
	})
	go func() { _ = s.Serve(l) }() // ends with Close
	dial(t, l.Addr().String()).send(put(3))
	<-h.asked
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	select {
	case <-h.ended:
	case <-time.After(waitTimeout):
		t.Error("the request goes on")
	}
}
