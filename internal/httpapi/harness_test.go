package httpapi_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/replica/controller"
)

// longTimeouts are timings for tests that need no election. On a busy machine a leader may get no
// CPU or disk for a second. It must stay the leader, or the outcome of a write would be
// unknown for a reason that no test is about.
func longTimeouts() controller.Tuning {
	t := controller.DefaultTuning()
	t.HeartbeatTimeout, t.ElectionTimeout, t.LeaderLeaseTimeout = 4*time.Second, 4*time.Second, 4*time.Second
	t.ConfirmTimeout, t.RPCTimeout, t.DiskStallTimeout = 20*time.Second, 20*time.Second, 20*time.Second
	return t
}

// devNode is a node that has exactly one replica.
type devNode struct{ *testcluster.Node }

// Controller is the controller of the node's replica.
func (n devNode) Controller() *controller.Controller { return n.Replicas().All()[0].Controller() }

// cluster has a node for each replica, and a router in front. One with three shards of three
// replicas is shared by all tests that do not break it.
type cluster struct {
	address string // of the router
	servers *testcluster.Cluster
	spec    *description
}

var shared = struct {
	sync.Mutex
	c        *cluster
	cleanups []func()
}{}

// untilExit is a test whose cleanups run after the last test of the package.
type untilExit struct{ testing.TB }

func (untilExit) Cleanup(f func()) { shared.cleanups = append(shared.cleanups, f) }

func TestMain(m *testing.M) {
	code := m.Run()
	for _, cleanup := range slices.Backward(shared.cleanups) {
		cleanup() // it panics if it reports an error, because its test has ended
	}
	if left := leftBehind(); code == 0 && left != "" {
		fmt.Fprintln(os.Stderr, "goroutines are left behind:\n"+left)
		code = 1
	}
	os.Exit(code)
}

// leftBehind gives the stacks of goroutines that routers and replicas have not joined. It gives
// them some time to end.
func leftBehind() string {
	ours := regexp.MustCompile(`kvorum/(shardrouter(/txn)?|replica(/rpc)?|internal/(httpapi|auth|manager|backup))\.`)
	for deadline := time.Now().Add(5 * time.Second); ; <-time.After(20 * time.Millisecond) {
		all := make([]byte, 4<<20)
		all = all[:runtime.Stack(all, true)]
		left := ""
		for stack := range strings.SplitSeq(string(all), "\n\n") {
			if !strings.Contains(stack, "TestMain") && ours.MatchString(stack) {
				left += stack + "\n\n"
			}
		}
		if left == "" || time.Now().After(deadline) {
			return left
		}
	}
}

func sharedCluster(t *testing.T) *cluster {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	if shared.c == nil {
		shared.c = startCluster(untilExit{t}, nil, 3, 3, longTimeouts())
		shared.c.spec = loadDescription(t)
	}
	return shared.c
}

// ownCluster is a cluster that the test may break.
func ownCluster(t *testing.T, shards, replicas int) *cluster {
	t.Helper()
	return ownClusterOn(t, nil, shards, replicas, longTimeouts())
}

// memoryCluster is ownCluster for a test under memnet.Test, where waiting for an election or a
// timeout costs nothing.
func memoryCluster(t *testing.T, shards, replicas int) *cluster {
	t.Helper()
	return ownClusterOn(t, &fakeNetwork, shards, replicas, controller.DefaultTuning())
}

func ownClusterOn(t *testing.T, on *memnet.Network, shards, replicas int, tuning controller.Tuning) *cluster {
	t.Helper()
	c := startCluster(t, on, shards, replicas, tuning)
	c.spec = loadDescription(t)
	return c
}

func startCluster(t testing.TB, on *memnet.Network, shards, replicas int, tuning controller.Tuning) *cluster {
	t.Helper()
	tuning.DiskReserveBytes, tuning.JournalBytes = 64<<10, 1<<20
	options := testcluster.Options{Nodes: shards * replicas, Network: on}
	options.Config = node.Config{ShardCount: uint32(shards), Tuning: tuning}
	if on != nil {
		options.FirstHost = fakeHost
	}
	started := testcluster.New(t, options)
	return &cluster{servers: started, address: started.AddReadyRouter().APIAddress()}
}

// front is the router in front of all nodes.
func (c *cluster) front() string { return "http://" + c.address }

