package shardrouter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// Shards sends requests to the right replica of a shard. It is the only implementation of the retry
// rule that README.md describes.
type Shards struct {
	dir          *Directory
	leaders      *Leaders
	hangs        hangDetector
	unresponsive unresponsiveNodes
	breakers     breakers
	zone         string        // see Config
	nextReplica  atomic.Uint32 // spreads reads that any replica may answer

	leaderWait, readAttempt time.Duration // see Config
	waiting                 func() string // see Config
	countWait               func()
}

func newShards(cfg Config, dir *Directory, leaders *Leaders, countWait func()) *Shards {
	s := &Shards{
		dir: dir, leaders: leaders, zone: cfg.Zone, hangs: hangDetector{leaders: leaders},
		leaderWait: cfg.LeaderWait, readAttempt: cfg.ReadAttempt, waiting: cfg.Waiting, countWait: countWait,
	}
	s.unresponsive.init()
	s.breakers.leaders, s.breakers.leaderWait = leaders, cfg.LeaderWait
	return s
}

// newBackoff paces retries for as long as a request may wait for a leader.
func (s *Shards) newBackoff() *await.Backoff { return await.NewBackoff(s.leaderWait, s.countWait) }

// Attempt calls try once. It cancels the call if the node hangs while another node leads the shard.
func (s *Shards) Attempt(ctx context.Context, to kv.Target, try kv.Attempt) error {
	return s.hangs.attempt(ctx, to, try)
}

// noteRefusal updates the known leader after a failed attempt. If the replica refused the request
// as misdirected, it also requests a fresh slot table.
func (s *Shards) noteRefusal(shard wire.Shard, to kv.Target, err error) {
	s.leaders.forget(shard, to.Node)
	var refusal *wire.Error
	if errors.As(err, &refusal) {
		s.leaders.Learn(shard, refusal.Leader)
		if refusal.Code == wire.CodeMisdirected {
			s.dir.forgetMembers(shard)
			s.dir.Refresh()
		}
	}
}

// gaveUpError returns the error for the client when the router stops retrying, because time has run
// out or too many nodes have refused. last is the error of the last attempt, or nil if there was
// none. "Misdirected" (HTTP 421) is reported as "no leader", because a client has no other node to
// turn to.
func (s *Shards) gaveUpError(shard wire.Shard, last error) error {
	if last == nil {
		return wire.Errorf(wire.CodeNoLeader, "%s", s.whyNoLeader(shard))
	}
	var noReply *kv.TransportError
	if errors.As(last, &noReply) {
		return wire.Errorf(wire.CodeUnreachable, "no replica of shard %d answered (last: %v): try again",
			shard, noReply)
	}
	refusal := wire.AsError(last)
	if refusal.Code == wire.CodeMisdirected {
		return wire.Errorf(wire.CodeNoLeader, "shard %d has no leader at the moment (last: %s): try again",
			shard, refusal.Detail)
	}
	return refusal
}

// noLeader is gaveUpError for a write that has waited for a leader. If the last attempt did not
// reach the former leader but other replicas have answered since, the reason is that nobody leads,
// and not that the shard is unreachable.
func (s *Shards) noLeader(w *writeRetry) error {
	if w.tripped != nil {
		return w.tripped
	}
	var noReply *kv.TransportError
	if errors.As(w.last, &noReply) && w.reached {
		return wire.Errorf(wire.CodeNoLeader,
			"shard %d has had no leader in the %v that this request waited (the last one known: %v): try again",
			w.shard, w.wait.Waited().Round(100*time.Millisecond), noReply)
	}
	return s.gaveUpError(w.shard, w.last)
}

// whyNoLeader says what this node knows of a shard that nobody leads.
func (s *Shards) whyNoLeader(shard wire.Shard) string {
	if s.waiting != nil {
		if reason := s.waiting(); reason != "" {
			return fmt.Sprintf("no leader of shard %d is known; node %s is not ready: %s", shard, s.dir.name, reason)
		}
	}
	if local, ok := s.dir.Local(shard); ok {
		if reasons := local.Local.NotReady(); len(reasons) > 0 {
			return fmt.Sprintf("no leader of shard %d is known; node %s is not ready: %s",
				shard, s.dir.name, strings.Join(reasons, "; "))
		}
	}
	if len(s.dir.Routing().Members[shard]) == 0 {
		return fmt.Sprintf("shard %d has not registered yet: start the nodes that have its replicas", shard)
	}
	return fmt.Sprintf("no leader of shard %d is known at the moment: try again", shard)
}
