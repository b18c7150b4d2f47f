package node

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// TestNodeKeepsItsLimits: the limits of connections and memory work in a running node, not only in
// their own packages.
func TestNodeKeepsItsLimits(t *testing.T) {
	const memory = 1 << 20 // so little that connections get minConnections
	n := openSingle(t, Config{
		MaxRequestBytes: memory,
		MaxValueBytes:   2 * memory,
		Timing:          Timing{ReadHeaderTimeout: time.Hour, ReadTimeout: time.Hour},
	})
	for name, want := range map[string]float64{
		"kvorum_client_connections_limit": minConnections,
		"kvorum_request_bytes_limit":      memory,
	} {
		if got := n.metric(t, name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	// A value for which there is memory only without the limit.
	status, text := n.ask(t, http.MethodPut, "/v1/kv/k", strings.Repeat("x", memory+memory/2))
	if status != http.StatusRequestEntityTooLarge || !strings.Contains(text, "--max-request-bytes") {
		t.Errorf("a value larger than the memory for requests: %d %s", status, text)
	}
	// More connections than places: the one that has waited longest makes space.
	first := dialNode(t, n)
	for range minConnections {
		dialNode(t, n)
	}
	if _, err := first.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the first of %d idle connections is still open: %v", minConnections+1, err)
	}
	if evicted := n.metric(t, "kvorum_client_connections_evicted_total"); evicted == 0 {
		t.Error("no connection counts as evicted")
	}
}
