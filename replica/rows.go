package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// RowsQuery selects rows of a shard.
type RowsQuery struct {
	Prefix, After []byte // keys with this prefix, above After (nil: from the first)
	Limit         int    // rows at most
	Consistency   wire.Consistency
	MaxStale      time.Duration
	Session       kv.Session
	WithPosition  bool // Rows.Position is needed
}

// Rows iterates over the rows of one immutable view, in key order. It ends early with an error if
// the client reads slowly and the store needs the memory of the view.
type Rows struct {
	slots store.SlotSet              // that the shard owned
	view  atomic.Pointer[store.View] // nil once it was taken away
	reply *slowReply
	query RowsQuery
	// see Controller.ExpiresIn
	expiresIn func(expires uint64) time.Duration
	chunk     []wire.Entry // rows that were taken from the view
	next      int          // position in chunk of the row that Next returns next
	after     []byte       // the last key that was taken
	left      int          // how many rows may still be taken
	done      bool         // the view has no more rows

	position *store.Position // in the changes of all slots, if the query has asked for it
}

// How much is taken from the view at once: so many rows, or fewer once their values have so many
// bytes. The values are not copied.
const (
	rowsChunk      = 256
	rowsChunkBytes = 64 << 10
)

// Rows opens the rows of this shard, all from one view. They must be closed.
func (r *Replica) Rows(ctx context.Context, query RowsQuery) (*Rows, kv.Receipt, error) {
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{
		Consistency: query.Consistency, MaxStale: query.MaxStale, MinIndex: query.Session.Index(r.shard),
	}, func(key []byte) bool {
		return bytes.HasPrefix(key, query.Prefix) && bytes.Compare(key, query.After) > 0
	})
	if err != nil {
		return nil, kv.Receipt{}, err
	}
	if _, known := view.Identity(); !known {
		return nil, kv.Receipt{}, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	return r.rowsOf(view, query), r.readReceipt(view, read), nil
}

func (r *Replica) rowsOf(view *store.View, query RowsQuery) *Rows {
	rows := &Rows{slots: view.Slots(), query: query, expiresIn: r.controller.ExpiresIn, left: query.Limit, after: query.After}
	rows.view.Store(view)
	if query.WithPosition {
		rows.position = view.Position(rows.slots)
	}
	rows.reply = r.slow.begin(&slowReply{view: view, drop: func() { rows.view.Store(nil) }})
	return rows
}

// Slots are the slots that the shard owned in the view.
func (s *Rows) Slots() store.SlotSet { return s.slots }

// Position is where changes begin that the rows do not show.
func (s *Rows) Position() *store.Position { return s.position }

// Close releases the rows. It may be called twice.
func (s *Rows) Close() { s.reply.end() }

// Next gives the next row, or false after the last one. The entry's slices are read only. Nothing
// follows an error.
func (s *Rows) Next() (entry wire.Entry, more bool, err error) {
	if s.next == len(s.chunk) {
		err = s.fill()
	}
	if err != nil || s.next == len(s.chunk) {
		return wire.Entry{}, false, err
	}
	entry = s.chunk[s.next]
	s.next++
	return entry, true, nil
}

// fill takes the next chunk from the view. The chunk is empty if there are no more rows.
func (s *Rows) fill() error {
	clear(s.chunk) // keep no rows that were handed out
	s.chunk, s.next = s.chunk[:0], 0
	if s.done || s.left == 0 {
		return nil
	}
	view := s.view.Load()
	if view == nil {
		return errDropped()
	}
	want, size := min(rowsChunk, s.left), 0
	s.done = true
	view.Scan(s.query.Prefix, s.after, func(key []byte, row store.Row) bool {
		entry := wire.Entry{Key: key, Value: row.Value, Revision: uint64(row.Revision), ExpiresAt: wire.DeadlineAt(row.Deadline)}
		if row.Expires > 0 {
			entry.TTL = uint64(s.expiresIn(row.Expires).Milliseconds())
		}
		s.chunk = append(s.chunk, entry)
		size += len(row.Value)
		// The scan goes on while this is true. If it then finds no more rows, it stays true.
		s.done = len(s.chunk) < want && size < rowsChunkBytes
		return s.done
	})
	s.left -= len(s.chunk)
	if len(s.chunk) > 0 {
		s.after = s.chunk[len(s.chunk)-1].Key
	}
	return nil
}

// serveRows streams this shard's rows.
func (r *Replica) serveRows(w http.ResponseWriter, req *http.Request) error {
	query, err := parseRowsQuery(req)
	if err != nil {
		return err
	}
	held := r.opt.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
		return err
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	rows, receipt, err := r.Rows(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	httpio.WriteReceipt(w.Header(), receipt, query.Session)
	w.Header()[wire.HeaderSlots] = []string{rows.slots.String()}
	if query.WithPosition {
		text, err := json.Marshal(rows.position)
		if err != nil {
			return err
		}
		w.Header()[wire.HeaderPosition] = []string{string(text)}
	}
	sendRows(httpio.NewStream(w), rows)
	return nil
}

// sendRows writes all rows and the last line.
func sendRows(stream *httpio.Stream, rows *Rows) {
	end := wire.End{Complete: true}
	entry, more, err := rows.Next()
	for ; more; entry, more, err = rows.Next() {
		if stream.Line(entry) != nil {
			return // the other node has all it wanted, or has disconnected
		}
		end.Count++
	}
	if err != nil {
		end.Complete, end.Problem = false, wire.AsError(err).Problem()
	}
	_ = stream.End(end)
}

func parseRowsQuery(req *http.Request) (RowsQuery, error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "the listing of a shard", "prefix", "after", "limit", "consistency", "max_stale", "position")
	if err != nil {
		return RowsQuery{}, err
	}
	query := RowsQuery{Prefix: []byte(values.Get("prefix")), WithPosition: values.Has("position")}
	if values.Has("after") {
		query.After = []byte(values.Get("after"))
	}
	most := wire.MaxListLimit + 1 // one more than a client may ask for: so the router knows whether there is more
	if query.WithPosition {
		most = math.MaxInt // a watch begins with all rows
	}
	if query.Limit, err = httpio.ParseLimit(values, most); err != nil {
		return query, err
	}
	if query.Consistency, query.MaxStale, err = httpio.ParseConsistency(values); err != nil {
		return query, err
	}
	query.Session, err = httpio.SessionOf(req.Header)
	return query, err
}
