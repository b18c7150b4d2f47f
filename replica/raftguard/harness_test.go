package raftguard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// follower is n2 of a shard of three, on real stores. The test speaks for the other members, which
// n2 cannot reach. Use it under memnet.Test.
type follower struct {
	*Supervisor
	t      *testing.T
	stores *raftstore.Store
	log    *slowLog
	peer   *raft.NetworkTransport // sends to n2
}

// newFollower also returns the term of n2, and the end of its log. All entries are committed.
func newFollower(t *testing.T) (s *follower, term, last uint64) {
	path, logger := memdir.New(t), slog.New(slog.DiscardHandler)
	directory, err := raftstore.OpenDirectory(path, raftstore.Identity{Node: "n2"})
	must(t, err)
	disk := raftstore.NewDisk(path, 0, time.Minute)
	journal := raftstore.NewJournal(path, 1<<20, disk, func() []string { return []string{path} })
	stores, err := raftstore.Open(directory, raftstore.Options{
		Disk:           disk,
		Journal:        journal,
		SizeStep:       1,
		SnapshotRetain: 2,
		Logger:         NewLogger(logger),
	})
	must(t, err)
	s = &follower{t: t, stores: stores, log: &slowLog{LogStore: stores.Log}}
	config, counter := raft.DefaultConfig(), prometheus.NewCounter(prometheus.CounterOpts{Name: "unused"})
	config.LocalID, config.HeartbeatTimeout, config.ElectionTimeout = "n2", time.Minute, time.Minute
	s.Supervisor, err = Start(NewHandle(t.Context(), logger), Config{
		Raft:              *config,
		FSM:               new(indexFSM),
		Members:           members(raft.Voter).Servers,
		DataDir:           path,
		Stores:            stores,
		Log:               s.log,
		Disk:              disk,
		Dial:              func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed },
		MessagesInFlight:  func(string) int { return 2 },
		LogBytesForCopies: func() uint64 { return 1 << 20 },
		Refuse:            func(raft.RPC) bool { return false },
		DiskStallTimeout:  time.Second,
		RPCTimeout:        5 * time.Second,
		RetryWindow:       time.Second,
		MaxMessageBytes:   testMessageBytes,
		Fail:              func(err error) { t.Error(err) },
		Logger:            logger,
		LateSnapshots:     counter,
		Repairs:           counter,
	})
	must(t, err)
	layer := newTestLayer()
	layer.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		s.handle.Accept(far, "n0")
		return near, nil
	}
	s.peer = raft.NewNetworkTransport(layer, 0, 0, io.Discard)
	t.Cleanup(func() {
		must(t, errors.Join(s.peer.Close(), s.handle.Instance().Close(context.Background()),
			stores.Close(context.Background())))
	})
	first := &raft.AppendEntriesRequest{
		RPCHeader:         Header("n0"),
		Term:              2,
		PrevLogEntry:      1,
		PrevLogTerm:       1,
		LeaderCommitIndex: 3,
	}
	first.Entries = []*raft.Log{noop(2, 2), membersEntry(2, 3, raft.Voter)}
	must(t, s.peer.AppendEntries("n2", "n2", first, new(raft.AppendEntriesResponse)))
	synctest.Wait()
	return s, 2, 3
}

const (
	testMessageBytes = 16 << 20
	testTimeout      = 5 * time.Second
)

func newTestLayer() *streamLayer {
	return newStreamLayer(&Config{MaxMessageBytes: testMessageBytes, RPCTimeout: testTimeout}, new(Traffic))
}

// indexFSM is a state machine whose only data is its index.
type indexFSM struct {
	raft.FSM
	index atomic.Uint64
}

func (f *indexFSM) AppliedIndex() uint64     { return f.index.Load() }
func (f *indexFSM) Restores() (uint64, bool) { return 0, false }

func (f *indexFSM) ApplyBatch(entries []*raft.Log) []any {
	f.index.Store(entries[len(entries)-1].Index)
	return make([]any, len(entries))
}

func (f *indexFSM) Restore(content io.ReadCloser) error {
	var index uint64
	_, err := fmt.Fscan(content, &index)
	f.index.Store(index)
	return err
}

func (f *indexFSM) CheckSnapshot(content io.Reader, _ uint64) error {
	_, err := io.ReadAll(content)
	return err
}

