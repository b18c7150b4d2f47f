package raftguard

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// keptConnections is how many idle connections raft's transport keeps open to each peer.
const keptConnections = 3

// Instance is one run of raft on the stores, with its transport. It can be replaced without a
// restart of the process (guard G8, stuck instance).
type Instance struct {
	transport *transport
	log       *memberCheckedLog
	retaining retainingLog
	tasks     sync.WaitGroup // transport.relay and earlyLog.run
	closing   sync.Once
	ended     chan struct{} // closed when all goroutines have ended and closeErr is set
	closeErr  error
}

// lateRaft lets the transport and the stores refer to the raft.Raft that uses them, although they
// are created before it. The pointer is nil while raft is starting.
type lateRaft struct{ atomic.Pointer[raft.Raft] }

// startInstance starts raft on the stores. If the log is empty, it first writes the initial
// members.
func startInstance(h *Handle, cfg *Config) (*Instance, error) {
	config, s, started := cfg.Raft, cfg.Stores, new(lateRaft)
	// If this were true, raft would shut itself down when it is removed, and our later call of
	// Shutdown would not wait for its goroutines.
	config.ShutdownOnRemove = false
	config.Logger = NewLogger(cfg.Logger)
	if !s.Snapshots.OnDisk() && cfg.HasFirstState {
		// the state machine already holds the initial state from the split, or a later state
		config.NoSnapshotRestoreOnStart = true
	}
	progress := &followers{size: s.Log.Size}
	retaining := retainingLog{cfg.Log, cfg, started, progress, new(atomic.Bool)}
	early := newEarlyLog(retaining, started, &h.Traffic.idleEnded)
	checked := &memberCheckedLog{LogStore: early, raft: started}
	log := newGuardedLog(h.ctx, cfg, checked, started)
	t := newTransport(cfg, &h.Traffic, log, early, progress, started)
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
	in := &Instance{transport: t, log: checked, retaining: retaining, ended: make(chan struct{})}
	in.tasks.Go(func() { early.run(t.stop) })
	in.tasks.Go(t.relay) // start this last, because the guards in relay need the running raft
	return in, nil
}

// newRaft starts raft, and turns a panic during the start into an error. The stores have been
// checked, but a faulty disk may return different data on the second read. If raft then cannot read
// the newest snapshot, it falls back to an older one, finds that the log entries after that
// snapshot are missing, and panics. Recovering is safe because raft has not started any goroutine
// at that point.
func newRaft(
	config *raft.Config,
	fsm raft.FSM,
	log raft.LogStore,
	votes raft.StableStore,
	snapshots raft.SnapshotStore,
	transport raft.Transport,
) (r *raft.Raft, err error) {
	defer func() {
		p := recover()
		if _, ours := p.(runtime.Error); ours {
			panic(p)
		}
		if p != nil {
			r, err = nil, fmt.Errorf("log and snapshots do not fit together (%v): the disk returned different data "+
				"than during the startup check; start the node again, and if this error recurs, %s",
				p, raftstore.DamageAdvice)
		}
	}()
	return raft.NewRaft(config, fsm, log, votes, snapshots, transport)
}

// bootstrap writes the initial members into an empty log. All members write the same entry. Raft
// stores the first term before it writes that entry, and later assumes that bootstrapping is
// complete if it finds any term. So if a crash or a full disk came between the two writes, the
// stored term must be forgotten first.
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
		return nil // the leader will send everything, including the list of members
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
	return raft.BootstrapCluster(config, s.Log, s.Votes, s.Snapshots, transport,
		raft.Configuration{Servers: cfg.Members})
}

// StartBehindFirstState sets the stored term to 1, the term of the initial state from a split,
// unless the replica already has a term. To the other members, that state looks like log entries of
// term 1, and a replica's term must not be lower than the terms of its entries.
func StartBehindFirstState(votes *raftstore.Votes) error {
	key := []byte("CurrentTerm")
	if term, _ := votes.GetUint64(key); term > 0 { // GetUint64 fails only if no term is stored
		return nil
	}
	return votes.SetUint64(key, 1)
}

// Raft returns the underlying raft.Raft.
func (in *Instance) Raft() *raft.Raft { return in.transport.raft.Load() }

