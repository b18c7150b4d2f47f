//go:build integration && nightly

package jepsenlite

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestRepeatedWritesAreSeen checks that the test above can fail: it configures HAProxy to repeat
// writes, and the repeated writes must be found.
func TestRepeatedWritesAreSeen(t *testing.T) {
	ctx := within(t, 3*time.Minute)
	p := newHAProxyCluster(t)
	check(t, cluster.MakeHAProxyRepeatWrites(p.h.Directory))
	p.start(ctx, t)
	w := startCountingWriters(ctx, "http://"+p.h.Front.API, 2*countedWriters, 0, 1, 2)
	n := p.killUntilRepeated(ctx, t, w, 40)
	w.stop()
	repeats, _, _, err := w.repeats(ctx, p.h.Front)
	check(t, err)
	if len(repeats) == 0 {
		t.Fatalf("%d kills, and no write was seen to be repeated: the counting finds nothing; replies: %v",
			n, w.outcomes)
	}
	t.Logf("seen after %d kills: %s", n, repeats[0])
}

// killUntilRepeated kills leaders until a write was executed more often than sent. It returns the
// number of kills.
func (p *haproxyCluster) killUntilRepeated(ctx context.Context, t *testing.T, w *countingWriters, most int) int {
	t.Helper()
	for n := range most {
		if w.anyRepeated() {
			return n
		}
		p.killLeader(ctx, t, w, wire.Shard(n%3), map[string][]time.Duration{})
	}
	return most
}

// TestHTTP2WouldRepeatWrites shows why HTTP/2 is disabled. Without the line that disables it,
// HAProxy reports a write as refused if the node dies during the write. According to HTTP/2 the
// client may then send it again, although it may have been executed.
func TestHTTP2WouldRepeatWrites(t *testing.T) {
	for _, test := range []struct {
		name    string
		without []string // lines of the configuration
		kills   int      // at most
		repeats bool     // must be seen
	}{
		// HAProxy 2.6 causes repeated writes already in this case. From 3.0 on (tested by hand),
		// the separate connection for each write prevents them, so the test does not require them.
		{"accepted", []string{"    option disable-h2-upgrade\n"}, 10, false},
		{
			"and connections reused",
			[]string{"    option disable-h2-upgrade\n", "    option http-server-close\n"},
			40,
			true,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx := within(t, 3*time.Minute)
			p := newHAProxyCluster(t)
			for _, line := range test.without {
				check(t, p.h.Replace(line, ""))
			}
			p.start(ctx, t)
			w := startHTTP2(ctx, "http://"+p.h.Front.API, 2*countedWriters, 0, 1, 2)
			n := p.killUntilRepeated(ctx, t, w, test.kills)
			w.stop()
			repeats, executed, sent, err := w.repeats(ctx, p.h.Front)
			check(t, err)
			t.Logf("%d writes sent once each by callers of net/http, %d executed; "+
				"after %d kills %d signs of repeats, first %q; replies %v, by protocol %v",
				sent, executed, n, len(repeats), first(repeats), w.outcomes, w.carried)
			if w.carried["HTTP/2.0"] == 0 || len(w.carried) != 1 || w.refused > 0 {
				t.Errorf("replies by protocol: %v, %d connections refused: HTTP/2 was to be spoken, and nothing else",
					w.carried, w.refused)
			}
			if test.repeats && len(repeats) == 0 {
				t.Errorf("no write was repeated: the trap is gone, or the counting finds nothing")
			}
		})
	}
}

// startHTTP2 starts writers that only use HTTP/2.
func startHTTP2(ctx context.Context, base string, n int, shards ...wire.Shard) *countingWriters {
	c := newCountingWriters(base, n, shards...)
	for _, w := range c.writers {
		w.client = newHTTPClient(http2Only)
	}
	c.start(ctx)
	return c
}

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}
