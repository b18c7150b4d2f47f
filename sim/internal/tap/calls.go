package tap

import (
	"bytes"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Call is a GET request of a client that was answered with status 200. Calls over TLS are not seen.
type Call struct {
	Target   string        // path and query
	From, To timeline.Time // of the request, and of the last byte of the reply
}

// Calls lists the calls in the order of their replies.
func (t *Tap) Calls() []*Call { return t.calls }

// clientConnection carries one HTTP/1.1 request at a time. Each head begins a write of its own.
type clientConnection struct {
	call *Call
	http *httpConnection // nil if nobody wants signals
}

func (c *clientConnection) sentBytes(t *Tap, back bool, b []byte) {
	switch rest, isGet := bytes.CutPrefix(b, []byte("GET ")); {
	case !back && isGet:
		target, _, _ := bytes.Cut(rest, []byte(" "))
		c.call = &Call{Target: string(target), From: t.report.now}
	case !back:
		c.call = nil
	case c.call == nil:
	case c.call.To > 0:
		c.call.To = t.report.now
	case bytes.HasPrefix(b, []byte("HTTP/1.1 200")):
		c.call.To, t.calls = t.report.now, append(t.calls, c.call)
	}
}
