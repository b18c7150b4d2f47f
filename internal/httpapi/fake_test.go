package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpapi"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
)

// Fake nodes and their routers are at fakeHost in fakeNetwork. Their tests run under memnet.Test,
// where the short timeouts of a router do not depend on the speed of the machine.
var fakeNetwork memnet.Network

const fakeHost = "127.0.0.2"

// transportTo returns new connections for fakeHost and the addresses after it, and the shared
// sockets for other hosts. Connections in memory must not be passed on to the next test.
func transportTo(host string) (transport http.RoundTripper, release func()) {
	if !strings.HasPrefix(host, "127.0.0.") || host == "127.0.0.1" {
		return realTransport, func() {}
	}
	own := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return fakeNetwork.Dial(ctx, address)
	}}
	return own, own.CloseIdleConnections
}

// realTransport is not http.DefaultTransport, whose connections each httptest.Server closes.
var realTransport = http.DefaultTransport.(*http.Transport).Clone()

// fakeNode speaks the real peer protocol and answers as a test wants, for situations in which real
// nodes are only rarely.
type fakeNode struct {
	id      string
	shard   wire.Shard
	address string
	server  *peer.Server
	http    *http.Server
	keys    *rpc.Server

	mu      sync.Mutex
	role    string
	term    uint64
	members []wire.Member
	table   wire.Table
	key     http.HandlerFunc            // requests for keys
	other   map[string]http.HandlerFunc // by path

	writes, reads atomic.Int64 // requests for keys that came
}

func newFakeNode(t *testing.T, id string, shard wire.Shard) *fakeNode {
	t.Helper()
	l, err := fakeNetwork.Listen(context.Background(), fakeHost+":0")
	if err != nil {
		t.Fatal(err)
	}
	n := &fakeNode{
		id:      id,
		shard:   shard,
		address: l.Addr().String(),
		role:    "follower",
		term:    1,
		other:   map[string]http.HandlerFunc{},
	}
	n.serve(l)
	t.Cleanup(n.stop)
	return n
}

func (n *fakeNode) serve(l net.Listener) {
	n.server = peer.Serve(l, func() peer.Identity {
		return peer.Identity{Cluster: "fake", Shard: n.shard, Node: n.id, Disk: "d" + n.id}
	}, nil, nil)
	var unused struct{ kv.Node }
	n.keys = rpc.NewServer(rpc.ServerConfig{
		Routing:        unused,
		Manager:        unused,
		MaxValueBytes:  wire.MaxValueBytes,
		RequestTimeout: time.Hour,
		MaxRequests:    1 << 20,
		Budget:         budget.New(1 << 30),
		Registerer:     prometheus.NewRegistry(),
	})
	n.keys.Add(kv.Target{Shard: n.shard, Replica: fakeReplica{node: n}, Admin: struct{ kv.ReplicaAdmin }{}})
	n.http = &http.Server{
		Handler: http.HandlerFunc(n.handle),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
	}
	go n.http.Serve(n.server.API())
}

// stop makes the node unreachable.
func (n *fakeNode) stop() {
	n.http.Close()
	n.server.Close()
}

func (n *fakeNode) handle(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	role, term, members, table, key, other := n.role, n.term, n.members, n.table, n.key, n.other[r.URL.Path]
	n.mu.Unlock()
	w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
	status := wire.NodeStatus{
		Node:    n.id,
		Cluster: "fake",
		Shard:   n.shard,
		Role:    role,
		Term:    term,
		Members: members,
		Ready:   true,
		Disk:    "ok",
	}
	switch {
	case r.URL.Path == "/v1/shard/status":
		_ = json.NewEncoder(w).Encode(status)
	case r.URL.Path == "/v1/node/report":
		_ = json.NewEncoder(w).Encode(wire.NodeReport{Name: n.id, Replicas: []wire.NodeStatus{status}})
	case r.URL.Path == "/v1/shard/table" && table.Version > 0:
		if wait := r.URL.Query().Get("wait"); r.URL.Query().Get("after") == fmt.Sprint(table.Version) && wait != "0s" {
			<-r.Context().Done() // a poll that misses the change: only asking anew helps
			return
		}
		_ = json.NewEncoder(w).Encode(table)
	case len(r.URL.Path) > 7 && r.URL.Path[:7] == "/v1/kv/" && key != nil:
		if r.Method == "PUT" || r.Method == "DELETE" {
			n.writes.Add(1)
		} else {
			n.reads.Add(1)
		}
		key(w, r)
	case other != nil:
		other(w, r)
	case r.URL.Path == "/v1/shard/key-stream", r.URL.Path == "/v1/shard/key":
		n.keys.ServeHTTP(w, r)
	default:
		refuse(wire.CodeNotReady, "")(w, r)
	}
}

// fakeReplica turns what a node's handler for keys writes into a reply.
type fakeReplica struct {
	kv.Replica
	node *fakeNode
}

// connectionKey finds a call's net.Conn in its context.
type connectionKey struct{}

