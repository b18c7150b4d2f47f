package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// probeTimeout limits a health check. A node that does not answer in time counts as down.
const probeTimeout = time.Second

// newHTTPClient returns a client with its own connections. Each node has one, so that a dead node
// does not affect requests to others.
func newHTTPClient() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return network.Dial(ctx, address)
			},
			DisableCompression:  true,
			MaxIdleConnsPerHost: 64,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Reply is an HTTP reply with its complete body.
type Reply struct {
	Status int
	Header http.Header
	Body   []byte
}

// Outcome returns the header Kvorum-Outcome.
func (r *Reply) Outcome() wire.Outcome { return wire.Outcome(r.Header.Get(wire.HeaderOutcome)) }

// Revision returns the revision in the ETag, or 0 if there is none.
func (r *Reply) Revision() uint64 {
	n, err := strconv.ParseUint(strings.Trim(r.Header.Get("ETag"), `"`), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Number returns the number in a receipt header, or 0 if it is missing.
func (r *Reply) Number(header string) uint64 {
	n, err := strconv.ParseUint(r.Header.Get(header), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// String returns the status, the outcome and the beginning of the body.
func (r *Reply) String() string {
	return fmt.Sprintf("%d %s from %q: %.300s", r.Status, r.Outcome(), r.Header.Get(wire.HeaderNode), r.Body)
}

// Do sends one request to the node without retries. header contains names and values in turn.
func (n *Node) Do(ctx context.Context, method, path string, body []byte, header ...string) (*Reply, error) {
	request, err := http.NewRequestWithContext(ctx, method, n.scheme()+n.API+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if n.token != "" {
		request.Header.Set("Authorization", "Bearer "+n.token)
	}
	for i := 0; i+1 < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := n.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("%s %s at %s: reply cut short: %w", method, path, n.Name, err)
	}
	return &Reply{Status: response.StatusCode, Header: response.Header, Body: content}, nil
}

// URL returns the base URL of the node. The URL includes the token if the node uses TLS or is on
// loopback, because clients send tokens only in those cases.
func (n *Node) URL() string {
	if n.token != "" && (n.usesTLS || n.isOnLoopback()) {
		return n.scheme() + ":" + n.token + "@" + n.API
	}
	return n.scheme() + n.API
}

func (n *Node) scheme() string {
	if n.usesTLS {
		return "https://"
	}
	return "http://"
}

func (n *Node) isOnLoopback() bool { return strings.HasPrefix(n.API, "127.") }

// KeyPath returns the URL path of a key.
func KeyPath(key string) string { return "/v1/kv/" + url.PathEscape(key) }

// Put stores a value through this node, without retries.
func (n *Node) Put(ctx context.Context, key, value string, header ...string) (*Reply, error) {
	return n.Do(ctx, http.MethodPut, KeyPath(key), []byte(value), header...)
}

// Get reads a key from this node, without retries.
func (n *Node) Get(ctx context.Context, key string) (*Reply, error) {
	return n.Do(ctx, http.MethodGet, KeyPath(key), nil)
}

// Leads returns nil if the node says that it leads the shard, else the reason.
func (n *Node) Leads(ctx context.Context, shard wire.Shard) error {
	return n.Health(ctx, fmt.Sprintf("leader?shard=%d", shard))
}

// Health requests /v1/health/<which>, such as live or ready. It returns nil if the check passes.
func (n *Node) Health(ctx context.Context, which string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	reply, err := n.Do(ctx, http.MethodGet, "/v1/health/"+which, nil)
	if err != nil {
		return fmt.Errorf("%s is not %s: %w", n.Name, which, err)
	}
	if reply.Status != http.StatusOK {
		return fmt.Errorf("%s is not %s: %s", n.Name, which, reply)
	}
	return nil
}

// WaitReady waits until the node is ready. It returns early if the process has ended.
func (n *Node) WaitReady(ctx context.Context) error {
	return n.waitFor(ctx, n.Name+" to be ready", func(ctx context.Context) error { return n.Health(ctx, "ready") })
}

// waitFor is WaitFor, but returns early if the process has ended.
func (n *Node) waitFor(ctx context.Context, what string, condition func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return WaitFor(ctx, what, func(ctx context.Context) error {
		if err := n.Alive(); err != nil {
			cancel(err)
			return err
		}
		return condition(ctx)
	})
}

// ClusterStatus returns the state of the whole cluster, as the node sees it.
func (n *Node) ClusterStatus(ctx context.Context) (status wire.ClusterStatus, err error) {
	err = n.getJSON(ctx, "/v1/cluster", &status)
	return status, err
}

// Status returns what the node reports of its replica of the shard.
func (n *Node) Status(ctx context.Context, shard wire.Shard) (wire.NodeStatus, error) {
	status, err := n.ClusterStatus(ctx)
	if err != nil {
		return wire.NodeStatus{}, err
	}
	for _, s := range status.Shards {
		for _, replica := range s.Replicas {
			if s.Shard == shard && replica.ID == n.Name && replica.Status != nil {
				return *replica.Status, nil
			}
		}
	}
	return wire.NodeStatus{}, fmt.Errorf("%s lists no replica of shard %d of its own", n.Name, shard)
}

func (n *Node) getJSON(ctx context.Context, path string, into any) error {
	reply, err := n.Do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	if reply.Status != http.StatusOK {
		return fmt.Errorf("GET %s at %s: %s", path, n.Name, reply)
	}
	return json.Unmarshal(reply.Body, into)
}
