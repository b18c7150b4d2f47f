package random

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// frontEnd is a faulty proxy between the clients and the node. It serves every address that a
// client dials, also the node's own address, which clients learn from the slot table. It writes
// HTTP itself, so that it can cut a reply at any byte. It never closes an idle connection, so it
// sees every request that a client sends.
type frontEnd struct {
	plan    faultPlan
	began   time.Duration
	node    *upstream
	ledger  *ledger
	network *memnet.Network

	requests, retries, dials atomic.Int64   // how many faults of the plan were used
	open                     atomic.Int64   // the connections that the clients have not closed
	repaired                 chan struct{}  // closed when all faults and delays must end at once
	busy                     sync.WaitGroup // the goroutines that serve connections or hold requests

	mu             sync.Mutex // guards the fields below, and makes a dial and its accept one step
	listener       net.Listener
	disturbances   []startedDisturbance
	seenIdentities map[string]bool
}

func endpointAddress(index int) string { return fmt.Sprintf("endpoint%d:8080", index) }

// outageAt returns the outage that an address has now, or nil. After the end of the faults, it
// returns an outage without faults.
func (f *frontEnd) outageAt(address string) *outage {
	elapsed := now() - f.began
	if elapsed >= f.plan.End || isClosed(f.repaired) {
		return &outage{}
	}
	for _, o := range f.plan.Outages {
		if o.From <= elapsed && elapsed < o.Until && (o.Endpoint < 0 || address == endpointAddress(o.Endpoint)) {
			return &o
		}
	}
	return nil
}

// next returns the next element of a list that is used again and again.
func next[T any](list []T, used *atomic.Int64) T { return list[int(used.Add(1))%len(list)] }

// startedDisturbance is a disturbance with its client, and with the time from which After counts.
type startedDisturbance struct {
	disturbance
	client  string
	started time.Duration
}

func (f *frontEnd) disturb(client string, d disturbance) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.plan.OnlyOneEndpointHangs && !isClosed(f.repaired) {
		f.disturbances = append(f.disturbances, startedDisturbance{d, client, now()})
	}
}

// faultFor returns the fault for a request that has just arrived.
func (f *frontEnd) faultFor(e *exchange) fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	isRetry := false
	for _, a := range e.attempts {
		isRetry = isRetry || f.seenIdentities[a.identity()]
		f.seenIdentities[a.identity()] = a.identity() != ""
	}
	for _, d := range f.disturbances {
		switch elapsed := now() - d.started; {
		case d.client != e.request.UserAgent(), d.OnlyBatches && e.kind != batchRequest, isClosed(f.repaired):
		case elapsed < d.After && d.SlowBefore > 0:
			return fault{ReplyDelay: d.SlowBefore}
		case elapsed >= d.After && elapsed < d.After+d.Lasts:
			return d.Fault
		}
	}
	if o := f.outageAt(e.request.Host); o != nil {
		return o.Request
	}
	if planned, found := f.ledger.plannedFault(e); found && !f.plan.OnlyOneEndpointHangs {
		return planned
	}
	if isRetry {
		return next(f.plan.Retries, &f.retries)
	}
	return next(f.plan.Requests, &f.requests)
}

// delay waits for d, or until the front end is repaired or ctx ends.
func (f *frontEnd) delay(ctx context.Context, d time.Duration) {
	if d == 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-f.repaired:
	case <-ctx.Done():
	}
}

// dial is the Config.Dial of the clients.
func (f *frontEnd) dial(ctx context.Context, address string) (net.Conn, error) {
	fault := next(f.plan.Dials, &f.dials)
	if o := f.outageAt(address); o != nil {
		fault = o.Dial
	}
	pause(100 * time.Microsecond)
	f.delay(ctx, fault.Delay)
	if fault.Refused && ctx.Err() == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	near, err := f.network.Dial(ctx, f.listener.Addr().String())
	if err != nil {
		return nil, err
	}
	far, err := f.listener.Accept()
	if err != nil {
		return nil, err
	}
	f.open.Add(1)
	conn := &clientConn{Conn: near, closed: sync.OnceFunc(func() { f.open.Add(-1) })}
	f.busy.Go(func() { f.serve(far, conn) })
	return conn, nil
}

// clientConn is the client's end of a connection. It records when a whole reply has been read.
type clientConn struct {
	net.Conn
	closed func()

	mu       sync.Mutex
	exchange *exchange
	unread   int // the bytes of the reply that are still to be read
}

func (c *clientConn) expect(e *exchange, length int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exchange, c.unread = e, length
}

func (c *clientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unread -= n; c.exchange != nil && c.unread == 0 {
		c.exchange.received, c.exchange = now(), nil
	}
	return n, err
}

func (c *clientConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

func (f *frontEnd) serve(conn net.Conn, peer *clientConn) {
	defer conn.Close()
	for reader := bufio.NewReader(conn); ; {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return
		}
		e, err := parseExchange(request, body)
		if err != nil {
			f.ledger.report.add("the request %s %s is malformed: %v", request.Method, request.URL, err)
			return
		}
		e.fault = e.adapt(f.faultFor(e))
		f.ledger.attribute(e)
		if !f.handle(e, conn, peer) {
			return
		}
	}
}

