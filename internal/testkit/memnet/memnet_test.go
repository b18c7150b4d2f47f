package memnet

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestConnectionsAreLikeSockets(t *testing.T) { Test(t, testConnectionsAreLikeSockets) }

func testConnectionsAreLikeSockets(t *testing.T) {
	want := func(err, wanted error) {
		t.Helper()
		if !errors.Is(err, wanted) {
			t.Fatalf("got %v, want %v", err, wanted)
		}
	}
	var n Network
	l, err := n.Listen(t.Context(), "127.0.0.1:0")
	want(err, nil)
	_, err = n.Listen(t.Context(), l.Addr().String())
	want(err, syscall.EADDRINUSE)
	here, err := n.Dial(t.Context(), l.Addr().String())
	want(err, nil)
	there, err := l.Accept()
	want(err, nil)
	want(l.Close(), nil)
	_, err = n.Dial(t.Context(), l.Addr().String())
	want(err, syscall.ECONNREFUSED)

	want(here.SetDeadline(time.Now().Add(time.Hour)), nil)
	_, err = here.Write(make([]byte, bufferBytes+1))
	want(err, os.ErrDeadlineExceeded)
	want(here.Close(), nil)
	if got, err := io.ReadAll(there); err != nil || len(got) != bufferBytes {
		t.Errorf("read %d bytes, %v: want all that were buffered", len(got), err)
	}
	_, err = here.Read(make([]byte, 1))
	want(err, net.ErrClosed)
	_, err = there.Write([]byte("x"))
	want(err, syscall.EPIPE)
}
