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

// Handle gives access to the current raft instance of a replica. A Supervisor starts and replaces
// the instances. A Handle is safe for concurrent use.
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

// Instance returns the current instance. It returns nil before Start, and while the instance is
// being replaced.
func (h *Handle) Instance() *Instance { return h.instance.Load() }

// Raft returns the raft.Raft of the current instance, or nil if there is no instance.
func (h *Handle) Raft() *raft.Raft {
	if in := h.Instance(); in != nil {
		return in.Raft()
	}
	return nil
}

// Accept passes a raft connection from the member sender to the current instance. If there is no
// running instance, it closes the connection.
func (h *Handle) Accept(conn net.Conn, sender string) {
	in := h.Instance()
	if in == nil {
		conn.Close() // the other side tries again
		return
	}
	in.transport.stream.offer(h.ctx, conn, sender)
}

// Disconnected returns a channel that is closed when the next connection from another member has
// ended, and raft has handled all its messages.
func (h *Handle) Disconnected() <-chan struct{} { return h.Traffic.disconnected.Wait() }

// LeaderChanged returns a channel that is closed when raft next reports a new leader.
func (h *Handle) LeaderChanged() <-chan struct{} { return h.leaderChanged.Wait() }

// observeLeader makes raft fire leaderChanged for each new leader. The observer's filter function
// fires it directly, because raft calls the filter from its main loop after the change. The loss of
// a leader is not announced: raft reports it before it changes its state, so a woken caller would
// still see the old leader.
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
		h.log.Warn("raft's configuration could not be changed", "to", what, "error", err)
	}
}

// ErrDeadline says that raft did not answer a request within its deadline (guard G10, unanswered
// future).
var ErrDeadline = errors.New("raft did not answer in time")

// errStalled ends waiting for writes when the disk is stalled (guard G7, failed disk).
var errStalled = errors.New("the disk does not answer")

// Await waits for a future, but gives up after the timeout or when the replica closes, because raft
// may leave futures unanswered when it shuts down (guard G10, unanswered future).
func (h *Handle) Await(future raft.Future, timeout time.Duration) error {
	return h.AwaitUnlessStalled(future, timeout, nil)
}

// AwaitUnlessStalled is like Await, but also gives up when stalled is closed. It is used for
// writes: with a stalled disk their outcome is unknown, and waiting longer would not reveal it.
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

// transferRefusals describes the current series of writes that raft has refused because of a
// leadership transfer. since and last are the times of the first and the last refusal, in
// nanoseconds since Handle.started. Any other result of a write resets since to 0.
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

// Leader returns the leader that raft reports, or "" if this replica is a candidate. A candidate's
// information is unreliable, because a candidate never notices that its leader is gone (guard G16,
// lost leader).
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
