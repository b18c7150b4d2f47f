package raftguard

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

// Handle gives access to the present raft instance of a replica, which a Supervisor starts and
// replaces. It is safe for concurrent use.
type Handle struct {
	Traffic Traffic

	ctx           context.Context
	log           *slog.Logger
	started       time.Time
	instance      atomic.Pointer[Instance]
	leaderChanged await.Broadcast
	transferring  transferRefusals
	reloading     sync.Mutex // held while raft's configuration is read and changed
}

// NewHandle returns a handle without an instance. ctx must end when the replica begins to close.
func NewHandle(ctx context.Context, log *slog.Logger) *Handle {
	return &Handle{ctx: ctx, log: log, started: time.Now()}
}

// Instance returns the present instance: nil before the start, and while it is being replaced.
func (h *Handle) Instance() *Instance { return h.instance.Load() }

// Raft returns the raft of the present instance; nil if there is none.
func (h *Handle) Raft() *raft.Raft {
	if in := h.Instance(); in != nil {
		return in.Raft()
	}
	return nil
}

// Accept gives an incoming raft connection to the present instance, or closes it.
func (h *Handle) Accept(conn net.Conn) {
	in := h.Instance()
	if in == nil {
		conn.Close() // the other side tries again
		return
	}
	select {
	case in.transport.stream.accept <- conn:
	case <-in.transport.stream.done.Done():
		conn.Close()
	case <-h.ctx.Done():
		conn.Close()
	}
}

// LeaderChanged returns a channel that is closed when raft next names a leader.
func (h *Handle) LeaderChanged() <-chan struct{} { return h.leaderChanged.Wait() }

// observeLeader makes raft announce new leaders. The filter function does the work, since raft
// calls it from its main loop, after the change. That there is no leader is not announced: raft
// reports it before it changes its state, so a caller would still see the old leader.
func (h *Handle) observeLeader(r *raft.Raft) {
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if l, ok := o.Data.(raft.LeaderObservation); ok && l.LeaderID != "" {
			h.leaderChanged.Fire()
		}
		return false
	}))
}

// Reload changes the part of raft's configuration that can be changed while it runs.
func (h *Handle) Reload(r *raft.Raft, what string, change func(*raft.ReloadableConfig)) {
	h.reloading.Lock()
	defer h.reloading.Unlock()
	config := r.ReloadableConfig()
	change(&config)
	if err := r.ReloadConfig(config); err != nil {
		h.log.Warn("raft's configuration not changed", "to", what, "error", err)
	}
}

// ErrDeadline says that raft did not answer a request within its deadline (guard G10, unanswered
// future).
var ErrDeadline = errors.New("raft did not answer in time")

// errStalled ends waiting for writes when the disk is stalled (guard G7, failed disk).
var errStalled = errors.New("the disk does not answer")

// Await waits for a future, until the timeout or until the replica closes: raft may never answer
// futures while it shuts down (guard G10, unanswered future).
func (h *Handle) Await(future raft.Future, timeout time.Duration) error {
	return h.AwaitUnlessStalled(future, timeout, nil)
}

// AwaitUnlessStalled is Await for writes. It gives up when stalled is closed: with a stalled disk
// the outcome is unknown, and waiting longer would not tell it.
func (h *Handle) AwaitUnlessStalled(future raft.Future, timeout time.Duration, stalled <-chan struct{}) error {
	answered := make(chan error, 1)
	go func() { answered <- future.Error() }()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case err := <-answered:
		return err
	case <-timer.C:
		return ErrDeadline
	case <-stalled:
		return errStalled
	case <-h.ctx.Done():
		return raft.ErrRaftShutdown
	}
}

// transferRefusals is the time, in nanoseconds since the start, of the first and of the last write
// that raft refused because of a leadership transfer, without accepting one in between; 0 = none.
type transferRefusals struct{ since, last atomic.Int64 }

// NoteApply remembers whether raft refused a write because of a leadership transfer.
func (h *Handle) NoteApply(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		h.transferring.since.Store(0)
		return
	}
	now := max(int64(time.Since(h.started)), 1)
	h.transferring.last.Store(now)
	h.transferring.since.CompareAndSwap(0, now)
}

// Leader is the leader that raft names, unless it is a candidate: that never notices when
// the leader is gone (guard G16, lost leader).
func Leader(r *raft.Raft) raft.ServerID {
	_, id := r.LeaderWithID()
	if r.State() == raft.Candidate {
		return ""
	}
	return id
}

// Replicates reports whether r, which may be nil, still leads in term and id is still a member.
func Replicates(r *raft.Raft, term uint64, id raft.ServerID) bool {
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return true
		}
	}
	return false
}

// Voters are the ids of those members that vote, in the order of the configuration.
func Voters(servers []raft.Server) []string { return WithSuffrage(servers, raft.Voter) }

// WithSuffrage returns the ids of the voters, or those of the learners.
func WithSuffrage(servers []raft.Server, suffrage raft.ServerSuffrage) []string {
	var ids []string
	for _, s := range servers {
		if s.Suffrage == suffrage {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
