package backup

import (
	"errors"
	"io"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/kv"
)

// Backup is an open dump of each shard, all showing the same moment.
type Backup struct {
	table wire.Table
	dumps []dump
}

// Close releases the dumps.
func (b *Backup) Close() { closeDumps(b.dumps) }

// headerOf returns the archive header for the dumps. If shard 0 is not among them, the tokens are
// taken from this node's copy of the slot table.
func headerOf(table wire.Table, dumps []dump, withTokens bool) archive.Header {
	header := archive.Header{
		Cluster:      table.Cluster,
		ClusterID:    table.ID,
		Time:         time.Now().UTC().Truncate(time.Millisecond),
		SlotFunction: table.SlotFunction,
	}
	for _, d := range dumps {
		header.Shards = append(header.Shards, archive.Shard{Shard: d.shard, Index: d.header.Index})
		header.Keys += d.header.Keys
		header.HighestRevision = max(header.HighestRevision, d.header.HighestRevision)
	}
	header.Loss, header.Tokens = lossOf(table, dumps), table.Tokens
	if dumps[0].shard == 0 {
		header.Tokens = dumps[0].header.Tokens
	}
	if !withTokens {
		header.Tokens, header.TokensOmitted = nil, len(header.Tokens) > 0
	}
	return header
}

// WriteArchive writes the backup, using archive.WriterBytes of memory. If a shard fails, the last
// line of the archive reports that, and so does the error. Rows are taken from the dumps in turn,
// because a node that is sending rows gives up if none are read for a long time.
func (b *Backup) WriteArchive(to io.Writer, withTokens bool) error {
	out, err := archive.NewWriter(to, headerOf(b.table, b.dumps, withTokens))
	if err != nil {
		return err
	}
	for left := len(b.dumps); left > 0; {
		for i := range b.dumps {
			d := &b.dumps[i]
			if d.ended {
				continue
			}
			entry, more, err := d.rows.Next()
			if err != nil {
				return errors.Join(err, out.Fail(d.problem(err)))
			}
			if !more {
				d.ended = true
				left--
				continue
			}
			if err := out.Row(entry); err != nil {
				return err
			}
		}
	}
	return out.End()
}

// dump is the view of one shard.
type dump struct {
	shard  wire.Shard
	header kv.DumpHeader
	rows   kv.Rows // nil: it was not opened
	ended  bool    // all rows were read
}

func closeDumps(dumps []dump) {
	for _, d := range dumps {
		if d.rows != nil {
			d.rows.Close()
		}
	}
}

// problem is why the rows of this dump ended early, and what to do.
func (d *dump) problem(err error) *wire.Problem {
	failure := kv.ReadError(err)
	detail := failure.Detail
	if failure.Code == wire.CodeOverloaded {
		detail = "so much was written since the backup began that a node has no memory for the old values; " +
			"take the backup when there are fewer writes, or write it to a faster destination"
	}
	return wire.Errorf(failure.Code, "shard %d: %s", d.shard, detail).Problem()
}
