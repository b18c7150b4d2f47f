package recovery

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
)

// Observer is notified of the progress of Read.
type Observer interface {
	// Reading is called before the directory of a replica is read.
	Reading(directory string)
	// Damaged is called for each replica that cannot be used.
	Damaged(err error)
}

// Backup is what was recovered. It holds all keys in memory.
type Backup struct {
	// Header says what the backup has, and what it may lack.
	Header  archive.Header
	sources *sources
	// uncertain has the keys of Header.Loss.UncertainKeys. They get Header.HighestRevision.
	uncertain map[string]bool
}

// Read recovers the keys from the data directories of stopped nodes. It returns an error if a
// directory is in use, is not a data directory, or belongs to a different cluster than the others.
// It also fails if no replica has data.
func Read(ctx context.Context, directories []string, observer Observer) (*Backup, error) {
	nodes, err := lockNodes(directories)
	for _, node := range nodes {
		defer node.unlock()
		defer node.journal.Close(ctx)
	}
	if err != nil {
		return nil, err
	}
	return readNodes(ctx, nodes, observer)
}

func readNodes(ctx context.Context, nodes []*stoppedNode, observer Observer) (_ *Backup, err error) {
	ch := &chooser{nodes: nodes, observer: observer, splits: map[wire.Shard]*split{}}
	if err := ch.readAll(ctx); err != nil {
		return nil, err
	}
	copies := ch.sources.copies()
	if len(copies) == 0 {
		return nil, errors.New(
			"these directories have no intact replica with data: name those of other nodes, or restore the last backup")
	}
	b := &Backup{sources: &ch.sources, Header: archive.Header{
		Cluster: nodes[0].Cluster, ClusterID: nodes[0].Plan.ID, SlotFunction: nodes[0].Plan.SlotFunction,
	}}
	if b.Header.Loss.UncertainTransactions, err = b.sources.settle(); err != nil {
		return nil, err
	}
	for _, c := range copies {
		b.describeCopy(c)
	}
	b.renumberUncertainKeys(time.Now())
	table := newestTable(nodes, copies)
	b.Header.Tokens = table.Tokens
	return b, b.describeMissing(table, nodes[0].Plan.ShardCount, copies)
}

func (b *Backup) describeCopy(c *shardCopy) {
	h, view, buckets := &b.Header, c.machine.View(), b.sources.bucketsOf(c)
	h.Shards = append(h.Shards, archive.Shard{
		Shard:       c.shard,
		Index:       c.end.index,
		Term:        c.end.term,
		CommitIndex: c.commitIndex,
		Slots:       buckets.String(),
	})
	if c.written.After(h.Time) {
		h.Time = c.written.UTC().Truncate(time.Millisecond)
	}
	h.HighestRevision = max(h.HighestRevision, uint64(view.Revision()))
	view.Scan(store.Selection{}, func(key []byte, _ store.Row) bool {
		if b.sources.of(key) == c {
			h.Keys++
		}
		return true
	})
	if !c.isCurrent {
		h.Loss.StaleShards = slices.Compact(append(h.Loss.StaleShards, c.shard))
		h.Loss.UncertainKeys = append(h.Loss.UncertainKeys, c.uncertainKeys(buckets)...)
	}
}

// revisionMargin is added to the highest known revision if that revision is ahead of the clock. A
// shard would need 19 hours at a million writes per second to use up this many revisions.
const revisionMargin = 1 << 36

// renumberUncertainKeys chooses a revision that the old cluster has never given out (rule 7). Like
// a restore, it takes the time in microseconds, because revisions stay behind the clock. If an
// operator has raised the revisions above the clock, it leaves a margin instead.
func (b *Backup) renumberUncertainKeys(now time.Time) {
	h := &b.Header
	if len(h.Loss.UncertainKeys) == 0 {
		return
	}
	b.uncertain = map[string]bool{}
	for _, key := range h.Loss.UncertainKeys {
		b.uncertain[string(key)] = true
	}
	if clock := uint64(max(now.UnixMicro(), 0)); clock > h.HighestRevision {
		h.HighestRevision = clock
	} else {
		h.HighestRevision += revisionMargin
	}
}

// newestTable returns the slot table of shard 0, or a newer copy that a node has kept.
func newestTable(nodes []*stoppedNode, copies []*shardCopy) (newest wire.Table) {
	for _, c := range copies {
		if table, known := replica.TableOf(c.machine.View()); known && table.Version > newest.Version {
			newest = table
		}
	}
	for _, node := range nodes {
		if node.Table != nil && node.Table.Version > newest.Version {
			newest = *node.Table
		}
	}
	return newest
}

// describeMissing records in the header, for each missing bucket, its slot and the last shard known
// to own it (rule 6). Of several known owners, the last has the highest number.
func (b *Backup) describeMissing(table wire.Table, firstShardCount uint32, copies []*shardCopy) error {
	if len(table.Slots) != store.SlotCount {
		function, err := store.ParseSlotFunction(b.Header.SlotFunction)
		if err != nil {
			return err
		}
		kv.SetBuckets(&table, function.FirstBuckets(firstShardCount))
	}
	for shard, buckets := range kv.BucketsIn(&table) {
		for bucket := range buckets.All {
			owner := shard
			for _, c := range copies {
				owner = max(owner, c.machine.View().Ownership().MovedTo(bucket))
			}
			source := b.sources[bucket]
			if source == nil || source.shard < owner || (source.isReleased && !source.isCurrent) {
				b.Header.Loss.AddMissing(int(bucket.Slot()), owner)
			}
		}
	}
	return nil
}

// Write writes the backup in the format of the package archive.
func (b *Backup) Write(ctx context.Context, to io.Writer) error {
	out, err := archive.NewWriter(to, b.Header)
	if err != nil {
		return err
	}
	for _, c := range b.sources.copies() {
		view := c.machine.View()
		view.Scan(store.Selection{}, func(key []byte, row store.Row) bool {
			if err = ctx.Err(); err == nil && b.sources.of(key) == c {
				if b.uncertain[string(key)] {
					row.Revision = store.Revision(b.Header.HighestRevision)
				}
				err = out.Row(entryOf(view, key, row))
			}
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return out.End()
}

func entryOf(view *store.View, key []byte, row store.Row) wire.Entry {
	entry := wire.Entry{
		Key:       key,
		Value:     row.Value,
		Revision:  uint64(row.Revision),
		ExpiresAt: wire.DeadlineAt(row.Deadline),
	}
	if row.Expires > 0 {
		entry.TTL = max(row.Expires, view.Elapsed()+1) - view.Elapsed() // 0 would mean no expiry
	}
	return entry
}
