package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/node/nodelog"
)

// logText collects a log.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// TestClientsCannotForgeLogLinesOrHeaders: whatever a request contains, it adds no line to the log
// and no header to the reply.
func TestClientsCannotForgeLogLinesOrHeaders(t *testing.T) {
	out := &logText{}
	log := nodelog.New(out, nil)
	// The other nodes are missing. So each request for a key fails, which is logged.
	n := openSingle(t, Config{
		Join:           []string{"127.0.0.1:1", "127.0.0.1:2"},
		Logger:         log.Logger(),
		RequestTimeout: 50 * time.Millisecond,
		Timing:         Timing{LeaderWait: time.Millisecond},
	})
	const forged = "%0D%0AEvil:%201%0D%0Atime=2000-01-01T00:00:00Z%20level=ERROR%20msg=evil%1B[2J"
	failed := 0
	for _, inJSON := range []bool{false, true} {
		log.Set(slog.LevelDebug, inJSON)
		for _, path := range []string{
			"/v1/kv/" + forged, "/v1/operations/" + forged, "/v1/kv/k?consistency=" + forged, "/v1/kv?prefix=" + forged,
			"/v1/kv?cursor=" + forged, "/" + forged, "/v1/cluster/shards/" + forged,
		} {
			for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodPost, "time=2000"} {
				for _, header := range []string{
					"", "X-Request-Id: a\tb", "X-Request-Id: \xff", "X-Request-Id: a\rEvil: 1", "X-Request-Id: a\x00",
					"X-Request-Id: " + forged, "Idempotency-Key: " + forged, "If-Match: " + forged,
				} {
					if n.askForged(t, method, path, header) >= http.StatusInternalServerError {
						failed++
					}
				}
			}
		}
	}
	log.Close(time.Minute)
	text := out.String()
	if logged := strings.Count(text, "request failed"); failed == 0 || logged < failed {
		t.Errorf("%d requests failed, %d are in the log", failed, logged)
	}
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") || strings.ContainsAny(line, "\r\x1b\x00") ||
			(!strings.HasPrefix(line, "time=20") && !json.Valid([]byte(line))) || strings.HasPrefix(line, "time=2000") {
			t.Fatalf("a client wrote into the log: %q", line)
		}
	}
}

// askForged sends a request as it is given, and looks at the head of the reply.
func (n *Node) askForged(t *testing.T, method, path, header string) (status int) {
	t.Helper()
	c := dialNode(t, n)
	defer c.Close()
	if header != "" {
		header += "\r\n"
	}
	if _, err := fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 1\r\n%s\r\nx",
		method, path, header); err != nil {
		t.Fatal(err)
	}
	reply, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatalf("%s %s %q: %v", method, path, header, err)
	}
	defer reply.Body.Close()
	_, _ = io.Copy(io.Discard, reply.Body) // only the head matters
	for name, values := range reply.Header {
		value := strings.Join(values, ", ")
		if name == "Evil" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%s %s %q: the reply has the header %s: %q", method, path, header, name, value)
		}
	}
	return reply.StatusCode
}
