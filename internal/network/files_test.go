//go:build unix

package network

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestOpenFilesIsTheRaisedLimit(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if got := OpenFiles(); got == 0 || got+1 < uint64(limit.Max) {
		t.Errorf("%d open files, the hard limit is %d", got, limit.Max)
	}
}

// TestAwaitResetIgnoresHalfClosedConnections: the end of what a client sends is not its end; a
// reset is.
func TestAwaitResetIgnoresHalfClosedConnections(t *testing.T) {
	l, err := Listen(context.Background(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, reset := range []bool{false, true} {
		client, err := Dial(t.Context(), l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		socket := client.(interface {
			CloseWrite() error
			SetLinger(int) error
		})
		if err := errors.Join(socket.CloseWrite(), socket.SetLinger(0)); err != nil {
			t.Fatal(err)
		}
		if n, err := server.Read(make([]byte, 1)); n != 0 || err != io.EOF {
			t.Fatal(n, err)
		}
		if reset {
			client.Close()
		} else {
			defer client.Close()
			if err := server.SetReadDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
		}
		if err := AwaitReset(server); errors.Is(err, os.ErrDeadlineExceeded) == reset || err == nil {
			t.Errorf("reset %v: %v", reset, err)
		}
	}
}
