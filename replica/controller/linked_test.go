package controller

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// linkedShard is a testShard in which a test can cut or delay the connection from each node to each
// other one, and make the disk of each node hang or fail. After a restart of a node its disk is a
// normal one.
type linkedShard struct {
	*testShard
	links       [][]*link // [from][to]
	logs, votes []*gate
}

func newLinkedShard(t testing.TB, n int, change func(i int, cfg *Config)) *linkedShard {
	s := &linkedShard{testShard: newUnstartedShard(t, n)}
	for i := range n {
		s.links = append(s.links, make([]*link, n))
		for j := range n {
			if i != j {
				s.links[i][j] = newLink(t, s.members[j].PeerAddress)
			}
		}
	}
	s.change = func(i int, cfg *Config) {
		cfg.Members = append([]wire.Member(nil), cfg.Members...)
		for j := range n {
			if i != j {
				cfg.Members[j].PeerAddress = s.links[i][j].address()
			}
		}
		if change != nil {
			change(i, cfg)
		}
	}
	s.prepared = func(i int, c *Controller) {
		s.logs, s.votes = append(s.logs, &gate{}), append(s.votes, &gate{})
		c.stores.Log.LogStore = gatedLog{c.stores.Log.LogStore, s.logs[i]}
		c.stores.Votes.StableStore = gatedStable{c.stores.Votes.StableStore, s.votes[i]}
	}
	s.startAll()
	s.prepared = nil
	t.Cleanup(func() {
		for i := range s.nodes {
			s.logs[i].fail(nil)
			s.votes[i].fail(nil)
			s.logs[i].release()
			s.votes[i].release()
		}
		s.eachLink((*link).close)
	})
	return s
}

func (s *linkedShard) eachLink(f func(*link)) {
	for _, row := range s.links {
		for _, l := range row {
			if l != nil {
				f(l)
			}
		}
	}
}

func (s *linkedShard) heal() { s.eachLink((*link).heal) }

// cutBoth cuts node a off from the others, in both directions.
func (s *linkedShard) cutBoth(a int, others ...int) {
	for _, b := range others {
		s.links[a][b].cut()
		s.links[b][a].cut()
	}
}

// lead makes node i the leader.
func (s *testShard) lead(i int) {
	s.t.Helper()
	eventually(s.t, "n"+string(rune('0'+i))+" to lead", func() bool {
		at := s.leader()
		if at == i {
			return true
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		return s.nodes[at].TransferLeadership(ctx, s.members[i].ID) == nil && s.nodes[i].Leading()
	})
}

// electFirst makes node i the first leader of a shard in which no node starts an election by
// itself.
func (s *testShard) electFirst(i int) {
	s.t.Helper()
	eventually(s.t, "raft to run everywhere", func() bool {
		for _, c := range s.nodes {
			if c.raft() == nil {
				return false
			}
		}
		return true
	})
	id := s.members[i].ID
	other := (i + 1) % len(s.nodes)
	must(s.t, s.fakePeer(other).TimeoutNow(raft.ServerID(id), raft.ServerAddress(id),
		&raft.TimeoutNowRequest{RPCHeader: s.header(other)}, &raft.TimeoutNowResponse{}))
	eventually(s.t, id+" to lead", s.nodes[i].Leading)
}

// mustPutAt is mustPut through node i.
func (s *testShard) mustPutAt(i int, key, value string) kv.Applied {
	s.t.Helper()
	var a kv.Applied
	eventually(s.t, "a put of "+key+" at "+s.members[i].ID, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		var err error
		a, err = s.nodes[i].Propose(ctx, put(key, value))
		return err == nil
	})
	return a
}

// allSee waits until every running node has applied key = value.
func (s *testShard) allSee(key, value string) {
	s.t.Helper()
	for i, c := range s.nodes {
		if c != nil {
			eventually(s.t, s.members[i].ID+" to see "+key+"="+value, func() bool {
				row, ok := c.View().Get([]byte(key))
				return ok && string(row.Value) == value
			})
		}
	}
}

// neverElects makes a node that never campaigns by itself and never steps down for want of contact.
func neverElects(cfg *Config) {
	t := &cfg.Tuning
	t.HeartbeatTimeout, t.ElectionTimeout, t.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute
}

