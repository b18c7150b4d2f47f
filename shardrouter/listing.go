package shardrouter

import (
	"bytes"
	"container/heap"
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// serveListing merges the rows of all shards in key order. The rows of one shard are from one view;
// those of different shards are from different moments. A failure before the first line is an
// ordinary reply; a later one is in the last line.
func (r *Router) serveListing(w http.ResponseWriter, req *http.Request) error {
	query, limit, err := r.parseListing(req)
	if err != nil {
		return err
	}
	held := r.cfg.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	m, seen, err := r.openAllShards(ctx, query)
	if err != nil {
		return err
	}
	defer m.close()
	r.setSession(w, query.Session.Merge(seen))
	m.stream(httpio.NewStream(w), limit, r.listingOf(query.Prefix))
	return nil
}

// openAllShards opens the rows of shards that together have each slot once.
func (r *Router) openAllShards(ctx context.Context, query replica.RowsQuery) (m *merge, seen kv.Session, err error) {
	if len(r.routing().table.Slots) == 0 {
		return nil, nil, errNoTable
	}
	err = r.whileSplitting(ctx, func(shards []uint32) (fits bool, err error) {
		m, seen, err = r.openMerge(ctx, shards, query)
		if err != nil || m.coversAllSlots() {
			return true, err
		}
		m.close()
		return false, nil
	})
	return m, seen, err
}

// parseListing reads the request. The query for the shards has one row more than the client wants,
// to find out whether there are more.
func (r *Router) parseListing(req *http.Request) (query replica.RowsQuery, limit int, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a listing", "prefix", "limit", "cursor", "consistency", "max_stale")
	if err != nil {
		return query, 0, err
	}
	if limit, err = httpio.ParseLimit(values, wire.MaxListLimit); err != nil {
		return query, 0, err
	}
	query.Prefix, query.Limit = []byte(values.Get("prefix")), limit+1
	if err := callerOf(req.Context()).mayRead(query.Prefix); err != nil {
		return query, 0, err
	}
	if query.After, err = r.listingOf(query.Prefix).parseCursor(values); err != nil {
		return query, 0, err
	}
	if query.Consistency, query.MaxStale, err = httpio.ParseConsistency(values); err != nil {
		return query, 0, err
	}
	query.Session, err = r.sessionOf(req.Context(), req.Header)
	return query, limit, err
}

// head is the next row of one source.
type head struct {
	entry  wire.Entry
	source rowSource
}

// merge is a heap of the next rows of all sources, least key first.
type merge struct {
	heads   []head
	sources []rowSource
}

func (m *merge) Len() int { return len(m.heads) }
func (m *merge) Less(i, j int) bool {
	return bytes.Compare(m.heads[i].entry.Key, m.heads[j].entry.Key) < 0
}
func (m *merge) Swap(i, j int) { m.heads[i], m.heads[j] = m.heads[j], m.heads[i] }
func (m *merge) Push(x any)    { m.heads = append(m.heads, x.(head)) }
func (m *merge) Pop() any {
	last := m.heads[len(m.heads)-1]
	m.heads = m.heads[:len(m.heads)-1]
	return last
}

// openMerge opens the rows of all shards at once, and reads the first row of each.
func (r *Router) openMerge(ctx context.Context, shards []uint32, query replica.RowsQuery) (*merge, kv.Session, error) {
	sources, sessions, errs := make([]rowSource, len(shards)), make([]kv.Session, len(shards)), make([]error, len(shards))
	var opening sync.WaitGroup
	for i, shard := range shards {
		opening.Go(func() { sources[i], sessions[i], errs[i] = r.openRows(ctx, shard, query) })
	}
	opening.Wait()
	m := &merge{}
	var seen kv.Session
	err := errors.Join(errs...)
	for i, source := range sources {
		if errs[i] != nil {
			continue
		}
		m.sources = append(m.sources, source)
		seen = seen.Merge(sessions[i])
		if err == nil {
			err = m.pull(source)
		}
	}
	if err != nil {
		m.close()
		return nil, nil, listingError(err)
	}
	return m, seen, nil
}

func (m *merge) coversAllSlots() bool {
	var sets []store.SlotSet
	for _, source := range m.sources {
		sets = append(sets, source.slots())
	}
	return coversAllSlots(sets)
}

// pull adds the next row of a source to the heap.
func (m *merge) pull(source rowSource) error {
	entry, more, err := source.next()
	if more {
		heap.Push(m, head{entry, source})
	}
	return err
}

// stream writes at most limit rows, and the last line. No key is left out up to the last one that
// was written, so the cursor can be used also after a failure.
func (m *merge) stream(out *httpio.Stream, limit int, of listing) {
	end := wire.End{Complete: true}
	var last []byte
	for len(m.heads) > 0 {
		if end.Count == limit {
			end.Cursor = of.cursorAfter(last)
			break
		}
		next := m.heads[0]
		if out.Line(next.entry) != nil {
			return // the client has disconnected
		}
		end.Count++
		last = next.entry.Key
		heap.Pop(m)
		if err := m.pull(next.source); err != nil {
			end.Complete, end.Problem = false, wire.AsError(listingError(err)).Problem()
			end.Cursor = of.cursorAfter(last)
			break
		}
	}
	_ = out.End(end)
}

// next returns the row with the smallest key, and false after the last one.
func (m *merge) next() (wire.Entry, bool, error) {
	if len(m.heads) == 0 {
		return wire.Entry{}, false, nil
	}
	next := heap.Pop(m).(head)
	return next.entry, true, m.pull(next.source)
}

// listingError is the error when a shard's rows do not come. A listing changes nothing, so it is
// never unknown.
func listingError(err error) error {
	var noReply *transportError
	if errors.As(err, &noReply) {
		return wire.Errorf(wire.CodeUnreachable, "%v: try again", noReply)
	}
	return wire.AsError(err)
}

func (m *merge) close() {
	for _, source := range m.sources {
		source.close()
	}
}
