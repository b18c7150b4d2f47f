package shardrouter

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// Leaders caches the last known leader of each shard, learned from replies to writes, from refusals
// and from status replies. An entry may be wrong at any time, which only costs an extra hop.
type Leaders struct {
	dir       *Directory
	seeds     []string
	seedQuery await.Shared[struct{}]

	mu struct {
		sync.Mutex
		known   map[wire.Shard]string
		answers map[wire.Shard]*await.Shared[leaderAnswer]
	}
}

// leaderAnswer is what a shard's replicas say of its leader.
type leaderAnswer struct {
	node    string // "" when nobody leads
	term    uint64 // the term in which node leads
	reached bool   // some replica answered
}

func newLeaders(dir *Directory, seeds []string) *Leaders {
	l := &Leaders{dir: dir, seeds: seeds}
	l.mu.known = map[wire.Shard]string{}
	l.mu.answers = map[wire.Shard]*await.Shared[leaderAnswer]{}
	return l
}

func (l *Leaders) get(shard wire.Shard) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.known[shard]
}

// Learn records who leads a shard. It ignores "".
func (l *Leaders) Learn(shard wire.Shard, node string) {
	if node == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.known[shard] = node
}

// forget removes node as the known leader of the shard, unless another node has replaced it
// meanwhile.
func (l *Leaders) forget(shard wire.Shard, node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.known[shard] == node {
		delete(l.mu.known, shard)
	}
}

// answerOf returns the object through which concurrent requests share one query for the shard's
// leader.
func (l *Leaders) answerOf(shard wire.Shard) *await.Shared[leaderAnswer] {
	l.mu.Lock()
	defer l.mu.Unlock()
	shared := l.mu.answers[shard]
	if shared == nil {
		shared = &await.Shared[leaderAnswer]{}
		l.mu.answers[shard] = shared
	}
	return shared
}

const (
	probeTimeout = 500 * time.Millisecond // for one replica to report its status
	// leaderAnswerFresh is how long other requests may reuse an answer. Sharing matters because
	// thousands of requests may be waiting for one election. The time is shorter than the first
	// pause of an await.Backoff, so a request that has paused does not get the same answer again.
	leaderAnswerFresh = 5 * time.Millisecond
)

// Find asks the replicas of a shard who leads; "" if none does.
func (l *Leaders) Find(ctx context.Context, shard wire.Shard) string {
	return l.find(ctx, shard, nil).node
}

// find asks all replicas of a shard who leads, and remembers the answer. Concurrent requests share
// one query. find returns early when news, which may be nil, is closed: a replica that does not
// answer delays the query for the whole probeTimeout, and the local replica may learn of the next
// leader sooner.
func (l *Leaders) find(ctx context.Context, shard wire.Shard, news <-chan struct{}) leaderAnswer {
	ctx, stop := untilNews(ctx, news)
	defer stop()
	answer, abandoned := l.answerOf(shard).Get(ctx, leaderAnswerFresh, func() (leaderAnswer, bool) {
		answer := l.queryReplicas(ctx, shard)
		l.Learn(shard, answer.node)
		return answer, answer.node != "" || ctx.Err() == nil
	})
	if abandoned {
		answer.reached = true // the query was abandoned, so it does not show that the replicas are unreachable
	}
	return answer
}

// askAgainAfter is how soon queryReplicas asks a replica again while other replicas do not answer.
const askAgainAfter = 20 * time.Millisecond

// queryReplicas asks all replicas at once and returns the leader with the highest term, because a
// leader that was cut off may still believe that it leads in an older term. It returns as soon as
// no better answer can arrive. While it waits for a replica that hangs, it keeps asking the others,
// because they may be electing the successor of that replica.
func (l *Leaders) queryReplicas(ctx context.Context, shard wire.Shard) (found leaderAnswer) {
	targets := l.dir.Targets(shard)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	replies := make(chan statusReply)
	for _, t := range targets {
		asking.Go(func() { askRepeatedly(ctx, t, replies) })
	}
	latest := map[string]*wire.NodeStatus{} // by node; nil if the call has failed
	for len(latest) < len(targets) {
		var reply statusReply
		select {
		case reply = <-replies:
		case <-ctx.Done():
			return found
		}
		if latest[reply.node] = reply.status; reply.status == nil {
			continue
		}
		status := reply.status
		found.reached = true
		if status.Role == "leader" && status.Term >= found.term {
			found.node, found.term = status.Node, status.Term
		}
		if _, known := l.dir.targetOf(shard, status.Leader); status.Leader != "" && !known {
			l.dir.LearnMembers(*status) // replicas have moved
		}
		if found.node != "" && countInTerm(latest, found.term) > len(targets)/2 {
			break // a majority is in the leader's term: no other answer can be better
		}
	}
	return found
}

