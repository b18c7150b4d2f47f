package store

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// revisions is how a shard counts its changes.
type revisions struct {
	revision Revision // the highest so far
	restore  restoreState
	// ancestors are the shards from which this one was split off, each with its revision at that
	// split. The parent is the last one. The list is immutable.
	ancestors []ShardRevision
}

// ShardRevision is a point in the changes of a shard.
type ShardRevision struct {
	Shard    wire.Shard `json:"shard"`
	Revision Revision   `json:"revision"`
}

// Position says which changes somebody has seen: in each of these shards, those up to a revision.
// It is ascending by shard. It also covers the shards that are split off from them later.
type Position []ShardRevision

func (p Position) find(shard wire.Shard) (at int, found bool) {
	return slices.BinarySearchFunc(p, shard, func(r ShardRevision, s wire.Shard) int { return cmp.Compare(r.Shard, s) })
}

// Advance notes that the changes up to a point were seen. The position must name its shard.
func (p Position) Advance(to ShardRevision) {
	if at, found := p.find(to.Shard); found {
		p[at] = to
	}
}

// Revision returns the highest revision that this shard or one of its ancestors has given out.
func (v *View) Revision() Revision { return v.revision }

// SeenUpTo returns the revision up to which a position covers the changes of this shard. If it does
// not name the shard, the nearest ancestor that it names counts, but only up to the split: later
// revisions of the ancestor are other changes. It reports false for a position of other data.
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

// countWrite returns the revision of a client's write, which ends a restore.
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
	r := revisions{revision: Revision(c.uvarint()), restore: restoreState{from: Revision(c.uvarint()), isOpen: c.flag()}}
	for range c.count(2) {
		r.ancestors = append(r.ancestors, ShardRevision{wire.Shard(c.uvarint32()), Revision(c.uvarint())})
	}
	if r.restore.from > r.revision {
		c.fail()
	}
	return r
}
