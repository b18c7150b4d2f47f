package backup

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// backupScope says which shards one attempt at a backup must include, and what it may tolerate.
type backupScope struct {
	routing *kv.Routing
	// leftOut lists the shards that a partial backup omits because they did not answer.
	leftOut []wire.Shard
	// acceptsUnfinished is true in the last attempts at a partial backup. Splits and transactions
	// may wait forever for a lost shard, so these attempts report them in the header instead of
	// failing.
	acceptsUnfinished bool
}

// unavailableShards returns the shards that do not answer a linearizable read. It waits long enough
// for an election, or for one replica that hangs. It returns an error if none answers.
func (c *Coordinator) unavailableShards(ctx context.Context) (unavailable []wire.Shard, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.ReadAttempt*3/2)
	defer cancel()
	shards := c.Directory.Routing().Shards()
	errs := make([]error, len(shards))
	err = await.All(shards, func(i int, shard wire.Shard) error {
		_, errs[i] = c.summary(ctx, shard)
		return errs[i]
	})
	for i, shard := range shards {
		if errs[i] != nil {
			unavailable = append(unavailable, shard)
		}
	}
	if len(unavailable) == len(shards) {
		return nil, wire.Errorf(wire.CodeUnreachable,
			"no shard answers (%v): if their majorities are lost, stop the nodes and use 'kvorum recover'", err)
	}
	return unavailable, nil
}

func (s backupScope) isPartial() bool { return len(s.leftOut) > 0 }

func (s backupScope) shards() []wire.Shard {
	return slices.DeleteFunc(slices.Clone(s.routing.Shards()), func(shard wire.Shard) bool {
		return slices.Contains(s.leftOut, shard)
	})
}

// check returns an error if the views were opened in the middle of a split or transaction that can
// still finish, so that another attempt may get a cleaner result.
func (s backupScope) check(dumps []dump) error {
	mayLack := func(shard wire.Shard) bool { return s.acceptsUnfinished || slices.Contains(s.leftOut, shard) }
	loss := lossOf(s.routing.Table, dumps)
	buckets := []store.BucketSet{missingIn(dumps)}
	for _, d := range dumps {
		buckets = append(buckets, d.header.Buckets)
		for _, lock := range d.header.Locks {
			if primary, err := s.routing.ShardOf(lock.Primary); err != nil || !mayLack(primary) {
				return errWritten()
			}
		}
	}
	if !store.CoversAllBuckets(buckets) ||
		slices.ContainsFunc(loss.MissingShards, func(shard wire.Shard) bool { return !mayLack(shard) }) {
		return wire.Errorf(wire.CodeBackupDisturbed,
			"a shard was splitting at each attempt to read all shards at one moment: try again")
	}
	return nil
}

// lossOf describes what a backup made from these dumps lacks: buckets that no dump covers, and
// transactions that still held locks.
func lossOf(table wire.Table, dumps []dump) (loss archive.Loss) {
	positions := map[store.TransactionID]int{}
	for _, d := range dumps {
		for _, lock := range d.header.Locks {
			at, known := positions[lock.ID]
			if !known {
				at = len(positions)
				positions[lock.ID] = at
				loss.UncertainTransactions = append(loss.UncertainTransactions, [][]byte{lock.Primary})
			}
			if string(lock.Key) != string(lock.Primary) {
				loss.UncertainTransactions[at] = append(loss.UncertainTransactions[at], lock.Key)
			}
		}
	}
	missing := missingIn(dumps)
	for shard, buckets := range kv.BucketsIn(&table) {
		for slot := range buckets.Intersection(missing).Slots {
			loss.AddMissing(int(slot), shard)
		}
	}
	return loss
}

func missingIn(dumps []dump) store.BucketSet {
	missing := store.AllBuckets()
	for _, d := range dumps {
		missing = missing.Without(d.header.Buckets)
	}
	return missing
}
