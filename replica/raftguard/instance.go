package raftguard

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// keptConnections is how many raft's transport keeps to each peer.
const keptConnections = 3

// Instance is one run of raft on the stores, with its transport. It can be replaced without a
// restart of the process (guard G8, stuck instance).
type Instance struct {
	transport *transport
	log       *memberCheckedLog
	tasks     sync.WaitGroup // transport.relay and earlyLog.run
	closing   sync.Once
	ended     chan struct{} // closed when all goroutines have ended and closeErr is set
	closeErr  error
}

// lateRaft is how transport and stores reach the raft that uses them. It is nil while raft starts.
type lateRaft struct{ atomic.Pointer[raft.Raft] }

// startInstance starts raft on the stores. If the log is empty, it first writes the initial
// members.
func startInstance(h *Handle, cfg *Config) (*Instance, error) {
	config, s, started := cfg.Raft, cfg.Stores, new(lateRaft)
	// with true, our own Shutdown would not wait for raft's goroutines
	config.ShutdownOnRemove = false
	config.Logger = NewLogger(cfg.Logger)
	if !s.Snapshots.OnDisk() && cfg.HasFirstState {
		config.NoSnapshotRestoreOnStart = true // the state machine has the first state, or a later one
	}
	early := newEarlyLog(cfg.Log, started, &h.Traffic.idleEnded)
	checked := &memberCheckedLog{LogStore: early, raft: started}
	log := newGuardedLog(h.ctx, cfg, checked, started)
	t := newTransport(cfg, &h.Traffic, log, early, started)
	if err := bootstrap(cfg, &config, t); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	r, err := newRaft(&config, cfg.FSM, log, s.Votes, guardedSnapshots{s.Snapshots, started}, t)
	if err != nil {
		close(t.stop)
		return nil, errors.Join(fmt.Errorf("raft cannot start on %s: %w", cfg.DataDir, err), t.Close())
	}
	h.observeLeader(r)
	started.Store(r)
	in := &Instance{transport: t, log: checked, ended: make(chan struct{})}
	in.tasks.Go(func() { early.run(t.stop) })
	in.tasks.Go(t.relay) // last: its guards ask raft
	return in, nil
}

// newRaft starts raft and turns a panic into an error. All stores were checked, but the disk may
// return something else the second time. If raft then can't read the newest snapshot, it takes an
// older one, to which the log does not reach back, and panics. No goroutine runs yet at that point.
func newRaft(config *raft.Config, fsm raft.FSM, log raft.LogStore, votes raft.StableStore, snapshots raft.SnapshotStore, transport raft.Transport) (r *raft.Raft, err error) {
	defer func() {
		p := recover()
		if _, ours := p.(runtime.Error); ours {
			panic(p)
		}
		if p != nil {
			r, err = nil, fmt.Errorf("log and snapshots do not fit together (%v): the disk gave something else than when it was checked; start the node again, and if it says this again, %s", p, raftstore.DamageAdvice)
		}
	}()
	return raft.NewRaft(config, fsm, log, votes, snapshots, transport)
}

// bootstrap writes the initial members into an empty log; all members write the same. Raft writes
// the first term before that, and takes any term for a complete log. So after a crash or a full
// disk in between, the term has to be forgotten.
func bootstrap(cfg *Config, config *raft.Config, transport raft.Transport) error {
	s := cfg.Stores
	last, err := s.Log.LastIndex()
	if err != nil {
		return fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}
	if last == 0 && len(snapshots) == 0 {
		s.Votes.ForgetBootstrap()
	}
	if cfg.Joins {
		return nil // the leader sends it everything, also who the members are
	}
	if cfg.HasFirstState {
		return StartBehindFirstState(s.Votes)
	}
	has, err := raft.HasExistingState(s.Log, s.Votes, s.Snapshots)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}
	if has {
		return nil
	}
	return raft.BootstrapCluster(config, s.Log, s.Votes, s.Snapshots, transport, raft.Configuration{Servers: cfg.Members})
}

// StartBehindFirstState stores the term of the first state as this replica's, if it has none yet:
// its log holds entries of that term, as far as others can tell.
func StartBehindFirstState(votes *raftstore.Votes) error {
	key := []byte("CurrentTerm")
	if term, _ := votes.GetUint64(key); term > 0 { // the only error is that there is none
		return nil
	}
	return votes.SetUint64(key, 1)
}

// Raft returns the library's own object.
func (in *Instance) Raft() *raft.Raft { return in.transport.raft.Load() }

// Deliver gives raft a message that this replica has made itself. No guard sees it, and nobody
// reads the answer. It reports false if raft stops or ctx ends first.
func (in *Instance) Deliver(ctx context.Context, command any) bool {
	select {
	case in.transport.inbound <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
		return true
	case <-in.transport.stop:
	case <-ctx.Done():
	}
	return false
}

// EndCandidacy makes a candidate a follower of the given leader again, by a heartbeat in its name.
func (in *Instance) EndCandidacy(leader string, term uint64) {
	in.transport.giveToMainLoop(&raft.AppendEntriesRequest{RPCHeader: Header(leader), Term: term})
	in.transport.awaitMainLoop()
}

// SendTimeoutNow tells a voter to start an election. It needs neither raft's main loop nor the
// disk.
func (in *Instance) SendTimeoutNow(to string) error {
	t := in.transport
	request := raft.TimeoutNowRequest{RPCHeader: Header(string(t.cfg.Raft.LocalID))}
	return retryQuickFailure(t.cfg.RetryWindow, func() error {
		return t.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &request, &raft.TimeoutNowResponse{})
	})
}

// Header is the header of a message from a replica.
func Header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// Close stops the instance and waits for its goroutines, or until ctx ends.
func (in *Instance) Close(ctx context.Context) error {
	in.closing.Do(func() {
		go func() {
			stopped := in.Raft().Shutdown()
			// raft waits for answers to its requests, and for a snapshot that it is receiving: this
			// ends them
			_ = in.transport.Close()
			in.closeErr = stopped.Error()
			close(in.transport.stop)
			in.tasks.Wait()
			close(in.ended)
		}()
	})
	select {
	case <-in.ended:
		return in.closeErr
	case <-ctx.Done():
		return fmt.Errorf("raft did not stop in time: %w", ctx.Err())
	}
}