func (c *cluster) nodes() []devNode {
	var nodes []devNode
	for _, n := range c.servers.Nodes {
		nodes = append(nodes, devNode{n})
	}
	return nodes
}

// base is the API of one node.
func (c *cluster) base(n devNode) string { return "http://" + n.APIAddress() }

// bases are all APIs: the router's, then the nodes'.
func (c *cluster) bases() []string {
	all := []string{c.front()}
	for _, n := range c.nodes() {
		all = append(all, c.base(n))
	}
	return all
}

// shard are the nodes of a shard.
func (c *cluster) shard(shard wire.Shard) []devNode {
	var nodes []devNode
	for _, n := range c.nodes() {
		if n.Controller().Shard() == shard {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// leader waits until a shard has a leader.
func (c *cluster) leader(t *testing.T, shard wire.Shard) devNode {
	t.Helper()
	var leader devNode
	eventually(t, fmt.Sprintf("shard %d has a leader", shard), func() error {
		for _, n := range c.shard(shard) {
			if n.Controller().Leading() {
				leader = n
				return nil
			}
		}
		return fmt.Errorf("none")
	})
	return leader
}

func (c *cluster) follower(t *testing.T, shard wire.Shard) devNode {
	t.Helper()
	leader := c.leader(t, shard)
	for _, n := range c.shard(shard) {
		if n != leader {
			return n
		}
	}
	t.Fatal("no follower")
	return devNode{}
}

// eventually waits for a condition, asking every few milliseconds.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not in time: %v", what, err)
		}
		<-time.After(10 * time.Millisecond)
	}
}

// request is one request, path and all as it goes over the wire.
type request struct {
	method string
	base   string
	path   string // escaped, with query
	header map[string]string
	body   []byte
	chunks bool // without Content-Length
}

// reply is what came back.
type reply struct {
	status int
	header http.Header
	body   []byte
}

// do sends a request and checks what must be true of every reply: its outcome, its id, that its
// status is never 421, and that the API's description allows it.
func (c *cluster) do(t *testing.T, q request) reply {
	t.Helper()
	r, err := c.try(q)
	if err != nil {
		t.Fatalf("%s %s: %v", q.method, q.path, err)
	}
	c.spec.check(t, q, r)
	return r
}

func (c *cluster) try(q request) (reply, error) {
	base, err := url.Parse(q.base)
	if err != nil {
		return reply{}, err
	}
	path, query, _ := strings.Cut(q.path, "?")
	var body io.Reader
	if q.body != nil {
		body = bytes.NewReader(q.body)
	}
	if q.chunks {
		body = io.MultiReader(body)
	}
	httpReq, err := http.NewRequest(q.method, q.base, body)
	if err != nil {
		return reply{}, err
	}
	httpReq.URL = &url.URL{Scheme: base.Scheme, Host: base.Host, Opaque: path, RawQuery: query}
	for name, value := range q.header {
		httpReq.Header[name] = append(httpReq.Header[name], value)
	}
	transport, release := transportTo(base.Hostname())
	defer release()
	client := http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(httpReq)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return reply{response.StatusCode, response.Header, text}, err
}

func (c *cluster) put(t *testing.T, base, key string, value string) reply {
	t.Helper()
	r := c.do(t, request{method: "PUT", base: base, path: keyPath(key), body: []byte(value)})
	if r.status != http.StatusCreated && r.status != http.StatusOK {
		t.Fatalf("PUT %q: %d %s", key, r.status, r.body)
	}
	return r
}

func (c *cluster) get(t *testing.T, base, key string) reply {
	t.Helper()
	return c.do(t, request{method: "GET", base: base, path: keyPath(key)})
}

// keyPath percent-encodes every byte of a key.
func keyPath(key string) string {
	var path strings.Builder
	path.WriteString("/v1/kv/")
	for i := 0; i < len(key); i++ {
		fmt.Fprintf(&path, "%%%02X", key[i])
	}
	return path.String()
}

// raw sends bytes and returns the bytes of the reply, for requests that no client library would
// send.
func raw(t *testing.T, address, text string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

func wantStatus(t *testing.T, r reply, status int, outcome wire.Outcome) {
	t.Helper()
	if r.status != status || r.header.Get(wire.HeaderOutcome) != string(outcome) {
		t.Fatalf("got %d %s, want %d %s; body %.300s",
			r.status, r.header.Get(wire.HeaderOutcome), status, outcome, r.body)
	}
}
