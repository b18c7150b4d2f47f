package shardrouter

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

// Leaders has the last known leader of each shard: from replies to writes, refusals and status
// replies. It may be wrong at any time; that costs one hop.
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

// forget removes node unless another one has become the known leader.
func (l *Leaders) forget(shard wire.Shard, node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.known[shard] == node {
		delete(l.mu.known, shard)
	}
}

// answerOf is shared by all requests that ask for the shard's leader.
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
	// how long an answer may be shared: thousands of requests may wait for one election.
	// It is shorter than the first pause of an await.Backoff.
	leaderAnswerFresh = 5 * time.Millisecond
)

// Find asks the replicas of a shard who leads; "" if none does.
func (l *Leaders) Find(ctx context.Context, shard wire.Shard) string {
	return l.find(ctx, shard, nil).node
}

// find asks all replicas of a shard who leads, and remembers the answer.
// Requests at the same time share one answer. It ends early when news is closed (nil: never): a
// replica that does not answer takes the whole probeTimeout, and the local replica may know the
// next leader before.
func (l *Leaders) find(ctx context.Context, shard wire.Shard, news <-chan struct{}) leaderAnswer {
	ctx, stop := untilNews(ctx, news)
	defer stop()
	answer, abandoned := l.answerOf(shard).Get(ctx, leaderAnswerFresh, func() (leaderAnswer, bool) {
		answer := l.queryReplicas(ctx, shard)
		l.Learn(shard, answer.node)
		return answer, answer.node != "" || ctx.Err() == nil
	})
	if abandoned {
		answer.reached = true // the question was given up, so a replica may still answer
	}
	return answer
}

// queryReplicas asks all replicas at once and takes the leader of the highest term: one that was
// cut off may still believe that it leads in an older term. It returns as soon as no better answer
// can come.
func (l *Leaders) queryReplicas(ctx context.Context, shard wire.Shard) (found leaderAnswer) {
	targets := l.dir.Targets(shard)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	replies := make(chan *wire.NodeStatus, len(targets))
	for _, t := range targets {
		go func() {
			if status, err := t.Admin.Status(ctx); err == nil {
				replies <- &status
			} else {
				replies <- nil
			}
		}()
	}
	inTerm := map[uint64]int{} // by term: how many replicas are in it
	for range targets {
		status := <-replies
		if status == nil {
			continue
		}
		found.reached = true
		inTerm[status.Term]++
		if status.Role == "leader" && status.Term >= found.term {
			found.node, found.term = status.Node, status.Term
		}
		if _, known := l.dir.targetOf(shard, status.Leader); status.Leader != "" && !known {
			l.dir.LearnMembers(*status) // replicas have moved
		}
		if found.node != "" && inTerm[found.term] > len(targets)/2 {
			cancel() // a majority is in the leader's term: no other answer can be better
		}
	}
	return found
}

// local is the leader of a shard as the replica of this node knows it, which is the fastest
// source; "" without a replica.
func (l *Leaders) local(shard wire.Shard) string {
	if local, ok := l.dir.Local(shard); ok {
		return local.Local.Leader()
	}
	return ""
}

// changed is closed when the replica of this node learns of another leader of the shard. Without
// a replica it is nil.
func (l *Leaders) changed(shard wire.Shard) <-chan struct{} {
	if local, ok := l.dir.Local(shard); ok {
		return local.Local.LeaderChanged()
	}
	return nil
}

// untilNews gives a context that ends with ctx or when news comes. stop must be called.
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
	return until, func() { cancel(); <-joined }
}

const (
	maxSeedsAtOnce = 8 // how many are asked at the same time
	// how long answers may be shared: many requests may look for the same shard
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
