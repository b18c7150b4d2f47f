package replica

import (
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/wire"
)

// PathWatch is where a router of another node watches keys of a shard. The request has a
// WatchQuery, the reply one WatchNews on each line.
const PathWatch = "/v1/shard/watch"

// positionInterval is how often a quiet stream gets a position, which shows that it is alive.
const positionInterval = 5 * time.Second

// BusyPositionInterval is how often a stream with changes gets a position. The changes say nothing
// about other keys, and a watch can go on only while the changes of all keys since then are kept.
const BusyPositionInterval = time.Second

// serveWatch holds a place among the requests in flight only until the watch has begun.
func (r *Replica) serveWatch(w http.ResponseWriter, req *http.Request) {
	start, held, queue := time.Now(), r.opt.Budget.Holder(), NewWatchQueue()
	defer held.Close()
	var watching *Watching
	err := httpapi.Serve(w, req, r.ids, r.limiter, http.MethodPost, func(w http.ResponseWriter, req *http.Request) (err error) {
		var query WatchQuery
		if err := httpapi.ReadJSON(w, req, r.opt.Budget, &query); err != nil {
			return err
		}
		if err := httpapi.TakeMemory(held, httpapi.StreamBytes); err != nil {
			return err
		}
		ctx, cancel := r.bounded(req)
		defer cancel()
		watching, err = r.Watch(ctx, query, queue.Push)
		return err
	})
	r.finish(w, "watch", start, err)
	if err == nil {
		defer watching.Stop()
		sendNews(w, req, watching, queue)
	}
}

// sendNews returns when the watch has ended, or the other node has disconnected.
func sendNews(w http.ResponseWriter, req *http.Request, watching *Watching, queue *WatchQueue) {
	stream := httpapi.NewStream(w)
	for asked := time.Now(); ; {
		if stream.Flush() != nil {
			return
		}
		news, ok := queue.Wait(req.Context().Done(), positionInterval)
		if !ok {
			return
		}
		if time.Since(asked) >= BusyPositionInterval {
			asked = time.Now()
			watching.TellPosition()
		}
		for i := range news {
			if stream.Line(&news[i]) != nil || news[i].Err != nil {
				_ = stream.Flush()
				return
			}
		}
	}
}

// maxQueuedNews and maxQueuedBytes bound what waits for a slow watcher, besides the changes that it
// asked for at the beginning.
const (
	maxQueuedNews  = 10_000
	maxQueuedBytes = 4 << 20
)

// WatchQueue is between the replicas that push news and the one goroutine that sends them. When its
// reader is too slow it ends with an error: then nothing more is queued.
type WatchQueue struct {
	wake chan struct{} // has a token when news were added

	mu struct {
		sync.Mutex
		news    []WatchNews
		bytes   int
		started bool // the reader has taken the first news
		ended   bool // the last one is an error
	}
}

// NewWatchQueue returns an empty queue.
func NewWatchQueue() *WatchQueue { return &WatchQueue{wake: make(chan struct{}, 1)} }

// Push adds news. It never blocks. After an error it ignores all further ones.
func (q *WatchQueue) Push(news WatchNews) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.ended {
		return
	}
	if change := news.Change; change != nil {
		q.mu.bytes += len(change.Key) + len(change.Value) + len(change.PreviousValue)
	}
	if q.mu.started && (len(q.mu.news) >= maxQueuedNews || q.mu.bytes > maxQueuedBytes) {
		news = WatchNews{Err: wire.Errorf(wire.CodeWatchSlow, "the changes were read too slowly, and too many wait: go on after the last position")}
	}
	q.mu.news = append(q.mu.news, news)
	q.mu.ended = news.Err != nil
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Wait returns all news that were pushed since the last call, or none if patience is over. It
// reports false when done is closed.
func (q *WatchQueue) Wait(done <-chan struct{}, patience time.Duration) ([]WatchNews, bool) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for {
		select {
		case <-done: // also if there is always more news
			return nil, false
		default:
		}
		if news := q.take(); len(news) > 0 {
			return news, true
		}
		select {
		case <-q.wake: // perhaps for news that were taken before
		case <-timer.C:
			return nil, true
		case <-done:
			return nil, false
		}
	}
}

func (q *WatchQueue) take() []WatchNews {
	q.mu.Lock()
	defer q.mu.Unlock()
	news := q.mu.news
	q.mu.news, q.mu.bytes, q.mu.started = nil, 0, true
	return news
}
