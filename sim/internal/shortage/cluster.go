package shortage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// The prefixes of the clients' keys. They begin with the prefix of the features' clients, so the
// keys are not part of the history.
const (
	modestPrefix = "~modest/"
	greedyPrefix = "~greedy/" // for all clients that cause a shortage
)

// Cluster says how the clients reach a cluster.
type Cluster struct {
	Endpoints []string // base URLs
	// Credentials are those of an administrator, or zero if the cluster has no secret.
	workload.Credentials
	// Shards is the number of shards with which the cluster was created. Its slot function must be
	// the last byte.
	Shards int
}

// keyIn returns a key that begins with name, and that the shard owned when the cluster was created.
func (c Cluster) keyIn(shard int, name string) string {
	last := '0'
	for int(last)%c.Shards != shard {
		last++
	}
	return name + "/" + string(last)
}

// connect returns a client whose calls end after timeout. It talks only to c.Endpoints, and not to
// other nodes that it learns from the cluster.
func (c Cluster) connect(timeout time.Duration) *client.Client {
	return c.newClient(timeout, client.RetryPolicy{})
}

// connectWithoutRetries is like connect, but the client sends each request only once.
func (c Cluster) connectWithoutRetries(timeout time.Duration) *client.Client {
	return c.newClient(timeout, client.RetryPolicy{MaxAttempts: 1})
}

func (c Cluster) newClient(timeout time.Duration, retry client.RetryPolicy) *client.Client {
	connected, err := client.New(client.Config{
		Endpoints:      c.Endpoints,
		Dial:           workload.DialOnly(network.Dial, c.Endpoints...),
		Token:          c.Token,
		TLS:            c.TLS,
		Timeout:        timeout,
		AttemptTimeout: timeout,
		Retry:          retry,
	})
	if err != nil {
		panic(err) // the simulator passes only valid endpoints
	}
	return connected
}

// only returns the cluster as seen by a client that knows a single endpoint.
func (c Cluster) only(endpoint string) Cluster {
	c.Endpoints = []string{endpoint}
	return c
}

// asApplication creates a token that may write the keys with the prefix, and returns the cluster
// with this token. In a cluster without a secret, all applications are anonymous.
func (c Cluster) asApplication(ctx context.Context, name, prefix string) (Cluster, error) {
	if c.Token == "" {
		return c, nil
	}
	administrator := c.connect(callTimeout)
	defer administrator.Close()
	err := untilItSucceeds(ctx, func() error {
		// The name is new for each attempt, because the secret of a token whose reply was lost
		// cannot be read again.
		unique := fmt.Sprint(name, "-", time.Now().UnixMicro())
		created, err := administrator.CreateToken(ctx, unique, wire.Permissions{Write: wire.Prefixes{prefix}})
		c.Token = created.Secret
		return err
	})
	return c, err
}

// newTransport returns a transport for requests that do not use the Go client.
func (c Cluster) newTransport() *http.Transport {
	return &http.Transport{
		TLSClientConfig:    c.TLS,
		DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Dial(ctx, address)
		},
	}
}

// send sends one request, and returns as soon as the head of the reply has arrived. The caller must
// close the body of the reply.
func (c Cluster) send(
	ctx context.Context, transport *http.Transport, method, target string, body io.Reader,
) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, err
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	return transport.RoundTrip(request)
}

// callTimeout is the time limit of an ordinary call.
const callTimeout = 3 * time.Second

// untilItSucceeds repeats a call until it succeeds or ctx ends, and returns its last error.
func untilItSucceeds(ctx context.Context, call func() error) error {
	for {
		if err := call(); err == nil || !await.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// everyTurn calls do whenever the seconds of the clock, plus offset, are a multiple of period. It
// returns when ctx ends. All clients have the same clock, so the calls of different clients reach
// the cluster together and compete with each other.
func everyTurn(ctx context.Context, period, offset int, do func()) {
	for {
		next := time.Now().Truncate(time.Second).Add(time.Second)
		if !await.Sleep(ctx, time.Until(next)) {
			return
		}
		if (int(next.Unix())+offset)%period == 0 {
			do()
		}
	}
}

// codeOf returns the error code with which the cluster has refused a call, or "".
func codeOf(err error) wire.Code {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Code
	}
	return ""
}

// nodeOf returns the name of the node with this endpoint.
func nodeOf(endpoint string) string {
	parsed, err := url.Parse(endpoint)
	if err != nil {
		panic(err) // the simulator passes only valid endpoints
	}
	return parsed.Hostname()
}
