package httpserver

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestShutdownEndsConnectionsInUseWithAReply: a busy client meets no closed connection.
func TestShutdownEndsConnectionsInUseWithAReply(t *testing.T) {
	memnet.Test(t, testShutdownEndsConnectionsInUseWithAReply)
}

func testShutdownEndsConnectionsInUseWithAReply(t *testing.T) {
	var memory memnet.Network
	l, err := memory.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{
		Handler:       echo,
		HeaderTimeout: time.Minute,
		BodyTimeout:   time.Minute,
		IdleTimeout:   time.Minute,
		Limiter:       NewConnectionLimiter(100, nil, nil),
	})
	defer s.Close()
	served, stopped := make(chan error, 1), make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	var pool []*testClient
	for range 5 {
		c := dialOn(t, memory.Dial, l.Addr().String())
		c.send(health)
		c.reply()
		pool = append(pool, c)
	}
	go func() { stopped <- s.Shutdown(t.Context()) }()
	for i, c := range pool[1:] {
		time.Sleep(quietTime * 3 / 4)
		c.send(health)
		reply, err := http.ReadResponse(c.replies, nil)
		if err != nil || reply.StatusCode != http.StatusOK || !reply.Close {
			t.Fatalf("connection %d: %+v, %v; want a last reply", i, reply, err)
		}
		c.Close()
	}
	if _, err := memory.Dial(t.Context(), l.Addr().String()); err == nil {
		t.Error("a new connection was accepted")
	}
	pool[0].ended()
	if err := <-stopped; err != nil || !errors.Is(<-served, http.ErrServerClosed) {
		t.Errorf("Shutdown returns %v, or Serve another error than ErrServerClosed", err)
	}
}