func (f fakeReplica) Execute(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	defer func() {
		if recover() != nil { // see cutConnection
			ctx.Value(connectionKey{}).(net.Conn).Close()
		}
	}()
	n, answer := f.node, httptest.NewRecorder()
	n.handle(answer,
		httptest.NewRequestWithContext(ctx, strings.ToUpper(req.Operation.String()), keyPath(string(req.Key)), nil))
	if p := (wire.Problem{}); json.Unmarshal(answer.Body.Bytes(), &p) == nil {
		return kv.Reply{}, &wire.Error{Code: p.Code, Detail: p.Detail, Leader: answer.Header().Get(wire.HeaderLeader)}
	}
	reply := kv.Reply{
		Outcome:  wire.Applied,
		Revision: 3,
		Body:     io.NopCloser(answer.Body),
		Size:     max(0, answer.Result().ContentLength),
		Receipt: wire.Receipt{
			Node:        n.id,
			Shard:       n.shard,
			Epoch:       1,
			Term:        1,
			Index:       7,
			Consistency: wire.Linearizable,
			AtLeader:    true,
		},
	}
	if reply.Size <= int64(answer.Body.Len()) { // else it stands for a value that is cut
		reply.Value, reply.Body = answer.Body.Bytes()[:reply.Size], nil
	}
	if req.Operation == kv.Delete {
		reply.Status = kv.Deleted
	}
	return reply, nil
}

func (n *fakeNode) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

// refuse answers with a problem body and, if there is one, a leader hint.
func refuse(code wire.Code, leader string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if leader != "" {
			w.Header().Set(wire.HeaderLeader, leader)
		}
		wire.NewProblem(code, "scripted").Write(w)
	}
}

// accept answers as a replica that applied the write, or has the key.
func (n *fakeNode) accept(w http.ResponseWriter, r *http.Request) {
	if r.Method == "GET" {
		w.Header().Set("Content-Length", "5")
		_, _ = w.Write([]byte("value"))
	}
}

// cutConnection cuts the connection without an answer, after the whole request has come.
func cutConnection(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// fakeCluster is one shard of fake nodes and a standalone router in front.
type fakeCluster struct {
	nodes  []*fakeNode
	router *shardrouter.Router
	api    *httpapi.Server
	server *httptest.Server
	spec   *description
}

func newFakeCluster(t *testing.T, replicas int, change func(*shardrouter.Config)) *fakeCluster {
	t.Helper()
	f := &fakeCluster{spec: loadDescription(t)}
	var seeds []string
	var members []wire.Member
	for i := range replicas {
		n := newFakeNode(t, fmt.Sprintf("s0n%d", i), 0)
		f.nodes = append(f.nodes, n)
		seeds = append(seeds, n.address)
		members = append(members, wire.Member{ID: n.id, PeerAddress: n.address})
	}
	for _, n := range f.nodes {
		n.set(func() { n.members = members })
	}
	cfg := shardrouter.Config{
		Seeds: seeds, ShardCount: 1,
		RequestTimeout: 2 * time.Second, LeaderWait: 600 * time.Millisecond, ReadAttempt: 300 * time.Millisecond,
	}
	if change != nil {
		change(&cfg)
	}
	stack := fakeStack(cfg)
	f.router, f.api = stack.Router, stack.API
	f.server = fakeNetwork.Serve(t, fakeHost, f.api)
	return f
}

func fakeStack(cfg shardrouter.Config) *node.Stack {
	self := peer.Identity{Cluster: "fake", Node: "router-test"}
	return node.NewStack(node.StackConfig{Router: cfg, Peers: rpc.ClientConfig{Self: self, Dial: fakeNetwork.Dial}})
}

func (f *fakeCluster) do(t *testing.T, method, path string, header map[string]string) reply {
	t.Helper()
	q := request{method: method, base: f.server.URL, path: path, header: header}
	if method == "PUT" || method == "POST" {
		q.body = []byte("value")
	}
	r, err := (&cluster{}).try(q)
	if err != nil {
		t.Fatal(err)
	}
	f.spec.check(t, q, r)
	return r
}

func (f *fakeCluster) lead(i int) {
	for j, n := range f.nodes {
		n.set(func() {
			n.role = "follower"
			if i == j {
				n.role = "leader"
			}
		})
	}
}

func (f *fakeCluster) writes() (total int64) {
	for _, n := range f.nodes {
		total += n.writes.Load()
	}
	return total
}

func problemIn(t *testing.T, r reply) wire.Problem {
	t.Helper()
	var p wire.Problem
	if err := json.NewDecoder(bytes.NewReader(r.body)).Decode(&p); err != nil {
		t.Fatalf("%d: no problem body: %q", r.status, r.body)
	}
	return p
}

// openStream sends a GET to fakeHost, and leaves the body unread.
func openStream(ctx context.Context, t *testing.T, url string) *http.Response {
	t.Helper()
	transport, release := transportTo(fakeHost)
	t.Cleanup(release)
	response, err := transport.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, url, nil))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response
}
