package replica

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// viewRows iterates over the rows of one immutable view, in order. It ends early with an error
// if the client reads slowly and the store needs the memory of the view.
type viewRows struct {
	view     atomic.Pointer[store.View] // nil once slowReplies has dropped the view to free memory
	reply    *slowReply
	keys     store.Selection // keys.After is the last key that was read from the view
	keysOnly bool
	// expiresIn is the method value Controller.ExpiresIn.
	expiresIn func(expires uint64) time.Duration
	chunk     []wire.Entry // rows that were taken from the view
	next      int          // position in chunk of the row that Next returns next
	left      int          // how many rows may still be taken
	done      bool         // the view has no more rows
}

// Rows are read from the view in chunks. A chunk ends after rowsChunk rows or rowsChunkBytes bytes,
// whichever comes first. The values are not copied.
const (
	rowsChunk      = 256
	rowsChunkBytes = 64 << 10
)

// Scan implements kv.Replica.
func (r *Replica) Scan(ctx context.Context, query kv.ShardScan) (kv.Rows, kv.ScanHeader, error) {
	keys := query.Range()
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{
		Consistency: query.Consistency, MaxStale: query.MaxStale,
	}, func(key []byte) bool { return !query.NoWait && keys.Has(key) })
	if err != nil {
		return nil, kv.ScanHeader{}, err
	}
	if _, known := view.Identity(); !known {
		return nil, kv.ScanHeader{}, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	header := kv.ScanHeader{Index: read.Index, Buckets: view.Buckets(), Revision: view.Revision()}
	if query.CountOnly {
		header.Count = view.Count(keys)
	}
	return r.rowsOf(view, query), header, nil
}

// Recheck implements kv.Replica.
func (r *Replica) Recheck(ctx context.Context, query kv.Recheck) (found kv.Rechecked, err error) {
	keys := query.Keys.Range()
	options := controller.ReadOptions{Consistency: wire.Linearizable}
	view, _, err := r.readUnexpired(ctx, options, func(key []byte) bool { return !query.NoWait && keys.Has(key) })
	if err != nil {
		return found, err
	}
	found.Written = view.Index() != query.Since.Index
	if found.Written &&
		(view.Buckets() != query.Since.Buckets || view.MayHaveChanged(query.Keys, query.Since.Revision)) {
		return kv.Rechecked{Changed: true}, nil
	}
	if !query.NoWait {
		return found, nil
	}
	found.Due = view.ShowsDueRowWhere(cmp.Or(query.DueAt, controller.WallClock()), keys.Has)
	for _, lock := range view.Locks() {
		if keys.Has(lock.Key) && !slices.Contains(found.Locking, lock.ID) {
			found.Locking = append(found.Locking, lock.ID)
		}
	}
	for _, t := range view.Decided() {
		if t.Decision != store.Abort && slices.ContainsFunc(t.Keys, keys.Has) {
			found.Committed = append(found.Committed, t.ID)
		}
	}
	return found, nil
}

func (r *Replica) rowsOf(view *store.View, query kv.ShardScan) *viewRows {
	rows := &viewRows{
		keys:      query.Selection,
		keysOnly:  query.KeysOnly,
		expiresIn: r.controller.ExpiresIn,
		left:      query.Limit,
		done:      query.CountOnly,
	}
	rows.view.Store(view)
	rows.reply = r.slow.beginListing(view, func() { rows.view.Store(nil) })
	return rows
}

func (s *viewRows) Close() { s.reply.end() }

func (s *viewRows) Next() (entry wire.Entry, more bool, err error) {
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
func (s *viewRows) fill() error {
	clear(s.chunk) // drop the references to rows that were already returned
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
	view.Scan(s.keys, func(key []byte, row store.Row) bool {
		entry := s.entryOf(key, row)
		s.chunk = append(s.chunk, entry)
		size += len(key) + len(entry.Value)
		// The scan continues while the chunk has room. If the rows run out first, done stays true,
		// which correctly marks the end of the view.
		s.done = len(s.chunk) < want && size < rowsChunkBytes
		return s.done
	})
	s.left -= len(s.chunk)
	if len(s.chunk) > 0 {
		s.keys.After = s.chunk[len(s.chunk)-1].Key
	}
	return nil
}

func (s *viewRows) entryOf(key []byte, row store.Row) wire.Entry {
	if s.keys.CommonPrefix(key) != nil {
		return wire.Entry{Key: key, Kind: wire.CommonPrefix}
	}
	entry := wire.Entry{
		Key:       key,
		Value:     row.Value,
		Revision:  uint64(row.Revision),
		ExpiresAt: wire.DeadlineAt(row.Deadline),
	}
	if row.Expires > 0 {
		entry.TTL = uint64(s.expiresIn(row.Expires).Milliseconds())
	}
	if s.keysOnly {
		entry.Value, entry.Kind = nil, wire.KeyOnly
	}
	return entry
}