// handle serves one request, and reports whether the connection can carry another request.
func (f *frontEnd) handle(e *exchange, conn net.Conn, peer *clientConn) bool {
	ctx := context.Background()
	var answer *reply // stays nil if the request is lost
	if e.fault.Request == executeLater {
		f.busy.Go(func() {
			f.delay(ctx, e.fault.RequestDelay)
			f.node.execute(e)
		})
	} else {
		f.delay(ctx, e.fault.RequestDelay)
		switch {
		case e.fault.Request == refuseRequest:
			answer = e.refuse()
		case e.fault.Request == loseRequest:
		case e.kind != watchRequest:
			answer = f.node.execute(e)
		case e.fault.Reply != loseReply && e.fault.Reply != replaceReply:
			f.relayWatch(e, conn)
			return false
		}
	}
	if e.fault.Reply != stallReply {
		f.delay(ctx, e.fault.ReplyDelay)
	}
	if e.fault.Reply == replaceReply {
		page := reply{status: e.fault.ProxyStatus, header: http.Header{}, body: []byte("<h1>No server</h1>")}
		return send(conn, page.encode())
	}
	return answer != nil && e.fault.Reply != loseReply && f.deliver(e, answer, conn, peer)
}

// deliver sends a reply, or a part of it, and reports whether the connection stays open.
func (f *frontEnd) deliver(e *exchange, answer *reply, conn net.Conn, peer *clientConn) bool {
	if e.fault.Reply == endReply && answer.isStream {
		answer.body = answer.body[:int(e.fault.Position*float64(len(answer.body)))]
		if len(answer.body)%2 == 0 { // a stream that ends after a whole line is harder to notice
			answer.body = answer.body[:bytes.LastIndexByte(answer.body, '\n')+1]
		}
		return send(conn, answer.encode())
	}
	text := answer.encode()
	peer.expect(e, len(text))
	// Most positions are in the body, although the headers are usually longer.
	position := int(4 * e.fault.Position * float64(len(text)))
	if e.fault.Position >= 0.25 {
		position = len(text) - 1 - int((e.fault.Position-0.25)/0.75*float64(len(answer.body)))
	}
	if e.fault.Reply == cutAfterLine && answer.isStream {
		lines := slices.Collect(bytes.Lines(answer.body))
		lost := 1 + int(e.fault.Position*float64(len(lines)-1))
		position = len(text) - len(slices.Concat(lines[len(lines)-lost:]...))
	}
	switch e.fault.Reply {
	case cutReply, cutAfterLine:
		send(conn, text[:position])
		return false
	case stallReply:
		send(conn, text[:position])
		f.delay(context.Background(), e.fault.ReplyDelay)
		text = text[position:]
	}
	return send(conn, text)
}

// relayWatch copies the stream of a watch until the client leaves or a fault ends the stream.
func (f *frontEnd) relayWatch(e *exchange, conn net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	f.busy.Go(func() {
		_, _ = conn.Read(make([]byte, 1)) // returns when either side closes the connection
		cancel()
	})
	response, err := f.node.send(ctx, e.request.Method, e.request.RequestURI, e.request.Header, nil)
	if err != nil {
		return
	}
	defer response.Body.Close()
	response.Header.Del("Content-Length")
	response.Header.Set("Connection", "close")
	response.Header.Set("Transfer-Encoding", "chunked")
	send(conn, encodeHead(response.StatusCode, response.Header))
	if e.fault.Reply != "" {
		const longest = 4000 // some dozens of events
		_, _ = io.CopyN(chunkWriter{conn}, response.Body, int64(math.Pow(e.fault.Position, 2)*longest))
		// A client reconnects at once after a stream that had events. Without this pause, a lasting
		// fault would cause a thousand requests for each second.
		f.delay(ctx, 50*time.Millisecond)
		if e.fault.Reply == cutReply {
			return
		}
	}
	if e.fault.Reply != endReply {
		f.delay(ctx, e.fault.ReplyDelay)
		_, _ = io.CopyBuffer(chunkWriter{conn}, response.Body, make([]byte, 2<<10)) // an error ends the stream
	}
	send(conn, []byte("0\r\n\r\n"))
}

type chunkWriter struct{ conn net.Conn }

func (w chunkWriter) Write(p []byte) (int, error) {
	_, err := fmt.Fprintf(w.conn, "%x\r\n%s\r\n", len(p), p)
	return len(p), err
}

// send reports whether the client still had the connection open.
func send(conn net.Conn, text []byte) bool {
	_, err := conn.Write(text)
	return err == nil
}

// reply is a whole HTTP reply.
type reply struct {
	status   int
	header   http.Header
	body     []byte
	isStream bool // the body has lines, the last of which says that the body is complete
}

func (r *reply) encode() []byte {
	r.header.Set("Content-Length", strconv.Itoa(len(r.body)))
	return append(encodeHead(r.status, r.header), r.body...)
}

func encodeHead(status int, header http.Header) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = header.Write(&text) // a buffer does not fail
	text.WriteString("\r\n")
	return text.Bytes()
}
