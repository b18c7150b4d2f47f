package shardrouter

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	leaderPollWait  = 20 * time.Second // how long a replica may wait for a leader of a later term
	leaderPollSlack = 2 * time.Second  // extra time allowed for the reply to arrive
	// watchFirstPause is the first pause after a replica has failed to answer. The pause doubles
	// each time, up to watchLastPause, which is about how long a restarted replica needs before it
	// can lead.
	watchFirstPause  = 50 * time.Millisecond
	watchLastPause   = time.Second
	watchListRefresh = 500 * time.Millisecond // how often to look for new replicas in the table
)

// Leader says who leads a shard, and in which term.
type Leader struct {
	Shard wire.Shard
	Node  string
	Term  uint64
}

// Watch long-polls every replica of every shard. It calls tell as soon as it learns that a shard
// has a leader in a later term. Calls to tell do not overlap. Watch returns after ctx has ended and
// all its goroutines have exited.
func (l *Leaders) Watch(ctx context.Context, tell func(Leader)) {
	w := &leaderWatch{terms: map[wire.Shard]uint64{}, tell: func(leader Leader) {
		l.Learn(leader.Shard, leader.Node)
		tell(leader)
	}}
	stops := map[kv.Target]context.CancelFunc{}
	var following sync.WaitGroup
	for ctx.Err() == nil {
		wanted := map[kv.Target]bool{}
		for _, shard := range l.dir.Routing().Shards() {
			for _, t := range l.dir.Targets(shard) {
				wanted[t] = true
				if stops[t] != nil {
					continue
				}
				watching, stop := context.WithCancel(ctx)
				stops[t] = stop
				following.Go(func() { w.follow(watching, t) })
			}
		}
		for t, stop := range stops {
			if !wanted[t] {
				stop()
				delete(stops, t)
			}
		}
		await.Sleep(ctx, watchListRefresh)
	}
	for _, stop := range stops {
		stop()
	}
	following.Wait()
}

// leaderWatch keeps the latest reported term of each shard.
type leaderWatch struct {
	tell func(Leader)

	mu    sync.Mutex
	terms map[wire.Shard]uint64
}

// follow polls one replica.
func (w *leaderWatch) follow(ctx context.Context, t kv.Target) {
	var after uint64
	pause := watchFirstPause
	for ctx.Err() == nil {
		polling, cancel := context.WithTimeout(ctx, leaderPollWait+leaderPollSlack)
		said, err := t.Admin.WaitLeader(polling, after, leaderPollWait)
		cancel()
		if err != nil {
			await.Sleep(ctx, pause)
			pause = min(2*pause, watchLastPause)
			continue
		}
		pause, after = watchFirstPause, said.Term
		w.report(t.Shard, said)
	}
}

func (w *leaderWatch) report(shard wire.Shard, said kv.Leadership) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if said.Leader == "" || said.Term <= w.terms[shard] {
		return
	}
	w.terms[shard] = said.Term
	w.tell(Leader{Shard: shard, Node: said.Leader, Term: said.Term})
}