// Deliver gives raft a message that this replica has created itself. The message bypasses the
// guards, and its answer is discarded. Deliver returns false if raft stops or ctx ends first.
func (in *Instance) Deliver(ctx context.Context, command any) bool {
	select {
	case in.transport.inbound <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
		return true
	case <-in.transport.stop:
	case <-ctx.Done():
	}
	return false
}

// AwaitMainLoop waits until raft has handled the messages that have reached it so far. It returns
// false if raft stops or ctx ends first.
func (in *Instance) AwaitMainLoop(ctx context.Context) bool { return in.Deliver(ctx, nil) }

// StartElection makes this replica a candidate for the term after term, without a pre-vote. It does
// nothing if the replica has left term, is the leader, or isWanted returns false. No message from
// another member reaches raft between these checks and the election. leader is the leader of term,
// or "" if it had none. StartElection reports whether an election has begun.
func (in *Instance) StartElection(ctx context.Context, term uint64, leader string, isWanted func() bool) bool {
	r, hasBegun := in.Raft(), make(chan bool, 1)
	start := func() bool {
		if !in.AwaitMainLoop(ctx) || r.CurrentTerm() != term || !isWanted() {
			return false
		}
		if r.State() == raft.Candidate && leader != "" {
			// A candidate whose pre-votes were refused ignores TimeoutNow. A heartbeat in the name
			// of its leader makes it a follower again.
			in.Deliver(ctx, &raft.AppendEntriesRequest{RPCHeader: Header(leader), Term: term})
			in.AwaitMainLoop(ctx)
		}
		return r.State() == raft.Follower && r.CurrentTerm() == term &&
			in.Deliver(ctx, &raft.TimeoutNowRequest{RPCHeader: Header(string(in.transport.cfg.Raft.LocalID))})
	}
	select {
	case in.transport.calls <- func() { hasBegun <- start() }:
		return <-hasBegun
	case <-in.transport.stop:
	case <-ctx.Done():
	}
	return false
}

// HasConnectionFrom reports whether an open connection has brought bytes from the member sender
// within the given time.
func (in *Instance) HasConnectionFrom(sender string, within time.Duration) bool {
	return in.transport.stream.hasConnectionFrom(sender, within)
}

// Followers describes the members that have answered this leader in its current term, sorted by
// id. It returns nil if this replica is not the leader.
func (in *Instance) Followers() []wire.Follower {
	r := in.Raft()
	term := r.CurrentTerm()
	return slices.DeleteFunc(in.transport.followers.progress(term, r.CommitIndex()), func(f wire.Follower) bool {
		return !Replicates(r, term, raft.ServerID(f.ID))
	})
}

// HasAnswered reports whether a member has answered this leader in term, within the given time.
func (in *Instance) HasAnswered(id string, term uint64, within time.Duration) bool {
	return in.transport.followers.hasAnswered(raft.ServerID(id), term, within)
}

// FirstEntryForCopies returns the oldest entry that the log keeps for a member that is catching up
// from a snapshot, or math.MaxUint64 if there is no such member.
func (in *Instance) FirstEntryForCopies() uint64 {
	first, _ := in.retaining.FirstIndex() // after an error, first is 0 and excludes no member
	return in.retaining.firstEntryForCopies(first)
}

// HaveCopiesEnded reports whether the log has kept entries for copies that no longer need them. It
// returns true only once. The caller should then take a snapshot, which deletes these entries.
func (in *Instance) HaveCopiesEnded() bool {
	hasKept := in.retaining.hasKept
	return hasKept.Load() && in.FirstEntryForCopies() == math.MaxUint64 && hasKept.Swap(false)
}

// LastEntry returns the term and the index that raft compares when it is asked for a vote.
func (in *Instance) LastEntry() (term, index uint64) {
	stats := in.Raft().Stats() // raft has no other way to tell the term
	number := func(name string) uint64 {
		n, _ := strconv.ParseUint(stats[name], 10, 64)
		return n
	}
	if number("last_log_index") < number("last_snapshot_index") {
		return number("last_snapshot_term"), number("last_snapshot_index")
	}
	return number("last_log_term"), number("last_log_index")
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

// Header returns the header for a message from the replica with this id.
func Header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// Close stops the instance and waits for its goroutines, or until ctx ends.
func (in *Instance) Close(ctx context.Context) error {
	in.closing.Do(func() {
		go func() {
			stopped := in.Raft().Shutdown()
			// Shutdown waits for the answers to raft's requests, and for any snapshot that raft is
			// receiving. Closing the transport ends these waits.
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
