package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Config says how to reach a cluster. The zero value reaches `kvorum dev` or `kvorum serve` on this
// machine.
type Config struct {
	// Endpoints are base URLs of nodes, routers or load balancers: http://host:port, or
	// https://user:password@host:port. Names are resolved at each dial. With several, calls leave
	// one that hangs within 2 s. Exceptions, which wait for AttemptTimeout: a watch or backup whose
	// reply has begun, and a write without an idempotency key that was sent already.
	// Default: http://127.0.0.1:8080.
	Endpoints []string
	// Token proves who the client is. Neither it nor a password is sent over plain HTTP, except to
	// this machine. White space around it, such as the newline of a file, is ignored.
	Token string
	// TLS is for endpoints with https://; nil: the authorities that the system trusts.
	TLS *tls.Config
	// Header is added to each request, for proxies in between.
	Header http.Header
	// Timeout bounds one whole operation with all its attempts. An earlier deadline of the context
	// wins. Listings are bounded by it per page. An operation ends before, with the server's
	// reason, if the time left is shorter than the server took to refuse the last attempt. A shard
	// without a leader takes 8 s for that. Default 30 s.
	Timeout time.Duration
	// AttemptTimeout bounds one attempt; in a streamed reply, the silence between two lines. It
	// should be longer than the server's own request timeout (10 s), which answers with more
	// knowledge. Default 15 s.
	AttemptTimeout time.Duration
	// ConnectTimeout bounds the time to resolve a name and connect, so that a machine that is off
	// does not cost a whole AttemptTimeout. Default 6 s: a resolver asks its next server after 5 s.
	ConnectTimeout time.Duration
	// Retry says how often and how fast to try again what is safe to try again.
	Retry RetryPolicy
	// DirectRouting fetches the slot table and sends each key's operations to its shard's members,
	// which saves a hop. The table is a hint: when it is old the nodes forward as ever. The
	// members' API addresses must be reachable from here.
	DirectRouting bool
	// Zone is where this client runs, as in the flag --zone of nodes. Reads of keys go to the
	// replicas there by turns, and elsewhere only if these fail. It needs DirectRouting.
	Zone string
	// Consistency is the default of reads; "" is linearizable. MaxStale is the bound for
	// wire.Bounded.
	Consistency wire.Consistency
	MaxStale    time.Duration
	// AutoIdempotency gives each write without an idempotency key a random one, so that it is
	// executed once and yet can be repeated after any failure. Most applications want it. Servers
	// keep these keys in a bounded store, which limits the lasting rate of writes: see README.md.
	AutoIdempotency bool
	// DisableAutoBatch gives each call a request of its own. By default, calls on keys of one shard
	// that are made at the same time share requests, with the same results. A call waits for that
	// only while two such requests are under way, and for at most 10 ms. Values above 16 KiB,
	// SetExpiry, and reads that are conditional, bounded or stale always go alone. A shared request
	// does not carry the values of its callers' contexts, such as an httptrace.ClientTrace.
	DisableAutoBatch bool
	// Dial opens a connection to host:port. The default uses TCP. If Dial returns ErrClosed, the
	// call ends at once.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// MaxIdleConnections kept per endpoint. Default 64.
	MaxIdleConnections int
	// UserAgent is sent with each request. Default "kvorum-client".
	UserAgent string
}

// RetryPolicy bounds retries. Waits grow from Base to Max by doubling, each drawn at random from
// its upper half.
type RetryPolicy struct {
	MaxAttempts int           // 1: never try again; 0: until the deadline
	Base        time.Duration // default 25 ms
	Max         time.Duration // default 2 s
	// UnreachableTimeout bounds the attempts for as long as no endpoint has taken a connection:
	// each refused it, or its name is not known. 0: such an attempt is repeated like any other.
	UnreachableTimeout time.Duration
}

// Client is safe for concurrent use. Share one: see Config.DisableAutoBatch. Its goroutines end by
// themselves, seconds after the last call at the latest. Close it to let go of idle connections.
//
// A Client stays with the first cluster that answers it. If its endpoints lead only to another one,
// as after a restore, calls fail with ErrWrongCluster: make a new Client to use that cluster.
type Client struct {
	config  Config
	routes  routes
	batcher batcher
	sender  sender
}

// New checks config and makes a Client. It does not connect.
func New(config Config) (*Client, error) {
	config.fillDefaults()
	config.Token = strings.TrimSpace(config.Token)
	if err := config.checkHeaders(); err != nil {
		return nil, err
	}
	if config.Zone != "" && !config.DirectRouting {
		return nil, errors.New("client: Zone needs DirectRouting: set that too, or give endpoints in the zone")
	}
	if err := checkConsistency(config.Consistency, config.MaxStale); err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	c := &Client{config: config}
	c.routes = routes{config: &c.config, fetchTable: c.Table}
	c.sender = sender{config: &c.config, transport: newTransport(config), probes: newProber(c.sender.callReady)}
	c.batcher = batcher{sender: &c.sender, routes: &c.routes, maxWait: maxBatchWait, queues: map[queueKey]*queue{}}
	for _, text := range config.Endpoints {
		u, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		if err := config.mayReceive(u); err != nil {
			return nil, err
		}
		c.routes.endpoints = append(c.routes.endpoints, u)
	}
	return c, nil
}

// Close lets go of idle connections. Calls under way go on.
func (c *Client) Close() error {
	c.sender.transport.CloseIdleConnections()
	return nil
}

func (c *Config) fillDefaults() {
	setDefault(&c.Timeout, 30*time.Second)
	setDefault(&c.AttemptTimeout, 15*time.Second)
	setDefault(&c.ConnectTimeout, 6*time.Second)
	setDefault(&c.Retry.Base, 25*time.Millisecond)
	setDefault(&c.Retry.Max, 2*time.Second)
	if len(c.Endpoints) == 0 {
		c.Endpoints = []string{"http://127.0.0.1:8080"}
	}
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	if c.MaxIdleConnections <= 0 {
		c.MaxIdleConnections = 64
	}
	if c.UserAgent == "" {
		c.UserAgent = "kvorum-client"
	}
}

func setDefault(d *time.Duration, value time.Duration) {
	if *d <= 0 {
		*d = value
	}
}

func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		// neither the text nor the error as it is: there may be a password in them
		return nil, fmt.Errorf("client: an endpoint is no URL such as http://host:port: %w", errors.Unwrap(err))
	}
	if (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || (u.Path != "" && u.Path != "/") || u.RawQuery != "" {
		return nil, fmt.Errorf("client: endpoint %q: want http://host:port", u.Redacted())
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, User: u.User}, nil
}

// dialTCP is the default of Config.Dial. Its keep-alive probes close an idle connection about 15 s
// after the server has become unreachable.
func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 2}
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	return dialer.DialContext(ctx, "tcp", address)
}

func newTransport(config Config) *http.Transport {
	protocols := new(http.Protocols)
	// over HTTP/2 a connection that dies may replay a write that was already executed
	protocols.SetHTTP1(true)
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()
		return config.Dial(ctx, address)
	}
	return &http.Transport{
		TLSClientConfig:       config.TLS,
		DialContext:           dial,
		Protocols:             protocols,
		DisableCompression:    true, // values are sent as they are; a length must stay a length
		MaxIdleConns:          4 * config.MaxIdleConnections,
		MaxIdleConnsPerHost:   config.MaxIdleConnections,
		IdleConnTimeout:       60 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: 0, // AttemptTimeout bounds it
	}
}
