package httpserver

import (
	"context"
	"net"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

const (
	// shortDivisor reserves a tenth of the connection slots for clients that find no other slot.
	// Such a connection may send only one short request, such as a health check, and must send it
	// promptly. This way a client still gets answers if it shares its address with a client that
	// uses many connections, for example behind a proxy.
	shortDivisor = 10
	// shortBody is the longest body of such a request, in bytes.
	shortBody = 16 << 10
)

// enterForShortRequest finds a slot for one short request, and returns its memory. If all such
// slots are taken, it evicts the oldest connection that is still waiting for its client. So the
// more clients arrive, the less time each has to complete its request. It returns nil if no
// connection can be evicted.
func (p *ConnectionLimiter) enterForShortRequest() *budget.Holder {
	if len(p.mu.short) < p.limit/shortDivisor {
		memory := p.budget.Holder()
		// ignore failure: health checks must get through even if the budget is used up
		_ = memory.Take(ConnectionMemory)
		return memory
	}
	for _, c := range p.mu.short {
		if since := c.waitingSince(); since > 0 {
			if memory := p.endIdle(c, since); memory != nil {
				return memory
			}
		}
		if !c.hasWholeRequest() || c.slowSince(now()) > 0 {
			return p.endSlow(c)
		}
	}
	return nil
}

// shortRequestKey marks the context of a connection whose slot allows only one short request.
type shortRequestKey struct{}

func connContext(ctx context.Context, c net.Conn) context.Context {
	if c.(*conn).connectionSlot.short {
		return context.WithValue(ctx, shortRequestKey{}, true)
	}
	return ctx
}

// tooLongForSlot refuses a large request or a watch on a connection whose slot allows only one
// short request, and reports whether it did. Any request on such a connection is its last, because
// the reply has "Connection: close".
func tooLongForSlot(w http.ResponseWriter, r *http.Request) bool {
	if r.Context().Value(shortRequestKey{}) == nil {
		return false
	}
	w.Header()["Connection"] = []string{"close"}
	if isShort(r) {
		return false
	}
	noSlotForLongRequest.write(w, r)
	return true
}

func isShort(r *http.Request) bool {
	return r.ContentLength <= shortBody && r.URL.Path != wire.PathWatch // a watch has no end
}
