package store

// removals writes a slot's removals, which are the last part of its frame.
func (f *frameWriter) removals(r *removals) {
	f.numbers(uint64(r.since))
	for _, removed := range r.ranges {
		f.b = appendBytes(appendBytes(f.b, removed.first), removed.last)
		f.numbers(uint64(removed.revision))
	}
}

// readRemovals reads the removals at the end of a slot's frame. revision is the slot's revision,
// which no removal may exceed.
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
