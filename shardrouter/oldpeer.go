package shardrouter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Temporary: the old names, for code that does not use Shards, Directory and kv.Target yet.

// maxReplyBytes bounds the JSON replies of other nodes.
const maxReplyBytes = 16 << 20

// ask sends a small JSON request to a node and decodes its reply. in and out may be nil.
func (r *Router) ask(ctx context.Context, to target, method, path string, in, out any) error {
	_, err := r.askWith(ctx, to, http.Header{}, method, path, in, out)
	return err
}

// askWith is ask with request headers. It returns the headers of the reply.
func (r *Router) askWith(ctx context.Context, to target, header http.Header, method, path string, in, out any) (http.Header, error) {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, fmt.Errorf("request to %s: %w", to, err)
		}
	}
	return r.askBytes(ctx, to, header, method, path, body, out)
}

// askBytes is askWith for a body that is encoded already.
func (r *Router) askBytes(ctx context.Context, to target, header http.Header, method, path string, body []byte, out any) (http.Header, error) {
	at, err := url.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", to, err)
	}
	response, err := r.send(ctx, to, call{method: method, url: *at, header: header, body: body})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := refusalOf(response); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if err == nil && out != nil {
		err = json.Unmarshal(text, out)
	}
	if err != nil {
		return nil, &transportError{to: to, sent: true, err: err}
	}
	return response.Header, nil
}

// refusalOf is the error that another node's reply carries, nil if it carries none. A body that is
// no problem body gives CodeInternal, whose outcome is unknown.
func refusalOf(response *http.Response) error {
	if response.StatusCode < http.StatusBadRequest {
		return nil
	}
	leader := response.Header.Get(wire.HeaderLeader)
	movedTo, _ := strconv.ParseUint(response.Header.Get(wire.HeaderMovedTo), 10, 32) // 0: it has not
	if response.Request.Method == http.MethodHead {                                  // such replies have no body: the status must do
		failed := &wire.Error{Code: codeOfStatus(response.StatusCode), Detail: "a node answered " + response.Status, Leader: leader, MovedTo: uint32(movedTo)}
		if movedTo != 0 {
			failed.Code = wire.CodeSlotMoved
		}
		return failed
	}
	var problem wire.Problem
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if err == nil {
		err = json.Unmarshal(text, &problem)
	}
	if _, known := wire.Codes[problem.Code]; err != nil || !known {
		return &wire.Error{Code: wire.CodeInternal, Detail: fmt.Sprintf("a node answered %s: %v", response.Status, errors.Join(err, fmt.Errorf("code %q", problem.Code)))}
	}
	retryAfter, _ := strconv.Atoi(response.Header.Get("Retry-After")) // 0: as its code says
	return &wire.Error{Code: problem.Code, Detail: problem.Detail, Leader: leader, MovedTo: uint32(movedTo), RetryAfter: retryAfter}
}

// codeOfStatus is the problem code that a replica's status for a key usually stands for, where the
// body is not read.
func codeOfStatus(status int) wire.Code {
	switch status {
	case http.StatusBadRequest:
		return wire.CodeInvalidRequest
	case http.StatusNotFound:
		return wire.CodeNotFound
	case http.StatusConflict:
		return wire.CodeSessionUnknown
	case http.StatusPreconditionFailed:
		return wire.CodePreconditionFailed
	case http.StatusMisdirectedRequest:
		return wire.CodeMisdirected
	case http.StatusRequestedRangeNotSatisfiable:
		return wire.CodeRange
	case http.StatusUnprocessableEntity:
		return wire.CodeIdempotencyMismatch
	case http.StatusTooManyRequests:
		return wire.CodeOverloaded
	case http.StatusServiceUnavailable:
		return wire.CodeNotReady
	case http.StatusGatewayTimeout:
		return wire.CodeUnknownOutcome
	case http.StatusInsufficientStorage:
		return wire.CodeDiskFull
	}
	if status >= http.StatusBadRequest {
		return wire.CodeInternal
	}
	return ""
}

// pool is a set of up to maxConnections connections to each node. Replies that last as long as a
// client wants have pools of their own, so that they leave connections for all other requests.
type pool int

