package shardrouter

import (
	"bytes"
	"container/heap"
	"context"
	"math"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Scan implements kv.Service.
func (r *Router) Scan(ctx context.Context, query kv.ScanQuery) (kv.Listing, error) {
	routing := r.dir.Routing()
	page := &listing{scope: cursorScope{routing.Fingerprint, checksumOf(query.Selection)}, left: query.Limit}
	after, err := page.scope.parseCursor(query.Cursor)
	if err != nil {
		return nil, err
	}
	if len(routing.Table.Slots) == 0 {
		return nil, kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	scan := kv.ShardScan{
		Selection:   query.Selection,
		KeysOnly:    query.KeysOnly,
		CountOnly:   query.CountOnly,
		Consistency: query.Consistency,
		MaxStale:    query.MaxStale,
		Limit:       min(query.Limit, math.MaxInt-1) + 1, // one more row shows whether a next page exists
	}
	scan.After = after
	if query.Snapshot {
		page.rows, err = openSnapshot(ctx, r.shards, scan, !query.NoHold)
	} else {
		page.rows, err = openAllBuckets(ctx, r.shards, scan)
	}
	if err != nil {
		return nil, kv.ReadError(err)
	}
	return page, nil
}

// openAllBuckets calls openMerge for all shards, and checks that their views cover every bucket
// exactly once. During a split it retries until the new shard is included.
func openAllBuckets(ctx context.Context, s *Shards, scan kv.ShardScan) (rows *merge, err error) {
	err = s.WhileSplitting(ctx, func(shards []wire.Shard) (fits bool, err error) {
		rows, err = openMerge(ctx, s, shards, scan)
		if err != nil || rows.coversAllBuckets() {
			return true, err
		}
		rows.close()
		return false, nil
	})
	return rows, err
}

// listing implements kv.Listing.
type listing struct {
	rows  *merge
	scope cursorScope
	left  int    // how many more rows the page may have
	last  []byte // the last key returned, or nil if there are no more rows
}

func (l *listing) Next() (wire.Entry, bool, error) {
	row, more, err := l.rows.next()
	if err != nil || (more && l.left == 0) {
		return wire.Entry{}, false, err
	}
	l.last = row.Key
	l.left--
	return row, more, nil
}

// Cursor implements kv.Listing. The cursor is valid even after an error, because all keys up to the
// last returned key have been delivered.
func (l *listing) Cursor() string {
	if l.last == nil {
		return ""
	}
	return l.scope.formatCursor(l.last)
}

func (l *listing) Count() (keys uint64) {
	for _, source := range l.rows.sources {
		keys += source.header.Count
	}
	return keys
}

func (l *listing) Close() { l.rows.close() }

// merge returns the rows of several shards in order.
type merge struct {
	sources []rowSource
	heads   sourceHeap // the sources that have a next row
	taken   *rowSource // the source whose head was returned last; its next row has not been read yet
}

// rowSource is the open scan of one shard.
type rowSource struct {
	shard  wire.Shard
	header kv.ScanHeader
	rows   kv.Rows // nil: it could not be opened
	head   wire.Entry
}

// openMerge scans these shards at once, each at any replica, and reads the first row of each.
func openMerge(ctx context.Context, s *Shards, shards []wire.Shard, scan kv.ShardScan) (*merge, error) {
	m := &merge{sources: make([]rowSource, len(shards)), heads: sourceHeap{reverse: scan.Reverse}}
	options := readOptions{spread: scan.Consistency != wire.Linearizable}
	err := await.All(shards, func(i int, shard wire.Shard) error {
		source := &m.sources[i]
		source.shard = shard
		return s.readWith(ctx, shard, options, func(ctx context.Context, to kv.Target) (err error) {
			ctx, cancel := context.WithTimeout(ctx, s.readAttempt)
			defer cancel()
			source.rows, source.header, err = to.Replica.Scan(ctx, scan)
			return err
		})
	})
	for i := 0; i < len(m.sources) && err == nil; i++ {
		err = m.pull(&m.sources[i])
	}
	if err != nil {
		m.close()
		return nil, kv.ReadError(err)
	}
	return m, nil
}

func (m *merge) coversAllBuckets() bool {
	var sets []store.BucketSet
	for _, source := range m.sources {
		sets = append(sets, source.header.Buckets)
	}
	return store.CoversAllBuckets(sets)
}

// pull reads the next row of a source, and adds the source to the heap if it has one.
func (m *merge) pull(source *rowSource) error {
	row, more, err := source.rows.Next()
	if source.head = row; more {
		heap.Push(&m.heads, source)
	}
	return err
}

// next returns the next row, or false after the last row. It does not read ahead in the source of
// the returned row until the following call, because a row received from another node is counted in
// the memory budget only until its source is read again.
func (m *merge) next() (wire.Entry, bool, error) {
	for {
		var last wire.Entry
		if m.taken != nil {
			last = m.taken.head
			if err := m.pull(m.taken); err != nil {
				return wire.Entry{}, false, kv.ReadError(err)
			}
			m.taken = nil
		}
		if m.heads.Len() == 0 {
			return wire.Entry{}, false, nil
		}
		m.taken = heap.Pop(&m.heads).(*rowSource)
		// Several shards may report the same common prefix. Return it only once.
		if last.Kind != wire.CommonPrefix || !bytes.Equal(m.taken.head.Key, last.Key) {
			return m.taken.head, true, nil
		}
	}
}

func (m *merge) close() {
	for _, source := range m.sources {
		if source.rows != nil {
			source.rows.Close()
		}
	}
}

// sourceHeap has the source with the least key first; with reverse, the greatest.
type sourceHeap struct {
	sources []*rowSource
	reverse bool
}

func (h *sourceHeap) Less(i, j int) bool {
	if h.reverse {
		i, j = j, i
	}
	return bytes.Compare(h.sources[i].head.Key, h.sources[j].head.Key) < 0
}

func (h *sourceHeap) Len() int      { return len(h.sources) }
func (h *sourceHeap) Swap(i, j int) { h.sources[i], h.sources[j] = h.sources[j], h.sources[i] }
func (h *sourceHeap) Push(x any)    { h.sources = append(h.sources, x.(*rowSource)) }
func (h *sourceHeap) Pop() any {
	last := h.sources[len(h.sources)-1]
	h.sources = h.sources[:len(h.sources)-1]
	return last
}
