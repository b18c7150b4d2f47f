package backup

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/collect"
	"github.com/kvorum/kvorum/internal/kv"
)

// Shards calls replicas, with the retry rules of shardrouter.Shards.
type Shards interface {
	Read(ctx context.Context, shard wire.Shard, try kv.Attempt) error
	Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error
	WhileSplitting(ctx context.Context, try func(shards []wire.Shard) (fits bool, err error)) error
}

// Directory has the slot table.
type Directory interface {
	Routing() *kv.Routing
	Refresh()
}

// Coordinator runs backups and restores at any node. It has no state. All fields are required.
type Coordinator struct {
	Shards    Shards
	Directory Directory

	RequestTimeout time.Duration // time limit for Open and for PrepareRestore
	ReadAttempt    time.Duration // time limit for a read at one replica
}

// transactionGracePeriod is how long a partial backup waits, while writes are held, so that
// transactions that involve no unavailable shard can finish.
const transactionGracePeriod = 500 * time.Millisecond

// Open takes a backup. With partial it leaves out the shards that do not answer. It fails with
// wire.CodeBackupDisturbed if it finds no moment without writes. The result must be closed.
func (c *Coordinator) Open(ctx context.Context, partial bool) (*Backup, error) {
	if len(c.Directory.Routing().Table.Slots) == 0 {
		return nil, kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, c.RequestTimeout)
	defer cancel()
	dumps, err := c.openDumps(ctx, partial)
	if err != nil {
		return nil, kv.ReadError(err)
	}
	return &Backup{c.Directory.Routing().Table, dumps}, nil
}

// openDumps opens views of all shards that show the same moment. If partial is true, it omits the
// shards that do not answer.
func (c *Coordinator) openDumps(ctx context.Context, partial bool) (_ []dump, err error) {
	var scope backupScope
	if partial {
		if scope.leftOut, err = c.unavailableShards(ctx); err != nil {
			return nil, err
		}
	}
	var views dumpViews
	err = collect.Retry(ctx, func(attempt int) error {
		scope.routing, scope.acceptsUnfinished = c.Directory.Routing(), scope.isPartial() &&
			attempt > collect.MaxAttempts/2
		views = dumpViews{reader: c, scope: scope}
		held := collect.HoldWrites(ctx, c.Shards, scope.shards(), false)
		defer held.Release()
		if scope.acceptsUnfinished {
			await.Sleep(ctx, transactionGracePeriod)
		}
		return held.Collect(ctx, &views)
	})
	return views.dumps, err
}

func errWritten() error {
	return wire.Errorf(wire.CodeBackupDisturbed, "something was written at each attempt to read all shards at one "+
		"moment: try again, if possible when there are fewer writes")
}

// dumpViews implements collect.Views.
type dumpViews struct {
	reader *Coordinator
	scope  backupScope
	dumps  []dump
}

func (v *dumpViews) Open(ctx context.Context) error {
	shards := v.scope.shards()
	v.dumps = make([]dump, len(shards))
	err := await.All(shards, func(i int, shard wire.Shard) (err error) {
		v.dumps[i], err = v.reader.openDump(ctx, shard, v.scope.isPartial())
		return err
	})
	if err == nil {
		if err = v.scope.check(v.dumps); err != nil {
			v.reader.Directory.Refresh()
		}
	}
	return err
}

// Recheck compares log indexes rather than revisions, because a backup also contains the tokens,
// which change without a new revision.
func (v *dumpViews) Recheck(ctx context.Context) error {
	return await.All(v.dumps, func(_ int, d dump) error {
		now, err := v.reader.summary(ctx, d.shard)
		if err == nil && now.Index != d.header.Index {
			err = errWritten()
		}
		return err
	})
}

func (v *dumpViews) Close() { closeDumps(v.dumps) }

// read executes a read at any replica of a shard, allowing each replica at most ReadAttempt.
func (c *Coordinator) read(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return c.Shards.Read(ctx, shard, func(ctx context.Context, to kv.Target) error {
		ctx, cancel := context.WithTimeout(ctx, c.ReadAttempt)
		defer cancel()
		return try(ctx, to)
	})
}

func (c *Coordinator) openDump(ctx context.Context, shard wire.Shard, acceptLocks bool) (dump, error) {
	d := dump{shard: shard}
	err := c.read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		d.rows, d.header, err = to.Replica.Dump(ctx, acceptLocks)
		return err
	})
	return d, err
}

func (c *Coordinator) summary(ctx context.Context, shard wire.Shard) (summary kv.ShardSummary, err error) {
	err = c.read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		summary, err = to.Admin.Summary(ctx)
		return err
	})
	return summary, err
}
