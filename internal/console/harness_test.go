package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// cluster has real nodes in this process. Browser and client use the first one.
type cluster struct {
	*testcluster.Cluster
	t   *testing.T
	url string
	kv  *client.Client
}

// startCluster starts the node n1.
func startCluster(t *testing.T, config node.Config) *cluster {
	config.Cluster, config.DrainTime = "demo", 1
	c := &cluster{Cluster: testcluster.New(t, testcluster.Options{Config: config}), t: t}
	first := c.Add()
	first.Start() // it creates the cluster
	c.stop("n1")
	first.Config.Join = []string{"127.0.0.1:1"} // or the console warns when others join
	first.Start()
	c.url, c.Config.Join = "http://"+first.APIAddress(), []string{first.PeerAddress()}
	settings := client.Config{Endpoints: []string{c.url}, Timeout: time.Minute}
	for _, secret := range config.Security.Secrets {
		settings.Token = secret.AdminToken()
	}
	c.kv = testcluster.Connect(t, settings)
	c.awaitPlan(func(plan wire.PlacementPlan) bool {
		return len(plan.Nodes) == 1 && plan.Nodes[0].Leads == int(config.ShardCount)
	})
	return c
}

func startSecured(t *testing.T) *cluster {
	return startCluster(t, node.Config{
		ShardCount: 1,
		Security:   node.Security{Secrets: []access.Secret{access.NewSecret()}},
	})
}

// stop stops a node gracefully.
func (c *cluster) stop(name string) { check(c.t, c.Node(name).Close(c.t.Context())) }

func (c *cluster) awaitPlan(holds func(wire.PlacementPlan) bool) {
	c.t.Helper()
	deadline, tick := time.After(time.Minute), time.Tick(50*time.Millisecond)
	for {
		plan, err := c.kv.Plan(c.t.Context())
		if err == nil && holds(plan) {
			return
		}
		select {
		case <-tick:
		case <-deadline:
			c.t.Fatalf("the plan is still %+v, %v", plan, err)
		}
	}
}

func (c *cluster) token(name string, permissions wire.Permissions) string {
	created, err := c.kv.CreateToken(c.t.Context(), name, permissions)
	check(c.t, err)
	// A node accepts tokens only when it knows which ones were revoked. The client retries.
	_, err = testcluster.Connect(c.t, client.Config{
		Endpoints: []string{c.url},
		Token:     created.Secret,
	}).Table(c.t.Context())
	check(c.t, err)
	return created.Secret
}

func (c *cluster) put(t *testing.T, key, value string) {
	t.Helper()
	_, err := c.kv.Put(t.Context(), key, []byte(value))
	check(t, err)
}

func (c *cluster) expect(t *testing.T, key, want string) {
	t.Helper()
	if got, err := c.kv.Get(t.Context(), key); err != nil || string(got.Value) != want {
		t.Errorf("%q is %q (%v), want %q", key, got.Value, err, want)
	}
}

// fill stores the keys PREFIX00000a, PREFIX00001b and so on, which are in 26 slots.
func (c *cluster) fill(t *testing.T, prefix string, keys, valueBytes int) {
	t.Helper()
	var puts []client.Op
	for i := range keys {
		puts = append(puts, client.OpPut(fmt.Sprintf("%s%05d%c", prefix, i, 'a'+i%26),
			[]byte(strings.Repeat("x", valueBytes))))
	}
	_, err := c.kv.Batch(t.Context(), puts)
	check(t, err)
}

// send returns a reply whose body is open until the test ends. headers are names and values.
func (c *cluster) send(method, path string, headers ...string) *http.Response {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, nil)
	check(c.t, err)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	check(c.t, err)
	c.t.Cleanup(func() { response.Body.Close() })
	return response
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
