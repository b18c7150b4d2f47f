package workload

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// httpRequest is a request that does not use the Go client. It goes to one node, and only once.
type httpRequest struct {
	method, target, body string
	header               []string // alternating names and values
}

func (r httpRequest) String() string {
	return fmt.Sprintf("%s %.100s %q %.200q", r.method, r.target, r.header, r.body)
}

// httpReply is the reply to an httpRequest. Its status is 0 if no complete reply arrived.
type httpReply struct {
	status  int
	header  http.Header
	body    string
	problem wire.Problem
}

func (r httpReply) String() string { return fmt.Sprintf("%d %.200q", r.status, r.body) }

// isFinal reports whether the reply is a definite answer, as opposed to a temporary failure that a
// fault may have caused.
func (r httpReply) isFinal() bool {
	return r.status != 0 && r.status <= http.StatusInternalServerError && r.status != http.StatusTooManyRequests &&
		r.problem.Code != wire.CodeTransactionConflict
}

func (a Applications) dial(ctx context.Context, address string) (net.Conn, error) {
	if a.Dial != nil {
		return a.Dial(ctx, address)
	}
	return network.Dial(ctx, address)
}

func (a Applications) newTransport() *http.Transport {
	return &http.Transport{
		TLSClientConfig:    a.TLS,
		DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return a.dial(ctx, address)
		},
	}
}

// request sends r. It keeps using the same node until that node fails to give a final reply.
func (p *application) request(r httpRequest) httpReply {
	reply := p.requestAt(p.Endpoints[(p.number+p.httpFailures)%len(p.Endpoints)], p.Token, r)
	if !reply.isFinal() {
		p.httpFailures++
	}
	return reply
}

// requestAt sends r to one endpoint, and checks the headers and the error body that all replies
// must have. It does not read the events of a watch.
func (p *application) requestAt(endpoint, token string, r httpRequest) httpReply {
	ctx, cancel := context.WithTimeout(context.Background(), 700*time.Millisecond)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, r.method, endpoint+r.target, strings.NewReader(r.body))
	if err != nil {
		panic(err) // cannot happen: the callers escape their keys
	}
	for i := 0; i < len(r.header); i += 2 {
		request.Header.Add(r.header[i], r.header[i+1])
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	id := fmt.Sprint("program-", p.number)
	request.Header.Set(wire.HeaderRequestID, id)
	response, err := p.transport.RoundTrip(request)
	if err != nil {
		return httpReply{}
	}
	defer response.Body.Close()
	var body []byte
	if !strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		if body, err = io.ReadAll(response.Body); err != nil {
			return httpReply{}
		}
	}
	reply := httpReply{status: response.StatusCode, header: response.Header, body: string(body)}
	isProblem := reply.status >= http.StatusBadRequest && r.method != http.MethodHead
	outcome := wire.Outcome(reply.header.Get(wire.HeaderOutcome))
	if (isProblem && (json.Unmarshal(body, &reply.problem) != nil || reply.problem.Status != reply.status ||
		reply.problem.Outcome != outcome)) ||
		(reply.isFinal() && strings.HasPrefix(r.target, "/v1/") &&
			(!outcome.Valid() || reply.header.Get(wire.HeaderRequestID) != id)) {
		p.Broken(HTTPReply.errorf("%s got %s with the headers %v", r, reply, reply.header))
	}
	return reply
}

// Credentials are needed for a cluster that has a secret; see client.Config. They may be empty.
type Credentials struct {
	Token string
	TLS   *tls.Config
}

// losingReplies wraps the given clients so that their Go clients lose some replies and do not
// retry. Without this, a call would end as unknown only during an outage, and locks and leases do
// not survive an outage.
func losingReplies(programs ...program) (changed []program) {
	for _, run := range programs {
		changed = append(changed, func(p *application) {
			var connections atomic.Uint64
			seed, lossy := p.random.Uint64(), *p
			lossy.client = p.newClient(p.number, func(c *client.Config) {
				c.Retry.MaxAttempts = 1
				c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := p.dial(ctx, address)
					if err != nil {
						return nil, err
					}
					return &breakingConn{conn, 2 + rand.New(rand.NewPCG(seed, connections.Add(1))).IntN(24)}, nil
				}
			})
			defer lossy.client.Close()
			run(&lossy)
		})
	}
	return changed
}

// breakingConn is a connection that fails after a number of reads. The failing read first waits for
// data and discards them, so the reply is lost after the server has sent it. Only one goroutine may
// read.
type breakingConn struct {
	net.Conn
	readsLeft int
}

func (c *breakingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.readsLeft--; c.readsLeft < 0 {
		return 0, net.ErrClosed
	}
	return n, err
}
