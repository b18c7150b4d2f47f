package shardrouter

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// shardWatch is the part of a watch in one shard: at the local replica, or at that of another node.
type shardWatch struct {
	local  *replica.Watching
	remote *lineStream
}

// open watches the keys in all shards that may have them, after the position that the client has
// seen.
func (k *keyWatch) open(ctx context.Context) error {
	k.queue = replica.NewWatchQueue(k.router.cfg.Budget)
	for shard, slots := range k.router.routing().slotsByShard(k.ids.slots) {
		query := replica.WatchQuery{Key: k.key, Prefix: k.prefix, Slots: slots, NoPrevious: !k.previous}
		if slots.Without(k.seen.Slots) == (store.SlotSet{}) {
			query.After = &k.seen // it does not change before the shard has replied
		}
		if err := k.openShard(ctx, shard, query); err != nil {
			return err
		}
	}
	return nil
}

// gapPatience is how long a replica may take when another has said that it lacks changes. Most
// likely all lack them, and the client must learn this before it gives up and asks again.
const gapPatience = 400 * time.Millisecond

// openShard watches one shard at any replica that has all changes since the position.
func (k *keyWatch) openShard(ctx context.Context, shard uint32, query replica.WatchQuery) error {
	var gap error
	asked, replicas, patience := 0, len(k.router.targets(shard)), k.router.cfg.ReadAttempt
	full := map[string]bool{} // nodes to which no connection is left
	err := k.router.read(ctx, shard, false, func(ctx context.Context, to target) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		asked++
		watching, err := k.openAt(ctx, to, query)
		if err == nil {
			k.shards = append(k.shards, watching)
			return nil
		}
		if errors.Is(err, errWatchesFull) {
			if full[to.node] = true; len(full) < replicas {
				return wire.Errorf(wire.CodeNotReady, "%v: %v", to, err)
			}
			return wire.Errorf(wire.CodeOverloaded, "this node has no replica of shard %d, and no connection left for one more watch there: watch at a node that has a replica, or try again later", shard)
		}
		if wire.AsError(err).Code == wire.CodeWatchGap {
			if gap == nil {
				asked = 1 // those that were asked before may have failed for a moment only
			}
			gap, patience = err, min(patience, gapPatience)
			err = wire.Errorf(wire.CodeNotReady, "%v", err) // another replica may have them
		}
		if gap != nil && asked >= replicas {
			return gap
		}
		return err
	})
	if err != nil && gap != nil {
		return gap
	}
	return err
}

func (k *keyWatch) openAt(ctx context.Context, to target, query replica.WatchQuery) (shardWatch, error) {
	queue := k.queue
	if to.local != nil {
		local, err := to.local.Watch(ctx, query, queue.Push)
		return shardWatch{local: local}, err
	}
	body, err := json.Marshal(query)
	if err != nil {
		return shardWatch{}, err
	}
	if !k.router.watches.enter(to.node) {
		return shardWatch{}, errWatchesFull
	}
	stream, _, err := k.router.openLines(ctx, to, call{pool: poolOfWatches, method: http.MethodPost, header: http.Header{}, body: body,
		url: replica.WatchURL(query)})
	if err != nil {
		k.router.watches.leave(to.node)
		return shardWatch{}, err
	}
	k.reading.Go(func() { passOnNews(stream, queue.PushCopy) })
	return shardWatch{remote: stream}, nil
}

// passOnNews reads what another node sends until the stream ends, which is an error for the
// watcher.
func passOnNews(stream *lineStream, push func(replica.WatchNews)) {
	for {
		var news replica.WatchNews
		line, err := stream.line()
		if err == nil {
			err = json.Unmarshal(line, &news)
		}
		if err != nil {
			push(replica.WatchNews{Err: wire.Errorf(wire.CodeUnreachable, "%v", err)})
			return
		}
		push(news)
		if news.Err != nil {
			return
		}
	}
}

// tellPositions asks for the present position in all shards. Other nodes send theirs by themselves.
func (k *keyWatch) tellPositions() {
	for _, shard := range k.shards {
		if shard.local != nil {
			shard.local.TellPosition()
		}
	}
}

// close ends the watch in all shards.
func (k *keyWatch) close() {
	for _, shard := range k.shards {
		if shard.local != nil {
			shard.local.Stop()
		} else {
			shard.remote.body.Close() // ends the reader
		}
	}
	k.reading.Wait()
	for _, shard := range k.shards {
		if shard.remote != nil {
			shard.remote.close()
			k.router.watches.leave(shard.remote.from.node)
		}
	}
	k.shards = nil
	if k.queue != nil {
		k.queue.Close()
	}
}

// reopen watches all shards, after what the client has seen. During a split it waits for the new
// slot table.
func (k *keyWatch) reopen(ctx context.Context) *wire.Error {
	ctx, cancel := context.WithTimeout(ctx, k.router.cfg.RequestTimeout)
	defer cancel()
	wait := k.router.newWaiter()
	for {
		k.close()
		if err := k.router.drainingError(); err != nil {
			return err
		}
		tableChanged := k.router.tableChanged() // before open reads the table
		err := k.open(ctx)
		if err == nil {
			return nil
		}
		failed := wire.AsError(finalError(err))
		if failed.Code != wire.CodeSlotMoved {
			return failed
		}
		k.router.requestRefresh()
		if wait.pause(ctx, tableChanged) != nil {
			return failed
		}
	}
}

// drainingError is the reason why watches end while this node stops; nil if it does not.
func (r *Router) drainingError() *wire.Error {
	if r.stopping.Err() == nil {
		return nil
	}
	return wire.Errorf(wire.CodeDraining, "this node is shutting down: go on at another one, after the last id")
}
