//go:build go1.25

package client

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// readSlowly answers one put, whose body it reads at 32 KiB/s.
func readSlowly(conn net.Conn) {
	defer conn.Close()
	request, err := http.ReadRequest(bufio.NewReader(conn))
	for err == nil {
		time.Sleep(time.Second)
		_, err = io.CopyN(io.Discard, request.Body, 32<<10)
	}
	_, _ = io.WriteString(conn, "HTTP/1.1 201 Created\r\nKvorum-Outcome: applied\r\nETag: \"1\"\r\n"+
		"Content-Length: 0\r\n\r\n")
}

func TestUploadMayTakeLongerThanAnAttemptIfItProgresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, err := New(Config{
			Timeout: time.Minute,
			Dial: func(context.Context, string) (net.Conn, error) {
				own, other := net.Pipe()
				go readSlowly(other)
				return own, nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := kv.Put(t.Context(), "k", make([]byte, 1<<20)); err != nil {
			t.Error(err)
		}
		kv.Close()
		time.Sleep(time.Minute) // for the goroutines of readSlowly
	})
}