type statusReply struct {
	node   string
	status *wire.NodeStatus // nil: the call has failed
}

// askRepeatedly sends the status of a replica to replies, until a call fails or ctx ends.
func askRepeatedly(ctx context.Context, t kv.Target, replies chan<- statusReply) {
	for again := true; again; {
		reply := statusReply{node: t.Node}
		if status, err := t.Admin.Status(ctx); err == nil {
			reply.status = &status
		}
		select {
		case replies <- reply:
		case <-ctx.Done():
		}
		again = reply.status != nil && await.Sleep(ctx, askAgainAfter)
	}
}

func countInTerm(statuses map[string]*wire.NodeStatus, term uint64) (count int) {
	for _, status := range statuses {
		if status != nil && status.Term == term {
			count++
		}
	}
	return count
}

// local returns the leader of a shard as known to this node's replica, which is the fastest source.
// It returns "" if this node has no replica of the shard.
func (l *Leaders) local(shard wire.Shard) string {
	if local, ok := l.dir.Local(shard); ok {
		return local.Local.Leader()
	}
	return ""
}

// isLate reports whether this node's replica has not heard from the shard's leader for a while.
func (l *Leaders) isLate(shard wire.Shard) bool {
	local, ok := l.dir.Local(shard)
	return ok && local.Local.LeaderIsLate()
}

// changed returns a channel that is closed when this node's replica learns of a different leader of
// the shard. It returns nil if this node has no replica of the shard.
func (l *Leaders) changed(shard wire.Shard) <-chan struct{} {
	if local, ok := l.dir.Local(shard); ok {
		return local.Local.LeaderChanged()
	}
	return nil
}

// untilNews returns a context that is canceled when ctx ends or news is closed. The caller must
// call stop.
func untilNews(ctx context.Context, news <-chan struct{}) (until context.Context, stop func()) {
	if news == nil {
		return ctx, func() {}
	}
	until, cancel := context.WithCancel(ctx)
	joined := make(chan struct{})
	go func() {
		defer close(joined)
		select {
		case <-news:
			cancel()
		case <-until.Done():
		}
	}()
	return until, func() {
		cancel()
		<-joined
	}
}

const (
	maxSeedsAtOnce = 8 // how many are asked at the same time
	// seedsFresh is how long other requests may reuse the result of querying the seeds, because
	// many requests may be looking for the same shard.
	seedsFresh = 200 * time.Millisecond
)

// querySeeds asks the nodes at the seed addresses for their shards, with members and leaders, and
// remembers them. This is how the cluster is found at the start, and again when all addresses in
// the table have changed. Requests at the same time share one query.
func (l *Leaders) querySeeds(ctx context.Context) {
	l.seedQuery.Get(ctx, seedsFresh, func() (struct{}, bool) {
		l.queryAllSeeds(ctx)
		return struct{}{}, ctx.Err() == nil
	})
}

func (l *Leaders) learnReport(report wire.NodeReport) {
	for _, status := range report.Replicas {
		l.dir.LearnMembers(status)
		if status.Role == "leader" {
			l.Learn(status.Shard, status.Node)
		}
	}
}

func (l *Leaders) queryAllSeeds(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var asking sync.WaitGroup
	slots := make(chan struct{}, maxSeedsAtOnce)
	for _, address := range l.seeds {
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			if report, err := l.dir.NodeAt("", address).Report(ctx); err == nil {
				l.learnReport(report)
			}
		})
	}
	asking.Wait()
}
