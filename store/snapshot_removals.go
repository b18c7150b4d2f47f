package store

// removals writes the end of a slot's frame.
func (f *frameWriter) removals(r *removals) {
	f.numbers(uint64(r.since))
	for _, removed := range r.ranges {
		f.b = appendBytes(appendBytes(f.b, removed.first), removed.last)
		f.numbers(uint64(removed.revision))
	}
}

// readRemovals reads the end of the frame of a slot that has this revision.
func readRemovals(c *cursor, revision Revision) removals {
	r := removals{since: Revision(c.uvarint())}
	for c.err == nil && len(c.b) > 0 && len(r.ranges) < maxRemovedRanges {
		removed := removedRange{c.string(), c.string(), Revision(c.uvarint())}
		if removed.first > removed.last || removed.revision > revision {
			c.fail()
		}
		r.ranges = append(r.ranges, removed)
	}
	if r.since > revision {
		c.fail()
	}
	return r
}