const (
	poolOfRequests pool = iota
	poolOfRows          // listings and backups
	poolOfWatches
	poolCount
)

// call is a request to another node.
type call struct {
	method        string
	url           url.URL // path and query
	header        http.Header
	body          []byte
	lines         [][]byte      // in place of body, each without its newline
	headerTimeout time.Duration // for the reply to begin; 0: as long as the context
	pool          pool
}

func nonEmpty(list []string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}

const (
	maxConnections = 1024
	stallTimeout   = 15 * time.Second
	idleTimeout    = 30 * time.Second
	dialTimeout    = time.Second
	firstPause     = 10 * time.Millisecond
	lastPause      = 160 * time.Millisecond
)

var errNoTable = kv.ErrNoTable

func noClusterError() error { return kv.ErrNoCluster }

type oldPeer struct {
	self      *atomic.Pointer[wire.Node]
	addresses map[string]wire.Member
	hangs     oldHangs
	identity  oldIdentity
	oldTable  atomic.Pointer[routingTable]
}

func (r *Router) initOldPeer() {
	r.self, r.addresses, r.hangs, r.identity = &r.dir.self, r.dir.addresses, oldHangs{r}, oldIdentity{r.dir}
}

type oldIdentity struct{ d *Directory }

func (i oldIdentity) clusterID() string { return i.d.ClusterID() }

type oldHangs struct{ r *Router }

func (h oldHangs) attempt(ctx context.Context, to target, try attempt) error {
	return h.r.shards.Attempt(ctx, h.r.newTarget(to), try.new())
}

type target struct {
	shard         uint32
	node, address string
	local         *replica.Replica
	isNode        bool
}

func (t target) String() string { return kv.Target{Node: t.node, Address: t.address}.String() }
func oldTarget(t kv.Target) target {
	local, _ := t.Replica.(*replica.Replica)
	return target{shard: t.Shard, node: t.Node, address: t.Address, local: local}
}
func oldTargets(all []kv.Target) (old []target) {
	for _, t := range all {
		old = append(old, oldTarget(t))
	}
	return old
}
func (r *Router) newTarget(t target) kv.Target {
	if t.local != nil {
		return t.local.Target()
	}
	return r.peers.Replica(t.shard, t.node, t.address)
}

type attempt func(context.Context, target) error

func (a attempt) new() kv.Attempt {
	return func(ctx context.Context, to kv.Target) error { return a(ctx, oldTarget(to)) }
}

type transportError struct {
	to   target
	sent bool
	err  error
}

func (e *transportError) Unwrap() error {
	return &kv.TransportError{To: e.to.String(), Sent: e.sent, Err: e.err}
}
func (e *transportError) Error() string { return e.Unwrap().Error() }
func (r *Router) send(ctx context.Context, to target, c call) (*http.Response, error) {
	body := [][]byte{c.body}
	for _, line := range c.lines {
		body = append(body, line, []byte("\n"))
	}
	response, err := r.peers.OldSend(ctx, r.newTarget(to), to.isNode || to.node == "", c.method, c.url, c.header, body, c.headerTimeout, int(c.pool))
	if e, ok := err.(*kv.TransportError); ok {
		err = &transportError{to, e.Sent, e.Err}
	}
	return response, err
}

type routingTable struct {
	*kv.Routing
	table       wire.Table
	function    store.SlotFunction
	members     map[uint32][]wire.Member
	fingerprint wire.ClusterFingerprint
}

func (r *Router) routing() *routingTable {
	n, t := r.dir.Routing(), r.oldTable.Load()
	if t == nil || t.Routing != n {
		t = &routingTable{Routing: n, table: n.Table, function: n.Function, members: n.Members, fingerprint: n.Fingerprint}
		r.oldTable.Store(t)
	}
	return t
}
func (t *routingTable) shardOf(k []byte) (uint32, error) { return t.ShardOf(k) }
func (t *routingTable) slotsByShard(s store.SlotSet) map[uint32]store.SlotSet {
	return t.SlotsByShard(s)
}
func (t *routingTable) shards() []uint32                { return t.Shards() }
func (t *routingTable) has(s uint32) bool               { return t.Has(s) }
func (t *routingTable) node(n string) (wire.Node, bool) { return t.Node(n) }

