package httpserver

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestSlowButSteadyBodyIsTaken: a client that continues to send gets more time; one that stops does
// not.
func TestSlowButSteadyBodyIsTaken(t *testing.T) { memnet.Test(t, testSlowButSteadyBodyIsTaken) }

func testSlowButSteadyBodyIsTaken(t *testing.T) {
	var memory memnet.Network
	address := serveOn(t, memory.Listen, Options{Handler: echo, BodyTimeout: 50 * time.Millisecond})
	steady := dialOn(t, memory.Dial, address)
	whole := put(200 << 10)
	steady.send(whole[:100<<10])
	silent := dialOn(t, memory.Dial, address)
	silent.send(strings.TrimSuffix(put(10), "xxxxxxxxx"))
	if status, _ := silent.reply(); status != http.StatusBadRequest {
		t.Errorf("silent: status %d", status)
	}
	silent.ended()
	time.Sleep(time.Second) // the time of the other would be up, too
	steady.send(whole[100<<10:])
	if status, _ := steady.reply(); status != http.StatusOK {
		t.Errorf("steady: status %d", status)
	}
}

// TestHeadHasOneTimeLimit: it does not begin anew with each byte.
func TestHeadHasOneTimeLimit(t *testing.T) { memnet.Test(t, testHeadHasOneTimeLimit) }

func testHeadHasOneTimeLimit(t *testing.T) {
	var memory memnet.Network
	address := serveOn(t, memory.Listen, Options{Handler: echo, HeaderTimeout: 50 * time.Millisecond})
	c := dialOn(t, memory.Dial, address)
	c.send("GET / HTTP/1.1\r\nHost: h\r\nX: ")
	ended := make(chan error, 1)
	go func() {
		_, err := c.replies.ReadByte()
		ended <- err
	}()
	next := time.NewTicker(5 * time.Millisecond)
	defer next.Stop()
	for {
		select {
		case err := <-ended:
			if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the server did not close the connection: %v", err)
			}
			return
		case <-next.C:
			_, _ = io.WriteString(c, "x") // fails once the server has closed
		}
	}
}