// slowLog takes a time for each write, and may refuse it.
type slowLog struct {
	raft.LogStore
	takes   time.Duration
	refusal error // of new entries

	readError func(index uint64) error // optional
}

func (l *slowLog) GetLog(index uint64, out *raft.Log) error {
	if l.readError != nil {
		if err := l.readError(index); err != nil {
			return err
		}
	}
	return l.LogStore.GetLog(index, out)
}

func (l *slowLog) StoreLogs(entries []*raft.Log) error {
	time.Sleep(l.takes)
	if l.refusal != nil {
		return l.refusal
	}
	return l.LogStore.StoreLogs(entries)
}

// members has the voters n0 and n1, and n2 with the given suffrage.
func members(suffrage raft.ServerSuffrage) raft.Configuration {
	return raft.Configuration{
		Servers: []raft.Server{
			{ID: "n0", Address: "n0"},
			{ID: "n1", Address: "n1"},
			{ID: "n2", Address: "n2", Suffrage: suffrage},
		},
	}
}

func membersEntry(term, index uint64, suffrage raft.ServerSuffrage) *raft.Log {
	return &raft.Log{
		Index: index,
		Term:  term,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(members(suffrage)),
	}
}

func noop(term, index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogNoop}
}

// install sends a snapshot up to index, in which all members vote, in the name of n0.
func (s *follower) install(term, index uint64) (response raft.InstallSnapshotResponse, err error) {
	content := strings.NewReader(fmt.Sprint(index))
	err = s.peer.InstallSnapshot("n2", "n2", &raft.InstallSnapshotRequest{
		RPCHeader:          Header("n0"),
		SnapshotVersion:    raft.SnapshotVersionMax,
		Term:               term,
		LastLogIndex:       index,
		LastLogTerm:        term,
		Configuration:      raft.EncodeConfiguration(members(raft.Voter)),
		ConfigurationIndex: 1,
		Size:               content.Size(),
	}, &response, content)
	return response, err
}

func (s *follower) mustInstall(term, index uint64) {
	if response, err := s.install(term, index); err != nil || !response.Success {
		s.t.Errorf("the snapshot: %+v, %v", response, err)
	}
}

// mustAppend sends entries that follow the index before to n2, in the name of n0.
func (s *follower) mustAppend(term, before uint64, entries ...*raft.Log) {
	request := &raft.AppendEntriesRequest{RPCHeader: Header("n0"), Term: term}
	request.PrevLogEntry, request.PrevLogTerm, request.Entries = before, term, entries
	var response raft.AppendEntriesResponse
	if err := s.peer.AppendEntries("n2", "n2", request, &response); err != nil || !response.Success {
		s.t.Errorf("entries after %d: %+v, %v", before, response, err)
	}
}

// accepts sends n2 an entry that follows one of termBefore, in the name of n0.
func (s *follower) accepts(leaderTerm, termBefore uint64, entry *raft.Log) bool {
	request := &raft.AppendEntriesRequest{RPCHeader: Header("n0"), Term: leaderTerm}
	request.PrevLogEntry, request.PrevLogTerm, request.Entries = entry.Index-1, termBefore, []*raft.Log{entry}
	var response raft.AppendEntriesResponse
	must(s.t, s.peer.AppendEntries("n2", "n2", request, &response))
	return response.Success
}

// whileStoring is mustAppend with a slow disk. It starts send meanwhile, and waits for both.
func (s *follower) whileStoring(term, before uint64, entries []*raft.Log, send func()) {
	var storing sync.WaitGroup
	s.log.takes = time.Second
	storing.Go(func() { s.mustAppend(term, before, entries...) })
	synctest.Wait()
	send()
	storing.Wait()
}

// vote gives a request for a vote to n2, and returns whether it was granted.
func (s *follower) vote(t *testing.T, guarded bool, request any) bool {
	t.Helper()
	transport := s.handle.Instance().transport
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: answer}
	if guarded {
		transport.openVote(rpc)
	}
	transport.inbound <- rpc
	select {
	case r := <-answer:
		switch reply := r.Response.(type) {
		case *raft.RequestVoteResponse:
			return reply.Granted
		case *raft.RequestPreVoteResponse:
			return reply.Granted
		}
		t.Fatalf("answered %+v", r)
	case <-time.After(20 * time.Second):
		t.Fatal("no answer")
	}
	return false
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
