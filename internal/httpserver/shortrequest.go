package httpserver

import (
	"context"
	"net"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

const (
	// shortShare is the part of all places (a tenth) that is for clients which find no other place.
	// They may send one short request at once, as health checks do. So clients that share an
	// address with one that uses many connections, behind a proxy for example, still get answers.
	shortShare = 10
	// shortBody is the longest body of such a request, in bytes.
	shortBody = 16 << 10
)

// enterForShortRequest finds a place for one short request. When all are taken, the oldest
// connection that still waits for its client makes space. So the more clients come, the sooner a
// request must be complete. It returns nil when all these requests are being carried out.
func (p *ConnectionLimiter) enterForShortRequest() *budget.Holder {
	if len(p.mu.short) < p.limit/shortShare {
		memory := p.budget.Holder()
		_ = memory.Take(ConnectionMemory) // health checks must get through also when there is none
		return memory
	}
	for _, c := range p.mu.short {
		if since := c.waitingSince(); since > 0 {
			if memory := p.endIdle(c, since); memory != nil {
				return memory
			}
		}
		if !c.wholeRequest.Load() || c.slowSince(now()) > 0 {
			return p.endSlow(c)
		}
	}
	return nil
}

// shortRequestKey marks the context of a connection that has a place for one short request only.
type shortRequestKey struct{}

func connContext(ctx context.Context, c net.Conn) context.Context {
	if c.(*conn).place.short {
		return context.WithValue(ctx, shortRequestKey{}, true)
	}
	return ctx
}

// tooLongForPlace refuses a long request on a connection that has a place for a short one only. In
// any case the request is the last on such a connection: net/http closes it after the reply.
func tooLongForPlace(w http.ResponseWriter, r *http.Request) bool {
	if r.Context().Value(shortRequestKey{}) == nil {
		return false
	}
	w.Header()["Connection"] = []string{"close"}
	if r.ContentLength <= shortBody && r.URL.Path != wire.PathWatch { // a watch has no end
		return false
	}
	if wire.IsOfEventSource(r) {
		panic(http.ErrAbortHandler) // no reply: see refuseForNow
	}
	p := wire.NewProblem(wire.CodeOverloaded, "all connections of this node for large requests and for watches are in use: try again later, or another node")
	p.Status = http.StatusServiceUnavailable
	p.Write(w)
	return true
}