// fakePeer sends raft messages to the nodes in the name of node i, with its disk id, over the real
// peer port.
func (s *testShard) fakePeer(i int) *raft.NetworkTransport {
	s.t.Helper()
	id := s.directory(i).Identity()
	stream := fakePeerStream{
		s:      s,
		self:   peer.Identity{Cluster: id.Cluster, Shard: id.Shard, Node: id.Node, Disk: id.Disk},
		closed: make(chan struct{}),
	}
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  stream,
		MaxPool: 1,
		Timeout: 10 * time.Second,
		Logger:  hclog.NewNullLogger(),
	})
	s.t.Cleanup(func() { transport.Close() })
	return transport
}

type fakePeerStream struct {
	s      *testShard
	self   peer.Identity
	closed chan struct{}
}

func (p fakePeerStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, m := range p.s.members {
		if m.ID == string(address) {
			conn, _, err := (*peer.Security)(nil).Dial(ctx, p.self, peer.Raft, peer.Target{
				Address: m.PeerAddress,
				Shard:   p.self.Shard,
				Node:    m.ID,
				Dial:    dialFor(p.s.t),
			})
			return conn, err
		}
	}
	return nil, net.ErrClosed
}

func (p fakePeerStream) Accept() (net.Conn, error) {
	<-p.closed
	return nil, net.ErrClosed
}
func (p fakePeerStream) Close() error {
	close(p.closed)
	return nil
}
func (p fakePeerStream) Addr() net.Addr { return &net.UnixAddr{Name: p.self.Node} }

// header is what raft puts at the head of a message from node i.
func (s *testShard) header(i int) raft.RPCHeader { return raftguard.Header(s.members[i].ID) }

// heartbeat returns a message that raft's transport would handle as a heartbeat, beside the main
// loop.
func (s *testShard) heartbeat(from int, term uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{RPCHeader: s.header(from), Term: term}
}

// knownMembers are those that raft uses at node i.
func (s *testShard) knownMembers(i int) []raft.Server {
	return s.nodes[i].raft().GetConfiguration().Configuration().Servers
}

// gate makes the writes of a store hang or fail, like a bad disk.
type gate struct {
	waiting atomic.Int32 // writes that hang at the moment
	refused atomic.Int32 // writes that failed
	mu      struct {
		sync.Mutex
		opened chan struct{} // nil: open; else closed when it opens
		err    error
	}
}

// hold makes writes hang until release.
func (g *gate) hold() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.opened == nil {
		g.mu.opened = make(chan struct{})
	}
}

func (g *gate) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.opened != nil {
		close(g.mu.opened)
		g.mu.opened = nil
	}
}

// fail makes writes end with err; nil ends that.
func (g *gate) fail(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.err = err
}

func (g *gate) pass() error {
	for {
		g.mu.Lock()
		opened, err := g.mu.opened, g.mu.err
		g.mu.Unlock()
		if opened == nil {
			if err != nil {
				g.refused.Add(1)
			}
			return err
		}
		g.waiting.Add(1)
		<-opened
		g.waiting.Add(-1)
	}
}

// gatedLog is a log on a disk that can hang or fail.
type gatedLog struct {
	raft.LogStore
	gate *gate
}

func (s gatedLog) StoreLogs(logs []*raft.Log) error {
	if err := s.gate.pass(); err != nil {
		return err
	}
	return s.LogStore.StoreLogs(logs)
}

// DeleteRange hangs like a write, but does not fail: deleting may work on a full disk.
func (s gatedLog) DeleteRange(low, high uint64) error {
	_ = s.gate.pass()
	return s.LogStore.DeleteRange(low, high)
}

// gatedStable is a vote and term store on such a disk.
type gatedStable struct {
	raft.StableStore
	gate *gate
}

func (s gatedStable) Set(key, value []byte) error {
	if err := s.gate.pass(); err != nil {
		return err
	}
	return s.StableStore.Set(key, value)
}

func (s gatedStable) SetUint64(key []byte, value uint64) error {
	if err := s.gate.pass(); err != nil {
		return err
	}
	return s.StableStore.SetUint64(key, value)
}
