package httpserver

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// TestShutdownWaitsForRequestsOnly: a request under way gets its reply. Idle clients, and those
// that still send a refused body, do not delay the end.
func TestShutdownWaitsForRequestsOnly(t *testing.T) {
	t.Parallel()
	h := newWorking()
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{
		Handler:       h,
		HeaderTimeout: time.Minute,
		BodyTimeout:   time.Minute,
		IdleTimeout:   time.Minute,
		Limiter:       NewConnectionLimiter(10, nil, nil),
	})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	address := l.Addr().String()

	sending := dial(t, address)
	sending.send("nonsense\r\n\r\n")
	sending.reply()
	dial(t, address) // silent
	begun := dial(t, address)
	begun.send("GET / HTTP/1.1\r\n")
	// This one comes last, so the others have been accepted. The kernel resets those that have not.
	under := dial(t, address)
	under.send(health)
	<-h.asked

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	stopped := make(chan error, 1)
	go func() { stopped <- s.Shutdown(ctx) }()
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		t.Error(err)
	}
	h.may <- struct{}{}
	if status, _ := under.reply(); status != http.StatusOK {
		t.Errorf("status %d", status)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	begun.ended()
	if counts := s.limiter.Counts(); counts.Evicted > 0 {
		t.Errorf("the stop counts as a lack of space for connections: %+v", counts)
	}
}

func TestEmptyOptionsAreRefused(t *testing.T) {
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close() // or a server that does not refuse would run for ever
	if err := New(Options{}).Serve(l); !strings.Contains(err.Error(), "need a Handler") {
		t.Error(err)
	}
}
