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
	spread      bool // the read needs no leader: begin with another replica each time
	localFailed bool // the local replica has just failed to answer: leave it out of the first pass
}

// Read carries out a read at any replica that answers. It tries them all, again and again, until
// one answers or the time to wait is over.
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
	wait := s.newBackoff()
	for pass := 0; ; pass++ {
		news := s.leaders.changed(shard) // before the pass: a change in between is not missed
		order := s.readOrder(shard, opt.spread)
		if opt.localFailed && pass == 0 {
			order = slices.DeleteFunc(order, func(to kv.Target) bool { return to.IsLocal() })
		}
		reached, last := s.tryInOrder(ctx, shard, order, try)
		if last == nil && reached {
			return nil
		}
		if last != nil && !canRetryRead(last) {
			return kv.FinalError(last)
		}
		if !reached {
			s.leaders.querySeeds(ctx)
		}
		if err := wait.Pause(ctx, news); err != nil {
			return s.gaveUpError(shard, last)
		}
	}
}

// tryInOrder asks a shard's replicas one after the other until one gives a final answer. last is
// nil after success, the refusal if it is final, otherwise the last error: of a replica that was
// reached, if any was.
func (s *Shards) tryInOrder(ctx context.Context, shard wire.Shard, order []kv.Target, try kv.Attempt) (reached bool, last error) {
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

// The ranks of replicas for a read, the first choice first.
const (
	rankLocal  = iota // needs no hop
	rankZone          // in the router's zone; reads take turns among these
	rankLeader        // never waits for entries, and leaders are spread over the nodes
	rankOther
	rankSlow // did not answer lately, or is local and starting: it may need seconds to apply its log
	rankCount
)

// readOrder is the order in which a shard's voters and read replicas are asked for a read. With
// spread, which is for reads that need no leader, the local one is always the first, and the leader
// takes turns with the others.
func (s *Shards) readOrder(shard wire.Shard, spread bool) []kv.Target {
	leader := s.leaders.local(shard)
	if leader == "" {
		leader = s.leaders.get(shard)
	}
	table := &s.dir.Routing().Table
	var ranks [rankCount][]kv.Target
	for _, t := range s.dir.readTargets(shard) {
		isSlow := t.IsLocal() && !t.Local.HasCaughtUp() || s.unresponsive.has(t.Node)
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
		// Only writes make a leader known. Without them all routers would read at the same replica.
		// Each stays with its own, so that its reads share a stream.
		place := slices.IndexFunc(table.Nodes, func(n wire.Node) bool { return n.Name == s.dir.name })
		rotate(ranks[rankOther], uint32(shard)+uint32(max(place, 0)))
	}
	return slices.Concat(ranks[:]...)
}

// rotate moves the targets to the left by so many places.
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
