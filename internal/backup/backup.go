package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Shards calls replicas, with the retry rules of shardrouter.Shards.
type Shards interface {
	Read(ctx context.Context, shard uint32, try kv.Attempt) error
	Write(ctx context.Context, shard uint32, try kv.Attempt) error
	WhileSplitting(ctx context.Context, try func(shards []uint32) (fits bool, err error)) error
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

	RequestTimeout time.Duration // of Open and of PrepareRestore
	ReadAttempt    time.Duration // of a read at one replica
}

const (
	maxAttempts = 8
	// Transactions that have begun end during a hold. After them the shards are at rest.
	collectsInOneHold = 3
	firstPause        = 10 * time.Millisecond // after the first failed attempt; doubles each time
	holdTimeout       = time.Second           // for all leaders to hold writes, or to let them go on
)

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

// openDumps opens views of all shards that are of one moment; with partial, of those that answer.
func (c *Coordinator) openDumps(ctx context.Context, partial bool) (_ []dump, err error) {
	var scope backupScope
	if partial {
		if scope.leftOut, err = c.unavailableShards(ctx); err != nil {
			return nil, err
		}
	}
	pause := firstPause
	for attempt := 1; ; attempt++ {
		scope.routing, scope.acceptsUnfinished = c.Directory.Routing(), scope.isPartial() && attempt > maxAttempts/2
		dumps, err := c.attempt(ctx, scope)
		if err == nil {
			return dumps, nil
		}
		code := wire.AsError(err).Code
		again := code == wire.CodeBackupDisturbed || code == wire.CodeOverloaded
		if !again || attempt == maxAttempts || ctx.Err() != nil {
			return nil, err
		}
		await.Sleep(ctx, pause)
		pause *= 2
	}
}

func errWritten() error {
	return wire.Errorf(wire.CodeBackupDisturbed, "something was written at each attempt to read all shards at one moment: try again, or when less is written")
}

// attempt holds writes and collects the dumps. The hold only helps to succeed: nothing depends on
// it.
func (c *Coordinator) attempt(ctx context.Context, scope backupScope) ([]dump, error) {
	held := c.holdWrites(ctx, scope.shards())
	defer held.release()
	if scope.acceptsUnfinished { // transactions that need no lost shard end meanwhile
		await.Sleep(ctx, holdTimeout/2)
	}
	for collects, begun := 1, time.Now(); ; collects++ {
		dumps, err := c.collect(ctx, scope)
		isDisturbed := err != nil && wire.AsError(err).Code == wire.CodeBackupDisturbed
		if !isDisturbed || collects == collectsInOneHold || time.Since(begun) > holdTimeout/4 {
			return dumps, err
		}
	}
}

// collect opens a view of each shard. When all are open, it reads the index of each shard again. If
// none has changed, the views are the state at every moment in between.
func (c *Coordinator) collect(ctx context.Context, scope backupScope) ([]dump, error) {
	shards := scope.shards()
	dumps := make([]dump, len(shards))
	err := await.All(shards, func(i int, shard uint32) (err error) {
		dumps[i], err = c.openDump(ctx, shard, scope.isPartial())
		return err
	})
	if err == nil {
		if err = scope.check(dumps); err != nil {
			c.Directory.Refresh()
		}
	}
	if err == nil {
		err = c.checkUnchanged(ctx, shards, dumps)
	}
	if err != nil {
		closeDumps(dumps)
		return nil, err
	}
	return dumps, nil
}

// checkUnchanged returns an error if a shard was written to after its view was opened.
func (c *Coordinator) checkUnchanged(ctx context.Context, shards []uint32, dumps []dump) error {
	return await.All(shards, func(i int, shard uint32) error {
		now, err := c.summary(ctx, shard)
		if err == nil && now.Index != dumps[i].header.Index {
			err = errWritten()
		}
		return err
	})
}

// read calls any replica of a shard, each for ReadAttempt at most.
func (c *Coordinator) read(ctx context.Context, shard uint32, try kv.Attempt) error {
	return c.Shards.Read(ctx, shard, func(ctx context.Context, to kv.Target) error {
		ctx, cancel := context.WithTimeout(ctx, c.ReadAttempt)
		defer cancel()
		return try(ctx, to)
	})
}

func (c *Coordinator) openDump(ctx context.Context, shard uint32, acceptLocks bool) (dump, error) {
	d := dump{shard: shard}
	err := c.read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		d.rows, d.header, err = to.Replica.Dump(ctx, acceptLocks)
		return err
	})
	return d, err
}

func (c *Coordinator) summary(ctx context.Context, shard uint32) (summary kv.ShardSummary, err error) {
	err = c.read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		summary, err = to.Admin.Summary(ctx)
		return err
	})
	return summary, err
}

// writeHold says which leaders hold writes for a backup.
type writeHold struct {
	id string
	by []kv.ReplicaAdmin // by position of the shard; nil: none
}

// holdWrites has the leaders of all shards hold new writes. Where that fails, the backup goes on:
// it finds out by itself whether something was written. release must follow.
func (c *Coordinator) holdWrites(ctx context.Context, shards []uint32) writeHold {
	deadline := time.Now().Add(holdTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	held := writeHold{id: rand.Text(), by: make([]kv.ReplicaAdmin, len(shards))}
	_ = await.All(shards, func(i int, shard uint32) error {
		return c.Shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) error {
			held.by[i] = to.Admin // also after an error: the reply may be lost, and the writes held
			err := to.Admin.HoldWrites(ctx, held.id)
			if errors.As(err, new(*kv.TransportError)) && !time.Now().Before(deadline) {
				held.by[i] = nil // it may hang, and a hold ends by itself about now
			}
			return err
		})
	})
	return held
}

// release lets the writes go on. Where that fails, they do so by themselves.
func (h writeHold) release() {
	ctx, cancel := context.WithTimeout(context.Background(), holdTimeout)
	defer cancel()
	var running sync.WaitGroup
	for _, leader := range h.by {
		if leader != nil {
			running.Go(func() { _ = leader.ReleaseWrites(ctx, h.id) })
		}
	}
	running.Wait()
}
