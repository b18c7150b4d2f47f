package shardrouter

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// serveDeletePrefix removes the keys with a prefix, in pieces of one log entry each, so that other
// writes have their turn in between. After a failure, or when the time is up, the reply says how
// many keys were removed until then.
func (r *Router) serveDeletePrefix(w http.ResponseWriter, req *http.Request) error {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a delete of many keys", "prefix")
	if err != nil {
		return err
	}
	prefix := values.Get("prefix")
	switch {
	case prefix == "":
		return wire.Invalid("prefix is missing: say how the keys begin that are to be deleted")
	case len(prefix) > wire.MaxKeyBytes:
		return wire.Errorf(wire.CodeKeyTooLong, "the prefix has %d bytes: keys have at most %d", len(prefix), wire.MaxKeyBytes)
	case len(req.Header[wire.HeaderIdempotencyKey])+len(req.Header["If-Match"])+len(req.Header["If-None-Match"]) > 0:
		return wire.Invalid("a delete by prefix takes no condition and no %s: it can be repeated", wire.HeaderIdempotencyKey)
	}
	if err := callerOf(req.Context()).mayWrite([]byte(prefix)); err != nil {
		return err
	}
	if len(r.routing().table.Slots) == 0 {
		return errNoTable
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	d := prefixDeletion{router: r, prefix: []byte(prefix), until: time.Now().Add(r.cfg.RequestTimeout / 2)}
	err = d.run(ctx)
	if err != nil && d.deleted == 0 {
		return finalError(err)
	}
	reply := wire.PrefixDeleted{Deleted: d.deleted, Complete: err == nil}
	if err != nil {
		reply.Problem = wire.AsError(finalError(err)).Problem()
	}
	return httpio.WriteJSON(w, reply)
}

// prefixDeletion removes the keys with a prefix.
type prefixDeletion struct {
	router  *Router
	prefix  []byte
	until   time.Time // no piece begins later, so that there is time for the last one
	deleted uint64    // keys so far
}

// run goes through all slots. After a split it goes on with those that are left, at the shards that
// have them now.
func (d *prefixDeletion) run(ctx context.Context) error {
	left := store.AllSlots()
	for left != (store.SlotSet{}) {
		news := d.router.tableChanged() // before routing: a change in between is not missed
		moved := false
		for shard, slots := range d.router.routing().slotsByShard(left) {
			err := d.inShard(ctx, shard, replica.PrefixPiece{Prefix: d.prefix, Slots: slots})
			var refusal *wire.Error
			if errors.As(err, &refusal) && refusal.Code == wire.CodeSlotMoved {
				moved = true
				continue
			}
			if err != nil {
				return err
			}
			left = left.Without(slots)
		}
		if moved {
			d.router.requestRefresh()
			if err := d.router.newWaiter().pause(ctx, news); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *prefixDeletion) inShard(ctx context.Context, shard uint32, piece replica.PrefixPiece) error {
	for {
		if time.Now().After(d.until) {
			return wire.Errorf(wire.CodeOverloaded, "not all keys could be deleted in the time of one request: send it again for the rest")
		}
		var removed replica.RemovedPiece
		err := d.router.write(ctx, shard, func(ctx context.Context, to target) (err error) {
			if to.local != nil {
				removed, err = to.local.DeletePrefix(ctx, piece)
				return err
			}
			return d.router.ask(ctx, to, http.MethodPost, replica.PathDeletePrefix, piece, &removed)
		})
		if err != nil {
			return err
		}
		d.deleted += removed.Count
		if len(removed.LastKey) == 0 {
			return nil
		}
		piece.Above = removed.LastKey
	}
}
