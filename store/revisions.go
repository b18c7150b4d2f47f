package store

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// revisions is a shard's revision counter, with the state that determines where the counter
// started.
type revisions struct {
	revision Revision // the highest so far
	restore  restoreState
	// ancestors lists the shards from which this shard descends by splits, each with its revision
	// at the time of the split. The direct parent is last. The list is immutable.
	ancestors []ShardRevision
}

// ShardRevision is a point in the changes of a shard.
type ShardRevision struct {
	Shard    wire.Shard `json:"shard"`
	Revision Revision   `json:"revision"`
}

// Position records which changes a watcher or other reader has seen: for each listed shard, all
// changes up to a revision. It is sorted by shard. It remains usable for shards that are split off
// from the listed shards later; see View.SeenUpTo.
type Position []ShardRevision

func (p Position) find(shard wire.Shard) (at int, found bool) {
	return slices.BinarySearchFunc(p, shard, func(r ShardRevision, s wire.Shard) int { return cmp.Compare(r.Shard, s) })
}

// Advance records that the changes of to.Shard were seen up to to.Revision. It does nothing if p
// does not list that shard.
func (p Position) Advance(to ShardRevision) {
	if at, found := p.find(to.Shard); found {
		p[at] = to
	}
}

// Revision returns the highest revision that this shard or one of its ancestors has given out.
func (v *View) Revision() Revision { return v.revision }

// SeenUpTo returns the revision up to which p covers the changes of this shard. If p does not list
// this shard, the nearest listed ancestor is used, but only up to the revision of the split,
// because the ancestor's later revisions are unrelated changes. It reports false if p does not fit
// this view: p lists neither the shard nor an ancestor, or is ahead of the shard's revision.
func (v *View) SeenUpTo(p Position) (Revision, bool) {
	if at, found := p.find(v.identity.Shard); found {
		return p[at].Revision, p[at].Revision <= v.revision
	}
	for _, split := range slices.Backward(v.ancestors) {
		if at, found := p.find(split.Shard); found {
			return min(p[at].Revision, split.Revision), true
		}
	}
	return 0, false
}

// forChild returns the revisions with which a new shard begins.
func (r revisions) forChild(parent wire.Shard) revisions {
	r.ancestors = append(slices.Clone(r.ancestors), ShardRevision{parent, r.revision})
	return r
}

// countWrite allocates the revision for a client's write. Such a write also ends a restore that is
// in progress.
func (r *revisions) countWrite() Revision {
	r.restore.isOpen = false
	return r.countChange()
}

func (r *revisions) countChange() Revision {
	r.revision++
	return r.revision
}

func (f *frameWriter) revisions(r *revisions) {
	f.numbers(uint64(r.revision), uint64(r.restore.from))
	f.flag(r.restore.isOpen)
	f.numbers(uint64(len(r.ancestors)))
	for _, split := range r.ancestors {
		f.numbers(uint64(split.Shard), uint64(split.Revision))
	}
}

func readRevisions(c *cursor) revisions {
	r := revisions{
		revision: Revision(c.uvarint()),
		restore:  restoreState{from: Revision(c.uvarint()), isOpen: c.flag()},
	}
	for range c.count(2) {
		r.ancestors = append(r.ancestors, ShardRevision{wire.Shard(c.uvarint32()), Revision(c.uvarint())})
	}
	if r.restore.from > r.revision {
		c.fail()
	}
	return r
}
