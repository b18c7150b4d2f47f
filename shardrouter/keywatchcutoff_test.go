package shardrouter_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/memnet"
)

// TestWatchEndsAtAReplicaThatIsCutOff: the replica cannot tell whether the others have stopped or
// go on without it. So its heartbeats must not say that nothing changes.
func TestWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	memnet.Test(t, testWatchEndsAtAReplicaThatIsCutOff)
}

func testWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	c := memoryCluster(t, 1, 3)
	alone := c.follower(t, 0)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base(alone)+"/v1/watch?key=k&from=now", nil)
	if err != nil {
		t.Fatal(err)
	}
	transport, release := transportTo(fakeHost)
	defer release()
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	noTime, end := context.WithCancel(t.Context())
	end()
	for _, n := range c.nodes() {
		if c.base(n) != c.base(alone) {
			_ = n.Close(noTime)
		}
	}
	if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), "event: end") {
		t.Errorf("the watch did not end: %v, after %s", err, text)
	}
}
