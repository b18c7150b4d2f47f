//go:build go1.25

package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// rawServer is a simple HTTP/1.1 server. answer gets the number of the request, from 1. If it
// returns "", the connection is closed after the request was read: http.Transport would send such a
// request again.
type rawServer struct {
	net.Listener
	mu       sync.Mutex
	requests []string // method and target as they stood on the wire
}

func listenRaw(t *testing.T, answer func(n int) string) *rawServer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &rawServer{Listener: l}
	var running sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { s.talk(conn, answer) })
		}
	})
	return s
}

func (s *rawServer) talk(conn net.Conn, answer func(n int) string) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		length := 0
		for h := "-"; strings.TrimSpace(h) != ""; {
			if h, err = in.ReadString('\n'); err != nil {
				return
			}
			if name, text, _ := strings.Cut(h, ":"); strings.EqualFold(name, "Content-Length") {
				length, _ = strconv.Atoi(strings.TrimSpace(text))
			}
		}
		if _, err := io.CopyN(io.Discard, in, int64(length)); err != nil {
			return
		}
		s.mu.Lock()
		s.requests = append(s.requests, strings.TrimSuffix(strings.TrimSpace(line), " HTTP/1.1"))
		n := len(s.requests)
		s.mu.Unlock()
		text := answer(n)
		if text == "" {
			return
		}
		if _, err := io.WriteString(conn, text); err != nil {
			return
		}
	}
}

func (s *rawServer) seen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.requests...)
}

const rawOK = "HTTP/1.1 200 OK\r\nKvorum-Outcome: applied\r\nETag: \"1\"\r\nContent-Length: 0\r\n\r\n"

// TestTransportNeverReplays: the server closes a kept connection after the second request.
// http.Transport would repeat that request for some methods and headers. It must be sent once for
// each attempt of the client.
func TestTransportNeverReplays(t *testing.T) {
	tests := map[string]write{
		"put": put,
		"empty put": func(ctx context.Context, c *Client) error {
			_, err := c.Put(ctx, "k", nil)
			return err
		},
		"delete":    del,
		"keyed put": keyedPut,
		"keyed empty put": func(ctx context.Context, c *Client) error {
			_, err := c.Put(ctx, "k", nil, IdempotencyKey("a"))
			return err
		},
		"keyed delete": func(ctx context.Context, c *Client) error {
			_, err := c.Delete(ctx, "k", IdempotencyKey("a"))
			return err
		},
		"batch": func(ctx context.Context, c *Client) error {
			_, err := c.Batch(ctx, []Op{OpPut("k", nil)})
			return err
		},
		"transfer": func(ctx context.Context, c *Client) error {
			_, err := c.TransferLeader(ctx, 1, "")
			return err
		},
	}
	for name, do := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := listenRaw(t, func(n int) string {
				if n == 1 {
					return rawOK
				}
				return ""
			})
			c := connect(t, func(c *Config) { c.Retry.MaxAttempts = 1 }, "http://"+s.Addr().String())
			if _, err := c.Get(testContext(t), "warm"); err != nil && !errors.Is(err, ErrNotFound) {
				t.Fatal(err)
			}
			c.config.Retry.MaxAttempts = 1
			err := do(testContext(t), c)
			if !errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("want unknown: %v", err)
			}
			if seen := s.seen(); len(seen) != 2 {
				t.Errorf("%d requests on the wire, want 2: %q", len(seen), seen)
			}
		})
	}
}

// TestIdempotencyKeyArrives: the header that http.Transport must not recognise reaches the server
// under its name.
func TestIdempotencyKeyArrives(t *testing.T) {
	c, s := serve(t, nil, done(200))
	if err := keyedPut(testContext(t), c); err != nil {
		t.Fatal(err)
	}
	if got := s.requests()[0].header.Get(wire.HeaderIdempotencyKey); got != "id-1" {
		t.Fatalf("%s: %q", wire.HeaderIdempotencyKey, got)
	}
}

// TestCutValueIsAnError: the connection is closed in the middle of a value.
func TestCutValueIsAnError(t *testing.T) {
	c, _ := serve(t, nil, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "10")
		value("half")(w, r)
		panic(http.ErrAbortHandler)
	}, value("whole"))
	item, err := c.Get(testContext(t), "k")
	if err != nil || string(item.Value) != "whole" {
		t.Fatalf("%q, %v", item.Value, err)
	}
}
