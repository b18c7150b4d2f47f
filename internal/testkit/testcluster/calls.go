package testcluster

import (
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/store"
)

// CallFault delays or loses the requests or the replies of one kind of call between hosts, while
// all other calls work. It has no effect on a cluster with TLS, or on calls within one node.
type CallFault struct {
	// Call is the path of a call of package rpc without "/v1/shard/", such as "scan" or "table".
	// The steps of a transaction share one path, so they have their own names: "transact",
	// "prepare", "commit", "decide", "resolve", "finish" and "forget".
	Call    string
	OfReply bool    // otherwise the fault hits requests
	Share   float64 // of the messages that the fault hits, from 0 to 1
	// A message that is hit is held for between half of Delay and Delay. Then it is delivered, or
	// it is lost and its connection breaks.
	Delay     time.Duration
	LostShare float64 // of the messages that are hit
}

// callFaults are the faults of one call of DisturbCalls.
type callFaults struct {
	list  []CallFault
	onHit func(CallFault)
	ended chan struct{}
}

// DisturbCalls replaces the current faults of calls, and calls onHit for each message that a fault
// hits. The function end ends the faults, and with them the delay of all messages that are held.
func (l *Links) DisturbCalls(faults []CallFault, onHit func(CallFault)) (end func()) {
	current := &callFaults{list: faults, onHit: onHit, ended: make(chan struct{})}
	l.callFaults.Store(current)
	return func() {
		l.callFaults.CompareAndSwap(current, nil)
		close(current.ended)
	}
}

// hit is what a fault does to one message.
type hit struct {
	delay      time.Duration
	isLost     bool
	faultEnded <-chan struct{}
}

// drawHit returns nil if a message passes undisturbed.
func (l *Links) drawHit(call string, isReply bool) *hit {
	faults := l.callFaults.Load()
	if faults == nil {
		return nil
	}
	for _, f := range faults.list {
		if f.Call == call && f.OfReply == isReply && rand.Float64() < f.Share {
			faults.onHit(f)
			return &hit{f.Delay - rand.N(f.Delay/2+1), rand.Float64() < f.LostShare, faults.ended}
		}
	}
	return nil
}

// wait returns after the delay, or earlier if cancel is closed.
func (h *hit) wait(cancel <-chan struct{}) {
	select {
	case <-time.After(h.delay):
	case <-h.faultEnded:
	case <-cancel:
	}
}

// callConn is the caller's end of a connection, on which faults of calls take effect. It relies on
// net/http to begin a new Write with each request.
type callConn struct {
	net.Conn
	links  *Links
	closed chan struct{}

	mu          sync.Mutex
	call        string      // the name of the latest call
	awaitsReply bool        // no byte of the reply to that call has arrived
	held        net.Buffers // a delayed request and all that was written after it; nil if there is none
	isClosed    bool
}

// isStream reports whether a call carries many messages, each of which a fault may hit.
func isStream(call string) bool { return call == "key-stream" || call == "watch" }

func (c *callConn) Write(p []byte) (int, error) {
	if c.hold(p) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// hold reports whether it has kept the bytes for a later delivery. The sender does not wait,
// because it must be able to give up while its request is on the way.
func (c *callConn) hold(p []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	call, isRequest := nameOfCall(p)
	if isRequest {
		c.call, c.awaitsReply = call, true
	}
	if c.held == nil {
		if c.isClosed || (!isRequest && !isStream(c.call)) {
			return false
		}
		h := c.links.drawHit(c.call, false)
		if h == nil {
			return false
		}
		go c.deliver(h)
	}
	c.held = append(c.held, bytes.Clone(p))
	return true
}

// deliver sends or loses the held bytes after their delay.
func (c *callConn) deliver(h *hit) {
	h.wait(nil)
	if h.isLost {
		c.Conn.Close()
	}
	for pieces := c.takeHeld(); len(pieces) > 0; pieces = c.takeHeld() {
		_, _ = pieces.WriteTo(c.Conn) // the reader notices a broken connection
	}
}

// takeHeld removes the held bytes. If there are none, later writes are no longer held.
func (c *callConn) takeHeld() net.Buffers {
	c.mu.Lock()
	defer c.mu.Unlock()
	pieces := c.held
	c.held = net.Buffers{}
	if len(pieces) == 0 {
		c.held = nil
		if c.isClosed {
			c.Conn.Close()
		}
	}
	return pieces
}

func (c *callConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 {
		return n, err
	}
	if h := c.hitOfReply(); h != nil {
		h.wait(c.closed)
		if h.isLost {
			c.Conn.Close()
			return c.Conn.Read(p) // returns the error of a closed connection
		}
	}
	return n, err
}

func (c *callConn) hitOfReply() *hit {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.awaitsReply && !isStream(c.call) {
		return nil
	}
	c.awaitsReply = false
	return c.links.drawHit(c.call, true)
}

// Close lets a held request arrive even though its sender has given up.
func (c *callConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isClosed {
		c.isClosed = true
		close(c.closed)
	}
	if c.held != nil {
		return c.SetReadDeadline(time.Now())
	}
	return c.Conn.Close()
}

// nameOfCall returns the name for CallFault.Call, if p is the beginning of a request.
func nameOfCall(p []byte) (name string, isRequest bool) {
	if !bytes.HasPrefix(p, []byte("POST /v1/")) && !bytes.HasPrefix(p, []byte("GET /v1/")) {
		return "", false
	}
	_, target, _ := bytes.Cut(p, []byte(" "))
	if end := slices.IndexFunc(target, func(b byte) bool { return b == ' ' || b == '?' }); end >= 0 {
		name = string(bytes.TrimPrefix(target[:end], []byte("/v1/shard/")))
	}
	if name == "transaction" {
		_, body, _ := bytes.Cut(p, []byte("\r\n\r\n"))
		name = nameOfStep(body)
	}
	return name, true
}

// nameOfStep names the step of a transaction. It returns "" if the body is not complete, which
// happens if the body is too large for the first Write.
func nameOfStep(body []byte) string {
	entry, err := store.DecodeEntry(body)
	if err != nil || len(entry.Commands) != 1 {
		return ""
	}
	command := entry.Commands[0]
	if command.Kind == store.CommandDecide && command.Transaction.Decision == store.Abort {
		return "resolve"
	}
	names := map[store.CommandKind]string{
		store.CommandTransact: "transact",
		store.CommandPrepare:  "prepare",
		store.CommandCommit:   "commit",
		store.CommandDecide:   "decide",
		store.CommandFinish:   "finish",
		store.CommandForget:   "forget",
	}
	return names[command.Kind]
}
