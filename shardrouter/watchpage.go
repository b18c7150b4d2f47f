package shardrouter

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// watchPage is a part of the existing rows with which a watch begins, read from one view of each
// shard. It also decides which changes the client needs in addition to the rows. See "The existing
// rows" in WATCHES.md.
type watchPage struct {
	keys  store.Keys
	rows  *merge          // nil after close
	views []kv.ScanHeader // one for each shard
	after []byte          // the last key of the earlier pages; nil for the first page
	last  []byte          // the last key that this page or an earlier page has returned
	final bool            // no rows follow last
}

// openWatchPage opens the watched rows that follow the key after. buckets are the buckets that may
// contain the keys. The views are linearizable, so they include every change that the watch has
// received so far.
func openWatchPage(
	ctx context.Context, s *Shards, keys store.Keys, buckets store.BucketSet, after []byte,
) (*watchPage, error) {
	scan := kv.ShardScan{
		Selection:   store.Selection{Prefix: keys.Start, After: after},
		Limit:       math.MaxInt,
		Consistency: wire.Linearizable,
	}
	if !keys.IsPrefix {
		scan.Limit = 1 // if the key exists, it is the first of all keys that have it as a prefix
	}
	page := &watchPage{keys: keys, after: after, last: after}
	err := s.WhileSplitting(ctx, func([]wire.Shard) (bool, error) {
		shards := slices.Sorted(maps.Keys(s.dir.Routing().BucketsByShard(buckets)))
		rows, err := openMerge(ctx, s, shards, scan)
		if err != nil {
			return true, err
		}
		missing := buckets
		for _, source := range rows.sources {
			missing = missing.Without(source.header.Buckets)
		}
		if missing != "" {
			rows.close()
			return false, nil
		}
		page.rows = rows
		for _, source := range rows.sources {
			page.views = append(page.views, source.header)
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

// position returns the revisions of the page's views. Call it before close.
func (p *watchPage) position() (position store.Position) {
	for _, source := range p.rows.sources {
		position = append(position, store.ShardRevision{Shard: source.shard, Revision: source.header.Revision})
	}
	return position
}

// next returns the next row, or false after the last watched row.
func (p *watchPage) next() (wire.Entry, bool, error) {
	row, more, err := p.rows.next()
	if err != nil {
		return wire.Entry{}, false, err
	}
	if !more || !p.keys.Has(row.Key) {
		p.final = true
		return wire.Entry{}, false, nil
	}
	p.last = row.Key
	return row, true, nil
}

// isEmpty reports whether the page has not returned any row.
func (p *watchPage) isEmpty() bool { return bytes.Equal(p.last, p.after) }

// lacks reports whether the client needs the change, because neither the rows of this page nor the
// rows of a later page include it. Call it only after the page has returned its last row.
func (p *watchPage) lacks(c *kv.KeyChange) bool {
	if bytes.Compare(c.Key, p.after) <= 0 {
		return true
	}
	if !p.final && bytes.Compare(c.Key, p.last) > 0 {
		return false
	}
	// The revisions are comparable even if the shard has split since the view was opened, because
	// a new shard continues counting from its parent's revision.
	return c.At.Revision > p.revisionOf(store.BucketOf(c.Key))
}

// revisionOf returns the revision of the view from which the page reads the keys of a bucket.
func (p *watchPage) revisionOf(bucket store.Bucket) store.Revision {
	owner := slices.IndexFunc(p.views, func(view kv.ScanHeader) bool { return view.Buckets.Has(bucket) })
	return p.views[owner].Revision
}

// close releases the views. The method lacks still works afterwards.
func (p *watchPage) close() {
	if p.rows != nil {
		p.rows.close()
		p.rows = nil
	}
}
