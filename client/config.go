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
	// Endpoints are the base URLs of nodes, routers or load balancers: http://host:port, or
	// https://user:password@host:port. Host names are resolved at each dial. If there are several
	// endpoints and one hangs, calls switch to another one within 2 s. Two kinds of calls wait for
	// AttemptTimeout instead: a watch or backup whose reply has begun, and a write that has
	// been sent and may not be retried. Default: http://127.0.0.1:8080.
	//
	// While none of the endpoints works, the client uses other nodes of the cluster, whose
	// addresses it has learnt from the slot table. Dial can prevent that by refusing other
	// addresses.
	Endpoints []string
	// Token authenticates the client. Tokens and passwords are never sent over plain HTTP, except
	// to this machine. Surrounding white space, such as the final newline of a file, is ignored.
	Token string
	// TLS configures connections to https:// endpoints. If it is nil, the client trusts the
	// system's certificate authorities.
	TLS *tls.Config
	// Header is added to each request, for example for proxies between the client and the cluster.
	Header http.Header
	// Timeout limits one whole operation, including all its attempts. If the context has an earlier
	// deadline, that deadline applies. For listings, the limit applies to each page. An operation
	// fails early, with the server's last error, if less time is left than the server took to
	// refuse the last attempt; a shard without a leader takes 8 s to refuse. Default 30 s.
	Timeout time.Duration
	// AttemptTimeout limits one attempt. While a large request is being sent, it limits the time
	// without progress, and in a streamed reply the time between two lines.
	// It should be longer than the server's own request timeout (10 s), because the server's
	// timeout error says more about the cause and the outcome. Default 15 s.
	AttemptTimeout time.Duration
	// ConnectTimeout limits the time to resolve a name and connect, so that a machine that is
	// switched off does not cost a whole AttemptTimeout. The default is 6 s, because a DNS resolver
	// tries its next server after 5 s.
	ConnectTimeout time.Duration
	// Retry controls how often and how quickly the client retries operations that are safe to
	// retry.
	Retry RetryPolicy
	// DirectRouting makes the client fetch the slot table and send each operation on a key directly
	// to the replicas of the key's shard, which saves a network hop. The table is only a hint: if
	// it is outdated, the nodes forward the request as usual. The client must be able to reach the
	// API addresses of all nodes.
	DirectRouting bool
	// Zone is the zone in which this client runs, named as in the nodes' --zone flag. Reads of
	// single keys go to the replicas in this zone in round-robin order, and to other zones only if
	// these replicas fail. Zone requires DirectRouting.
	Zone string
	// Consistency is the default consistency of reads; "" means linearizable, or wire.Bounded if
	// MaxStale is set. MaxStale is the maximum staleness of bounded reads.
	Consistency wire.Consistency
	MaxStale    time.Duration
	// DisableAutoBatch sends each call in a request of its own. By default, concurrent calls on
	// keys of the same shard are combined into batches, which does not change their results. A call
	// waits for a batch only while two requests of the same kind are in flight, and for at most 10
	// ms. These calls are never batched: calls with values above 16 KiB, SetExpiry, and
	// conditional, bounded or stale reads. A batch does not carry the values of its callers'
	// contexts, such as an httptrace.ClientTrace.
	DisableAutoBatch bool
	// Dial opens a connection to host:port. The default uses TCP. If Dial returns ErrClosed, the
	// call ends at once.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// MaxConnections limits the requests of one operation, such as get, that are in flight to one
	// endpoint for one shard. Further calls wait in order. Each running watch, listing or backup
	// has a connection in addition. MaxConnections is also the number of idle connections that are
	// kept for each endpoint. Default 64.
	MaxConnections int
	// UserAgent is sent with each request. Default "kvorum-client".
	UserAgent string
}

// RetryPolicy limits retries. The wait between attempts starts at Base and doubles up to Max. With
// jitter, each actual wait is between 50% and 100% of that value.
type RetryPolicy struct {
	// MaxAttempts limits the attempts of a call; 0 retries until the deadline. 1 disables retries,
	// and writes then get no write id.
	MaxAttempts int
	Base        time.Duration // default 25 ms
	Max         time.Duration // default 2 s
	// UnreachableTimeout limits how long the client retries as long as every attempt has failed
	// because the connection was refused or the host name is unknown. If it is 0, such attempts are
	// retried like any others.
	UnreachableTimeout time.Duration
}

// Client is a client of one kvorum cluster. It is safe for concurrent use. Share one Client among
// goroutines, so that their calls can be batched; see Config.DisableAutoBatch. Call Close when
// the client is no longer needed.
//
// A Client is bound to the first cluster that answers it. If its endpoints later lead only to a
// different cluster, for example after a restore, calls fail with ErrWrongCluster. Create a new
// Client to use that cluster.
type Client struct {
	config   *Config // a pointer, so that package fmt never prints the token
	lifetime *lifetime
	routes   routes
	batcher  batcher
	sender   sender
	writers  writerPools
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
	config.Consistency = impliedConsistency(config.Consistency, config.MaxStale)
	if err := checkConsistency(config.Consistency, config.MaxStale); err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	var endpoints []*url.URL
	for _, text := range config.Endpoints {
		u, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		if err := config.mayReceive(u); err != nil {
			return nil, err
		}
		endpoints = append(endpoints, u)
	}
	c := &Client{config: &config, lifetime: newLifetime()}
	c.assemble(endpoints)
	return c, nil
}

// assemble creates the parts of the client.
func (c *Client) assemble(endpoints []*url.URL) {
	ctx := c.lifetime.ctx
	table := newTableCache(ctx, c.Table)
	c.sender = sender{config: c.config, connections: newConnections(c.config), table: table}
	c.sender.probes = newProber(ctx, c.sender.probeEndpoint)
	c.routes = routes{config: c.config, endpoints: endpoints, table: table}
	c.routes.fallback = fallback{
		configured:       endpoints,
		learnt:           c.routes.learnt,
		configuredProbes: c.sender.probes,
		learntProbes:     newProber(ctx, c.sender.probeLearntNode),
		review:           backgroundTask{ctx: ctx, work: c.routes.fallback.choose},
	}
	c.batcher = batcher{sender: &c.sender, table: table, maxWait: maxBatchWait, queues: map[queueKey]*queue{}}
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
	if c.MaxConnections <= 0 {
		c.MaxConnections = 64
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
		// Do not include the text or the url.Error that quotes it, because the text may contain a
		// password.
		return nil, fmt.Errorf("client: an endpoint is not a URL such as http://host:port: %w", errors.Unwrap(err))
	}
	if (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || (u.Path != "" && u.Path != "/") ||
		u.RawQuery != "" {
		return nil, fmt.Errorf("client: endpoint %q: want http://host:port", u.Redacted())
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, User: u.User}, nil
}
