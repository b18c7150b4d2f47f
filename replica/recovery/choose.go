package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// sources maps each bucket to the shard copy from which its keys are taken. An element is nil if no
// copy has that bucket.
type sources [store.BucketCount]*shardCopy

// offer makes c the source of each of its buckets, unless a newer owner of that bucket has already
// been found (rule 2 in doc.go).
func (s *sources) offer(c *shardCopy) {
	view := c.machine.View()
	for bucket := range view.Buckets().All {
		old := s[bucket]
		if old == nil || cmp.Or(cmp.Compare(view.Ownership().Since(), old.machine.View().Ownership().Since()),
			c.end.compare(old.end)) > 0 {
			s[bucket] = c
		}
	}
}

// of returns the copy from which a key is taken.
func (s *sources) of(key []byte) *shardCopy { return s[store.BucketOf(key)] }

// copies returns the copies that are the source of at least one bucket, sorted by shard.
func (s *sources) copies() (used []*shardCopy) {
	for _, c := range s {
		if c != nil && !slices.Contains(used, c) {
			used = append(used, c)
		}
	}
	slices.SortStableFunc(used, func(a, b *shardCopy) int { return cmp.Compare(a.shard, b.shard) })
	return used
}

// bucketsOf returns the buckets that are taken from c. If c is nil, it returns the buckets that no
// copy has.
func (s *sources) bucketsOf(c *shardCopy) store.BucketSet {
	var buckets store.BucketSetBuilder
	for bucket, source := range s {
		if source == c {
			buckets.Add(store.Bucket(bucket), store.Bucket(bucket))
		}
	}
	return buckets.Set()
}

// chooser reads all replicas, and keeps the best copies.
type chooser struct {
	nodes    []*stoppedNode
	observer Observer
	sources  sources
	// splits holds the known splits by the new shard's number. An element is deleted once that
	// shard has been read.
	splits map[wire.Shard]*split
}

// split is what the replicas of a parent shard know about a shard that was split off from it.
type split struct {
	// byNode holds the split snapshot that was found on each node. A replica of the new shard that
	// has log entries started from the split snapshot on its own node.
	byNode    map[*stoppedNode]*store.SplitSnapshot
	committed *store.SplitSnapshot // the split snapshot that is known to be committed, or nil
	// first is the new shard's initial state. It is nil if the split appears only in logs that are
	// behind.
	first *shardCopy
}

// readAll reads the shards in ascending order, so that a parent is read before the shards that were
// split off from it.
func (ch *chooser) readAll(ctx context.Context) error {
	left := map[wire.Shard]bool{}
	for _, node := range ch.nodes {
		for _, made := range node.Replicas {
			left[made.Shard] = true
		}
	}
	for len(left) > 0 && ctx.Err() == nil {
		shard := slices.Min(slices.Collect(maps.Keys(left)))
		ch.readShard(ctx, shard)
		delete(left, shard)
		delete(ch.splits, shard)
		for child := range ch.splits {
			left[child] = true
		}
	}
	return ctx.Err()
}

func (ch *chooser) readShard(ctx context.Context, shard wire.Shard) {
	origin := ch.splitOf(shard)
	var best *shardCopy
	offer := func(c *shardCopy) {
		ch.sources.offer(c)
		if best == nil || c.end.compare(best.end) > 0 {
			best = c
		}
	}
	var intact []string // the ids of the intact replicas
	for _, node := range ch.nodes {
		if id, c := ch.readReplica(ctx, node, shard, cmp.Or(origin.byNode[node], origin.committed)); c != nil {
			intact = append(intact, id)
			offer(c)
			ch.noteSplits(node, c)
		}
	}
	if origin.first != nil {
		offer(origin.first)
	}
	if best == nil {
		return
	}
	exists := best != origin.first || best.commitIndex > 0
	best.isCurrent = exists && isMajority(intact, best.machine.View().Configuration().Voters)
	for child, initial := range best.splitSnapshots {
		if s := ch.splitOf(child); s.committed == nil {
			if s.first = best.copyOfSplit(initial); best.isCurrent {
				s.committed = initial
			}
		}
	}
	ch.noteReleases(best)
}

// noteReleases marks the first states of the new shards that the best copy of their parent has
// released.
func (ch *chooser) noteReleases(parent *shardCopy) {
	view := parent.machine.View()
	for _, s := range ch.splits {
		if s.first == nil || view.Ownership().HandedTo(s.first.shard) == "" {
			continue // the new shard has another parent
		}
		s.first.isReleased = !slices.ContainsFunc(view.SplitSnapshots(), func(kept *store.SplitSnapshot) bool {
			return kept.NewShard == s.first.shard
		})
	}
}

// readReplica returns the id and the state of a node's replica of a shard. The state is nil if the
// node has no intact replica of that shard.
func (ch *chooser) readReplica(
	ctx context.Context, node *stoppedNode, shard wire.Shard, initial *store.SplitSnapshot,
) (string, *shardCopy) {
	for _, made := range node.Replicas {
		if made.Shard != shard || made.Removed {
			continue
		}
		path := node.replicaDirectory(shard)
		ch.observer.Reading(path)
		c, err := replayReplica(ctx, node, made, initial)
		if err == nil {
			return made.ID, c
		}
		if ctx.Err() == nil {
			// Remove DamageAdvice from the message, because it applies only to a cluster that is
			// still running.
			reason, _, _ := strings.Cut(err.Error(), raftstore.DamageAdvice)
			ch.observer.Damaged(fmt.Errorf("%s is not used: %s",
				path, strings.TrimSuffix(strings.TrimRight(reason, "; "), ", or")))
		}
	}
	return "", nil
}

func (ch *chooser) noteSplits(node *stoppedNode, parent *shardCopy) {
	for child, initial := range parent.splitSnapshots {
		s := ch.splitOf(child)
		if s.committed == nil && initial.Index <= parent.commitIndex {
			s.committed, s.first = initial, parent.copyOfSplit(initial)
		}
		if s.committed == nil { // once a committed split snapshot is known, keep only that one, to save memory
			s.byNode[node] = initial
		}
	}
}

func (ch *chooser) splitOf(shard wire.Shard) *split {
	if ch.splits[shard] == nil {
		ch.splits[shard] = &split{byNode: map[*stoppedNode]*store.SplitSnapshot{}}
	}
	return ch.splits[shard]
}

func isMajority(ids, voters []string) bool {
	count := 0
	for _, voter := range voters {
		if slices.Contains(ids, voter) {
			count++
		}
	}
	return 2*count > len(voters)
}
