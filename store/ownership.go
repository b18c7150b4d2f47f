package store

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Ownership says which keys a state machine reads and writes. It is immutable.
type Ownership struct {
	buckets   BucketSet
	since     Epoch           // the epoch in which the shard was created; it never gains buckets later
	handovers []handover      // oldest first
	isWhole   [SlotCount]bool // slots that the shard owns entirely, so that owns need not hash their keys
}

// handover records the buckets that a shard has handed to a new shard, which may itself have split
// since. The record is kept forever, so that a repeated CommandSplit is not executed twice.
type handover struct {
	NewShard wire.Shard
	Buckets  BucketSet
}

func newOwnership(buckets BucketSet, since Epoch, handovers []handover) *Ownership {
	o := &Ownership{buckets: buckets, since: since, handovers: handovers}
	for first, last := range buckets.Ranges {
		o.isWhole[first.Slot()] = last-first == BucketsPerSlot-1
	}
	return o
}

func (o *Ownership) owns(key []byte) bool {
	return o.isWhole[SlotOf(key)] || o.buckets.Has(BucketOf(key))
}

// Since returns the epoch since which the shard has owned its buckets.
func (o *Ownership) Since() Epoch { return o.since }

// after returns the ownership after a handover.
func (o *Ownership) after(h handover) *Ownership {
	return newOwnership(o.buckets.Without(h.Buckets), o.since, append(slices.Clone(o.handovers), h))
}

// HandedTo returns the buckets that this shard has handed over to the given shard.
func (o *Ownership) HandedTo(shard wire.Shard) BucketSet {
	for _, h := range o.handovers {
		if h.NewShard == shard {
			return h.Buckets
		}
	}
	return ""
}

// MovedTo returns the shard to which this shard handed bucket p, or 0 if it never did.
func (o *Ownership) MovedTo(p Bucket) wire.Shard {
	for _, h := range o.handovers {
		if h.Buckets.Has(p) {
			return h.NewShard
		}
	}
	return 0
}

// notOwner returns the result of a command for a bucket that this shard does not own.
func (o *Ownership) notOwner(p Bucket, epoch Epoch) Result {
	return Result{Code: NotOwner, Slot: p.Slot(), Shard: o.MovedTo(p), Epoch: epoch}
}

// Owns reports whether this shard owns key. Call it on the same view that you read from, because
// keys of other shards look absent.
func (v *View) Owns(key []byte) bool { return v.ownership.owns(key) }

// Buckets returns the buckets that the shard owns.
func (v *View) Buckets() BucketSet { return v.ownership.buckets }

// Ownership returns what the shard owns and has owned. It is never nil.
func (v *View) Ownership() *Ownership { return v.ownership }

func (f *frameWriter) ownership(o *Ownership) {
	f.buckets(o.buckets)
	f.numbers(uint64(o.since), uint64(len(o.handovers)))
	for _, h := range o.handovers {
		f.numbers(uint64(h.NewShard))
		f.buckets(h.Buckets)
	}
}

func readOwnership(c *cursor) *Ownership {
	buckets, since := c.buckets(), Epoch(c.uvarint())
	var handovers []handover
	for n, all := c.count(2+rangeBytes), buckets; len(handovers) < n; {
		h := handover{wire.Shard(c.uvarint32()), c.buckets()}
		if h.NewShard == 0 || h.Buckets == "" || all.Intersection(h.Buckets) != "" || n >= MaxShards {
			c.fail()
		}
		handovers, all = append(handovers, h), all.Union(h.Buckets)
	}
	return newOwnership(buckets, since, handovers)
}
