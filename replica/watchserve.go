package replica

import (
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// PathWatch is where a router of another node watches keys of a shard. The request has a
// WatchQuery, the reply one WatchNews on each line.
const PathWatch = "/v1/shard/watch"

const noPreviousQuery = "previous=false"

// WatchURL is where a query is sent. NoPrevious is not in the body, because an older release
// refuses unknown fields there. It ignores the URL's query, and sends the previous values.
func WatchURL(query WatchQuery) url.URL {
	if query.NoPrevious {
		return url.URL{Path: PathWatch, RawQuery: noPreviousQuery}
	}
	return url.URL{Path: PathWatch}
}

// positionInterval is how often a quiet stream gets a position, which shows that it is alive.
const positionInterval = 5 * time.Second

// BusyPositionInterval is how often a stream with changes gets a position. The changes say nothing
// about other keys, and a watch can go on only while the changes of all keys since then are kept.
const BusyPositionInterval = time.Second

// serveWatch holds a place among the requests in flight only until the watch has begun.
func (r *Replica) serveWatch(w http.ResponseWriter, req *http.Request) {
	start, held, queue := time.Now(), r.opt.Budget.Holder(), NewWatchQueue(r.opt.Budget)
	defer held.Close()
	defer queue.Close()
	var watching *Watching
	err := httpio.Serve(w, req, r.ids, r.limiter, http.MethodPost, func(w http.ResponseWriter, req *http.Request) (err error) {
		var query WatchQuery
		if err := httpio.ReadJSON(w, req, r.opt.Budget, &query); err != nil {
			return err
		}
		query.NoPrevious = req.URL.RawQuery == noPreviousQuery
		if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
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
	stream := httpio.NewStream(w)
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

		copies  *budget.Holder // for copies that wait here, or that the reader still sends
		sending int64          // the part of copies that the reader has taken
	}
}

// NewWatchQueue returns an empty queue. The caller must Close it.
func NewWatchQueue(memory *budget.Budget) *WatchQueue {
	q := &WatchQueue{wake: make(chan struct{}, 1)}
	q.mu.copies = memory.Holder()
	return q
}

// Close gives the memory back to the budget. Later news are ignored. It may be called twice.
func (q *WatchQueue) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.news, q.mu.ended = nil, true
	q.mu.copies.Close()
}

// Push adds news of a local replica. It never blocks. After an error it ignores all further ones.
// The budget is not charged: all watchers share a change, so one large value would end most of
// them for memory that they do not take.
func (q *WatchQueue) Push(news WatchNews) { q.push(news, 0) }

// PushCopy is Push for news of another node, of which each watcher has its own copy. The queue ends
// if the budget has no room for it.
func (q *WatchQueue) PushCopy(news WatchNews) {
	switch {
	case news.Change != nil:
		q.push(news, int64(changeOverhead+news.Change.bytes()))
	case news.Position != nil:
		q.push(news, positionBytes)
	default:
		q.push(news, 0)
	}
}

// What news take in memory besides keys and values, in bytes.
const (
	changeOverhead = 200
	positionBytes  = 8*store.SlotCount + 256
)

func (c *KeyChange) bytes() int { return len(c.Key) + len(c.Value) + len(c.PreviousValue) }

func (q *WatchQueue) push(news WatchNews, copied int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.ended {
		return
	}
	if news.Change != nil {
		q.mu.bytes += news.Change.bytes()
	}
	switch {
	case q.mu.started && (len(q.mu.news) >= maxQueuedNews || q.mu.bytes > maxQueuedBytes):
		news = WatchNews{Err: wire.Errorf(wire.CodeWatchSlow, "the changes were read too slowly, and too many wait: go on after the last position")}
	case copied > 0 && !q.mu.copies.Take(copied):
		news = WatchNews{Err: wire.Errorf(wire.CodeWatchSlow, "this node has no memory for more changes that wait to be read: go on after the last position")}
	}
	q.mu.news = append(q.mu.news, news)
	q.mu.ended = news.Err != nil
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Wait returns all news that were pushed since the last call, or none if patience is over. It
// reports false when done is closed. The caller must not keep the news of the last call.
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
	if q.mu.sending > 0 { // all goroutines share the budget: most watches need not touch it
		q.mu.copies.Give(q.mu.sending)
	}
	q.mu.sending = q.mu.copies.Held()
	news := q.mu.news
	q.mu.news, q.mu.bytes, q.mu.started = nil, 0, true
	return news
}
