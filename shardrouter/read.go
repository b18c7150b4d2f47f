package shardrouter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// readOptions change the order in which a read tries the replicas.
type readOptions struct {
	spread bool // the read needs no leader, so successive reads start at different replicas
	// needsLeader is true for a linearizable read of one key. Only such a read shows whether the
	// shard has a leader, so only such a read affects the circuit breaker.
	needsLeader bool
	localFailed bool // the local replica has just failed to answer: leave it out of the first pass
}

// Read executes a read at any replica that answers. It tries the replicas in turn, repeatedly,
// until one answers or Config.LeaderWait has passed.
func (s *Shards) Read(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return s.readWith(ctx, shard, readOptions{}, try)
}

// readOnce is Read with at most one attempt at each replica. It does not wait for an election.
func (s *Shards) readOnce(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	if reached, err := s.tryInOrder(ctx, shard, s.readOrder(shard, false), try); err != nil || !reached {
		return s.gaveUpError(shard, err)
	}
	return nil
}

// readWith is Read with options.
func (s *Shards) readWith(ctx context.Context, shard wire.Shard, opt readOptions, try kv.Attempt) error {
	wait, waiter := s.newBackoff(), &waiter{breakers: &s.breakers, shard: shard}
	defer waiter.end()
	if opt.needsLeader {
		if err := waiter.admit(); err != nil {
			return err
		}
	}
	for pass := 0; ; pass++ {
		news := s.leaders.changed(shard) // get the channel before the pass, so that no change is missed
		order := s.readOrder(shard, opt.spread)
		if opt.localFailed && pass == 0 {
			order = slices.DeleteFunc(order, func(to kv.Target) bool { return to.IsLocal() })
		}
		reached, last := s.tryInOrder(ctx, shard, order, try)
		if last == nil && reached {
			if opt.needsLeader {
				waiter.noteLeader()
			}
			return nil
		}
		if last != nil && !canRetryRead(last) {
			return kv.FinalError(last)
		}
		if !reached {
			s.leaders.querySeeds(ctx)
		}
		isTripped := s.breakers.isOpen(shard)
		if opt.needsLeader && s.lacksLeader(ctx, shard, last) {
			isTripped = waiter.noteNoLeader() != nil
		}
		if isTripped || wait.Pause(ctx, news) != nil {
			return s.gaveUpError(shard, last)
		}
	}
}

// lacksLeader reports whether a linearizable read has failed with err because the shard has no
// leader. A read can also time out because a link is slow, or because its key is locked.
func (s *Shards) lacksLeader(ctx context.Context, shard wire.Shard, err error) bool {
	if noReply, isTransport := errors.AsType[*kv.TransportError](err); isTransport && !noReply.Sent {
		return true
	}
	return err == nil || wire.AsError(err).Code == wire.CodeNoLeader ||
		s.leaders.find(ctx, shard, s.leaders.changed(shard)).node == ""
}

// tryInOrder tries the given replicas in turn until one gives a final answer. reached reports
// whether the request got through to any replica. last is nil after success, and the refusal if
// that is final. If all replicas fail, last is the error of the last replica that was reached or,
// if none was, the first connection error.
func (s *Shards) tryInOrder(
	ctx context.Context, shard wire.Shard, order []kv.Target, try kv.Attempt,
) (reached bool, last error) {
	for _, to := range order {
		began := time.Now()
		err := s.hangs.attempt(ctx, to, try)
		s.unresponsive.noteRead(to.Node, err, began)
		if err == nil || !canRetryRead(err) {
			return true, err
		}
		var noReply *kv.TransportError
		if !errors.As(err, &noReply) || noReply.Sent {
			reached, last = true, err
		} else if last == nil {
			last = err
		}
		s.noteRefusal(shard, to, err)
		if ctx.Err() != nil {
			break
		}
	}
	return reached, last
}

// canRetryRead reports whether another replica may answer a read that failed with err. A read has
// no effect, so it may also be repeated after a lost reply.
func canRetryRead(err error) bool {
	var noReply *kv.TransportError
	if errors.As(err, &noReply) {
		return true
	}
	code := wire.AsError(err).Code
	return slices.Contains(retryableCodes, code) || code == wire.CodeReadTimeout || code == wire.CodeInternal
}

// The ranks of replicas for a read, from most to least preferred.
const (
	rankLocal  = iota // needs no hop
	rankZone          // in the router's zone; reads take turns among these
	rankLeader        // never has to wait for entries to arrive, and leaders are spread over the nodes
	rankOther
	rankSlow // recently unresponsive, or a local replica that is still applying its log after a start
	rankCount
)

// readOrder returns a shard's voters and read replicas in the order in which a read tries them.
// spread is for reads that need no leader: the local replica is then always first, and the leader
// is not preferred over the others.
func (s *Shards) readOrder(shard wire.Shard, spread bool) []kv.Target {
	leader := s.leaders.local(shard)
	if leader == "" {
		leader = s.leaders.get(shard)
	}
	table := &s.dir.Routing().Table
	var ranks [rankCount][]kv.Target
	for _, t := range s.dir.readTargets(shard) {
		isSlow := (t.IsLocal() && !t.Local.HasCaughtUp()) || s.unresponsive.has(t.Node)
		rank := rankOther
		switch {
		case t.IsLocal() && (spread || !isSlow):
			rank = rankLocal
		case isSlow:
			rank = rankSlow
		case s.zone != "" && table.ZoneOf(t.Node) == s.zone:
			rank = rankZone
		case t.Node == leader && !spread:
			rank = rankLeader
		}
		ranks[rank] = append(ranks[rank], t)
	}
	if spread || len(ranks[rankZone]) > 1 {
		turn := s.nextReplica.Add(1)
		rotate(ranks[rankZone], turn)
		rotate(ranks[rankOther], turn)
	} else if leader == "" {
		// A router without a local replica learns the leader from writes. Under a read-only load,
		// all such routers would choose the same replica, so each starts at an offset derived from
		// its node index. The offset is fixed, so that the reads of one router share a stream.
		nodeIndex := slices.IndexFunc(table.Nodes, func(n wire.Node) bool { return n.Name == s.dir.name })
		rotate(ranks[rankOther], uint32(shard)+uint32(max(nodeIndex, 0)))
	}
	return slices.Concat(ranks[:]...)
}

// rotate rotates targets to the left by the given number of positions.
func rotate(targets []kv.Target, by uint32) {
	if len(targets) > 1 {
		first := by % uint32(len(targets))
		slices.Reverse(targets[:first])
		slices.Reverse(targets[first:])
		slices.Reverse(targets)
	}
}

// CommittedMembers asks the other replicas of a shard for its committed members, by a linearizable
// read. The local replica is not asked: it may have been removed.
func (s *Shards) CommittedMembers(ctx context.Context, shard wire.Shard) (members store.Configuration, err error) {
	err = wire.Errorf(wire.CodeUnreachable, "no other replica of shard %d is known", shard)
	for _, to := range s.readOrder(shard, false) {
		if to.IsLocal() {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, s.readAttempt)
		members, err = to.Admin.CommittedMembers(asking)
		cancel()
		if err == nil {
			return members, nil
		}
		if wire.AsError(err).Code == wire.CodeMisdirected {
			s.noteRefusal(shard, to, err) // the list of replicas may be out of date
		}
	}
	return members, err
}
