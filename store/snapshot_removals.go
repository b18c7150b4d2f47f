package store

// saysNothing reports whether the removals begin only at this state of their slot.
func (r *removals) saysNothing(revision Revision, rows uint64) bool {
	return r.sinceRevision == revision && r.sinceRows == rows && len(r.ranges) == 0
}

// removals writes the end of a slot's frame.
func (f *frameWriter) removals(s *slotContent) {
	r := &s.removals
	if r.saysNothing(s.revision, uint64(s.rows.Len())) {
		return
	}
	f.numbers(uint64(r.sinceRevision), r.sinceRows)
	for _, removed := range r.ranges {
		f.b = appendBytes(appendBytes(f.b, removed.first), removed.last)
		f.numbers(uint64(removed.revision))
	}
}

// readRemovals reads the end of the frame of a slot that has this revision and so many rows.
func readRemovals(c *cursor, revision Revision, rows uint64) removals {
	if len(c.b) == 0 {
		return removals{sinceRevision: revision, sinceRows: rows}
	}
	r := removals{sinceRevision: Revision(c.uvarint()), sinceRows: c.uvarint()}
	for c.err == nil && len(c.b) > 0 && len(r.ranges) < maxRemovedRanges {
		removed := removedRange{c.string(), c.string(), Revision(c.uvarint())}
		if removed.first > removed.last || removed.revision > revision {
			c.fail()
		}
		r.ranges = append(r.ranges, removed)
	}
	if r.sinceRevision > revision || r.saysNothing(revision, rows) { // S4
		c.fail()
	}
	return r
}