type waiter struct{ *await.Backoff }

func (w *waiter) pause(ctx context.Context, news <-chan struct{}) error { return w.Pause(ctx, news) }

type sharedAnswer[T any] struct{ await.Shared[T] }

func (s *sharedAnswer[T]) get(ctx context.Context, d time.Duration, f func() (T, bool)) (T, bool) {
	return s.Get(ctx, d, f)
}
func sleep(ctx context.Context, d time.Duration) { await.Sleep(ctx, d) }
func finalError(err error) error                 { return kv.FinalError(err) }
func (l *Leaders) learn(s uint32, n string)      { l.Learn(s, n) }
func (r *Router) newWaiter() *waiter             { return &waiter{r.shards.NewBackoff()} }
func (r *Router) write(ctx context.Context, s uint32, try attempt) error {
	return r.shards.Write(ctx, s, try.new())
}
func (r *Router) read(ctx context.Context, s uint32, spread bool, try attempt) error {
	return r.readUntil(ctx, s, spread, false, nil, try)
}
func (r *Router) readUntil(ctx context.Context, s uint32, spread, failed bool, _ *waiter, try attempt) error {
	return r.shards.ReadWith(ctx, s, ReadOptions{spread, failed}, try.new())
}
func (r *Router) askInOrder(ctx context.Context, s uint32, _ []target, try attempt) (bool, error) {
	return r.shards.tryInOrder(ctx, s, r.shards.readOrder(s, false), try.new())
}
func (r *Router) readOrder(s uint32, spread bool) []target {
	return oldTargets(r.shards.readOrder(s, spread))
}
func (r *Router) targets(s uint32) []target                { return oldTargets(r.dir.Targets(s)) }
func (r *Router) targetFor(s uint32, m wire.Member) target { return oldTarget(r.dir.TargetFor(s, m)) }
func (r *Router) statusOf(ctx context.Context, t target) (*wire.NodeStatus, error) {
	s, err := r.newTarget(t).Admin.Status(ctx)
	return &s, err
}
func (r *Router) gaveUpError(s uint32, err error) error { return r.shards.gaveUpError(s, err) }
func (r *Router) noteRefusal(s uint32, t target, err error) {
	r.shards.noteRefusal(s, r.newTarget(t), err)
}
func (r *Router) whileSplitting(ctx context.Context, try func([]uint32) (bool, error)) error {
	return r.shards.WhileSplitting(ctx, try)
}
func (r *Router) findLeader(ctx context.Context, s uint32, news <-chan struct{}) leaderAnswer {
	return r.leaders.find(ctx, s, news)
}
func (r *Router) forAllSeeds(ctx context.Context, use func(wire.NodeReport)) {
	r.leaders.SeedReports(ctx, use)
}
func (r *Router) awaitTable(ctx context.Context, has func(*routingTable) bool) bool {
	return r.dir.Await(ctx, func(*kv.Routing) bool { return has(r.routing()) })
}
func (r *Router) install(t wire.Table) bool                           { return r.dir.Install(t) }
func (r *Router) tableChanged() <-chan struct{}                       { return r.dir.Changed() }
func (r *Router) requestRefresh()                                     { r.dir.Refresh() }
func (r *Router) noteEpoch(e uint64)                                  { r.dir.NoteEpoch(e) }
func (r *Router) learnMembers(s wire.NodeStatus)                      { r.dir.LearnMembers(s) }
func (r *Router) learnMove(from uint32, slot store.Slot, to uint32)   { r.dir.learnMove(from, slot, to) }
func (r *Router) locate(m wire.Member) wire.Member                    { return r.dir.Locate(m) }
func (r *Router) SetTable(t wire.Table)                               { r.dir.Install(t) }
func (r *Router) Table() (wire.Table, <-chan struct{})                { return r.dir.Table() }
func (r *Router) WatchLeaders(ctx context.Context, tell func(Leader)) { r.leaders.Watch(ctx, tell) }

func (r *Router) ClusterID() string { return r.dir.ClusterID() }
