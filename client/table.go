package client

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// tableTimeout bounds one fetch of the slot table.
	tableTimeout = 2 * time.Second
	// maxTableAge is how often a client in use fetches the slot table. The client has to poll,
	// because no reply would tell it of a new node or a new replica in its zone.
	maxTableAge = 30 * time.Second
)

// tableCache holds the client's copy of the slot table, which also lists the nodes of the cluster.
type tableCache struct {
	fetch   func(context.Context) (wire.Table, error)
	refresh backgroundTask

	current       atomic.Pointer[wire.Table] // nil before the first successful fetch
	stale         atomic.Bool                // the table may be outdated and must be fetched again
	isUnavailable atomic.Bool                // the last fetch has failed
	firstUse      sync.Once

	// fetching holds an element during a fetch, and guards the fields below. It is not a mutex,
	// because a call must stop waiting for the fetch of another call when its own context ends.
	fetching chan struct{}
	fetched  time.Time   // when the last fetch began
	aging    *time.Timer // sets stale after maxTableAge
}

func newTableCache(ctx context.Context, fetch func(context.Context) (wire.Table, error)) *tableCache {
	t := &tableCache{fetch: fetch, fetching: make(chan struct{}, 1)}
	t.refresh = backgroundTask{ctx: ctx, work: func(ctx context.Context) { t.fresh(ctx) }}
	return t
}

// keepCurrent is called whenever the cluster has answered, and fetches the table in the background
// if necessary. The first fetch is delayed, so that a program that makes one call and exits sends
// only one request.
func (t *tableCache) keepCurrent() {
	t.firstUse.Do(func() { time.AfterFunc(backgroundPause, func() { t.refresh.start() }) })
	if t.stale.Load() {
		t.refresh.start()
	}
}

// fresh returns the slot table, or nil. It first fetches the table if it is missing or marked as
// stale. While one caller fetches, other callers use the old table.
func (t *tableCache) fresh(ctx context.Context) *wire.Table {
	table := t.current.Load()
	switch {
	case table == nil:
		select {
		case t.fetching <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
	case !t.stale.Load():
		return table
	default:
		select {
		case t.fetching <- struct{}{}:
		default:
			return table
		}
	}
	defer func() { <-t.fetching }()
	if time.Since(t.fetched) >= backgroundPause {
		t.replace(ctx)
	}
	return t.current.Load()
}

// replace fetches the table. An error is not reported, because the table is only a hint. The caller
// has put the element into t.fetching.
func (t *tableCache) replace(ctx context.Context) {
	t.fetched = time.Now()
	t.stale.Store(false)
	if t.aging != nil {
		t.aging.Stop()
	}
	t.aging = time.AfterFunc(maxTableAge, func() { t.stale.Store(true) })
	ctx, cancel := context.WithTimeout(ctx, tableTimeout)
	defer cancel()
	fetched, err := t.fetch(ctx)
	t.isUnavailable.Store(err != nil)
	var failure *Error
	switch old := t.current.Load(); {
	case err == nil && (old == nil || fetched.Version >= old.Version):
		t.current.Store(&fetched)
	case errors.As(err, &failure) && failure.Status/100 == 4 && failure.Status != http.StatusTooManyRequests:
		// A proxy does not allow this request, so asking again soon would not help.
	default:
		t.stale.Store(true)
	}
}
