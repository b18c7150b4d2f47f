package httpserver

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// TestEarlyRefusalIsRead: a client that sends all of a large body before it reads gets its reply.
func TestEarlyRefusalIsRead(t *testing.T) {
	const limit = 1 << 20
	address := serve(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var over *http.MaxBytesError
		_, err := io.Copy(io.Discard, http.MaxBytesReader(w, r.Body, limit))
		if errors.As(err, &over) || r.URL.Path == "/early" {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})})
	early := serve(t, Options{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
		}),
	})
	for _, size := range []int{2 << 20, 16 << 20} {
		announced := "Content-Length: " + strconv.Itoa(size) + "\r\n\r\n"
		for name, test := range map[string]struct {
			address, head string
			want          int
		}{
			"read to the limit": {address, announced, http.StatusRequestEntityTooLarge},
			"not read":          {early, announced, http.StatusTooManyRequests},
			"chunked": {
				early,
				"Transfer-Encoding: chunked\r\n\r\n" + strconv.FormatInt(int64(size), 16) + "\r\n",
				http.StatusTooManyRequests,
			},
			"no HTTP":        {early, "broken\r\n\r\n", http.StatusBadRequest},
			"unknown coding": {early, "Transfer-Encoding: zip\r\n\r\n", http.StatusNotImplemented},
		} {
			t.Run(name+" "+strconv.Itoa(size>>20)+" MiB", func(t *testing.T) {
				c := dial(t, test.address)
				c.send("PUT / HTTP/1.1\r\nHost: h\r\n" + test.head)
				piece := strings.Repeat("x", 1<<20)
				for range size >> 20 {
					c.send(piece)
				}
				if status, _ := c.reply(); status != test.want {
					t.Errorf("status %d, want %d", status, test.want)
				}
				c.ended()
			})
		}
	}
}

// TestUnwantedBodyIsNotAskedFor: a client that sends "Expect: 100-continue" gets the error instead,
// and the end of the connection.
func TestUnwantedBodyIsNotAskedFor(t *testing.T) {
	address := serve(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > 100 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		echo(w, r)
	})})
	for size, want := range map[int]int{
		3:       http.StatusContinue,
		101:     http.StatusRequestEntityTooLarge,
		1 << 20: http.StatusRequestEntityTooLarge,
	} {
		c := dial(t, address)
		head, body, _ := strings.Cut(put(size), "\r\n\r\n")
		c.send(head + "\r\nExpect: 100-continue\r\n\r\n")
		status, _ := c.reply()
		if status != want {
			t.Errorf("%d bytes: status %d, want %d", size, status, want)
		}
		if status != http.StatusContinue {
			c.ended()
			continue
		}
		c.send(body)
		if status, got := c.reply(); status != http.StatusOK || got != body {
			t.Errorf("%d bytes: status %d, %q", size, status, got)
		}
	}
}

// TestOtherProtocolGetsProblemBody: a client that speaks TLS or HTTP/2 is told what to change.
func TestOtherProtocolGetsProblemBody(t *testing.T) {
	address := serve(t, Options{Handler: echo})
	for sent, want := range map[string]struct {
		status int
		detail string
	}{
		"\x16\x03\x01\x02\x00\x01":         {400, "http://"},
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n": {505, "HTTP/1.1 only"},
	} {
		c := dial(t, address)
		c.send(sent)
		status, body := c.reply()
		if status != want.status || !strings.Contains(body, want.detail) ||
			!strings.Contains(body, `"outcome":"not-applied"`) {
			t.Errorf("%q: status %d, %s", sent, status, body)
		}
		c.ended()
	}
}
