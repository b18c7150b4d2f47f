package httpserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

var (
	errTooManyLines = errors.New("the request has too many header lines")
	errTLS          = errors.New("the client speaks TLS")
	errNoMemory     = errors.New("there is no memory for the request's header lines")
)

// refusal is the reason for refusing a request before any handler gets it.
type refusal uint8

const (
	tooManyLines refusal = iota
	noMemory
	noConnectionSlot
	noSlotForLongRequest
	wrongLength
	speaksTLS
	speaksNoTLS
)

func (r refusal) problem() wire.Problem {
	switch r {
	case tooManyLines:
		return newProblem(http.StatusRequestHeaderFieldsTooLarge, wire.CodeInvalidRequest,
			fmt.Sprintf("the request has more than %d header lines: send fewer", maxHeaderLines-1))
	case noMemory:
		return newProblem(http.StatusTooManyRequests, wire.CodeOverloaded,
			"the memory for requests in flight is used up: try again later")
	case noSlotForLongRequest:
		return newProblem(http.StatusServiceUnavailable, wire.CodeOverloaded, "all connections of this node "+
			"for large requests and for watches are in use: try again later, or another node")
	case wrongLength:
		return newProblem(http.StatusBadRequest, wire.CodeInvalidRequest,
			"Content-Length is not the length of the body")
	case speaksTLS:
		return newProblem(http.StatusBadRequest, wire.CodeInvalidRequest,
			"this port does not speak TLS: use http:// instead of https://")
	case speaksNoTLS:
		return newProblem(http.StatusBadRequest, wire.CodeInvalidRequest,
			"this port speaks TLS only: use https:// instead of http://")
	default:
		return newProblem(http.StatusServiceUnavailable, wire.CodeOverloaded,
			"all connections of this node are in use: try again later, or another node")
	}
}

func newProblem(status int, code wire.Code, detail string) wire.Problem {
	p := wire.NewProblem(code, detail)
	p.Status = status
	return p
}

// write sends the refusal as the reply of a handler. An EventSource gets no reply if the reason is
// temporary: see refuseForNow.
func (r refusal) write(w http.ResponseWriter, request *http.Request) {
	p := r.problem()
	if p.Code == wire.CodeOverloaded && wire.IsOfEventSource(request) {
		panic(http.ErrAbortHandler)
	}
	p.Write(w)
}

// reply formats a complete reply in HTTP/1.1, after which the connection is closed.
func (r refusal) reply() []byte {
	p := r.problem()
	body, err := json.Marshal(p)
	if err != nil {
		panic(err) // a struct of strings and numbers
	}
	retry := ""
	if after := wire.Codes[p.Code].RetryAfter; after > 0 {
		retry = fmt.Sprintf("Retry-After: %d\r\n", after)
	}
	return fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nDate: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n%s: %s\r\n"+
		"%sConnection: close\r\n\r\n%s",
		p.Status, http.StatusText(p.Status), time.Now().UTC().Format(http.TimeFormat), wire.ContentTypeProblem,
		len(body), wire.HeaderOutcome, p.Outcome, retry, body)
}

// refuse replies to a request whose head is not read to its end.
func (c *conn) refuse(reason refusal) {
	c.maySend.Store(true)
	_ = c.Conn.SetWriteDeadline(time.Now().Add(time.Second)) // fails only on a closed connection
	// an error means that the client has disconnected
	_, _ = c.Conn.Write(reason.reply())
}

// refuseForNow is like refuse, for a temporary reason. A browser's EventSource gets no reply at
// all, because it reconnects after a closed connection but never after an error status.
func (c *conn) refuseForNow(reason refusal, head []byte) {
	if !bytes.HasPrefix(head, []byte("GET ")) || !bytes.Contains(head, []byte(wire.MediaTypeEvents)) {
		c.refuse(reason)
	}
}

// headTimeout is how long the server waits for the first bytes of a connection that got no slot.
// They show whether the client is an EventSource.
const headTimeout = time.Second

// refuseWithoutSlot refuses and closes a new connection for which there is no slot. It does not
// block on the client.
func (c *conn) refuseWithoutSlot() {
	linger := &c.server.linger
	switch {
	case c.server.tls != nil: // a reply would have to wait for the handshake
		_ = c.end()
	case linger.count() >= c.server.limiter.Limit()/leavingDivisor || !linger.add(c):
		c.refuse(noConnectionSlot)
		_ = c.end()
	default:
		go func() {
			defer linger.remove(c)
			head := make([]byte, readAhead)
			_ = linger.extend(c, time.Now().Add(headTimeout)) // fails only on a closed connection
			n, _ := c.Conn.Read(head)
			c.refuseForNow(noConnectionSlot, head[:n])
			c.drain() // lets the client read the refusal
			_ = c.end()
		}()
	}
}
