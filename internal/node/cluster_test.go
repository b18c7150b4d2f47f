package node_test

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// outsideLoopback is a first host at which nodes with a secret speak TLS to clients.
const outsideLoopback = "192.0.2.1"

// cluster adds what the tests of this package ask of a cluster.
type cluster struct {
	*testcluster.Cluster
	t      testing.TB
	client *client.Client // of n1 at first, with the admin token; nil outside loopback
}

// newCluster starts a cluster whose leaders outlast a stall of the machine.
func newCluster(t testing.TB, options testcluster.Options) *cluster {
	t.Helper()
	options.Config.Tuning = cmp.Or(options.Config.Tuning, node.DevTuning())
	options.Config.MemoryQuota = 64 << 20
	c := &cluster{Cluster: testcluster.New(t, options), t: t}
	if options.Nodes > 0 && options.FirstHost != outsideLoopback {
		c.use("n1")
	}
	return c
}

// inMemory returns the options of a cluster for a test under memnet.Test.
func inMemory(nodes int, config node.Config) testcluster.Options {
	return testcluster.Options{Nodes: nodes, Network: new(memnet.Network), Config: config}
}

// withTLS is inMemory for nodes outside loopback.
func withTLS(nodes int, security node.Security) testcluster.Options {
	options := inMemory(nodes, node.Config{Security: security})
	options.FirstHost = outsideLoopback
	return options
}

// use makes c.client use one node.
func (c *cluster) use(name string) {
	c.t.Helper()
	c.client = c.Connect(client.Config{Timeout: 30 * time.Second, Token: c.token()}, c.Node(name))
}

// token allows everything.
func (c *cluster) token() string {
	if len(c.Config.Security.Secrets) == 0 {
		return ""
	}
	return c.Config.Security.Secrets[0].AdminToken()
}

// restart stops a node gracefully, and starts it with these settings.
func (c *cluster) restart(i int, security node.Security) {
	c.t.Helper()
	n := c.Nodes[i]
	c.must(n.Close(c.t.Context()))
	n.Config.Security = security
	n.Start()
	n.Await("joined", n.HasJoined)
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// send makes one request over TLS, without the retries of a client. It returns the reply and its
// body.
func (c *cluster) send(
	config client.Config, method string, n *testcluster.Node, path, body string,
) (*http.Response, string) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+n.APIAddress()+path,
		strings.NewReader(body))
	c.must(err)
	if config.Token != "" {
		request.Header.Set("Authorization", "Bearer "+config.Token)
	}
	transport := http.Transport{
		TLSClientConfig: config.TLS, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, address) },
	}
	response, err := transport.RoundTrip(request)
	c.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return response, string(text)
}
