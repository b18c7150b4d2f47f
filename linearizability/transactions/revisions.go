package transactions

import (
	"fmt"
)

// revisions finds out what was read in the model Revisions.
func (c *checker) revisions() {
	for _, k := range c.keys {
		k.scattered = true
		k.revisions = map[uint64]int32{}
		for w := range k.writes {
			if k.writes[w].revision != 0 {
				c.addRevision(k, int32(w))
			}
		}
	}
	c.eachRead(func(k *key, t, at int32) {
		if c.operation(t, at).Absent {
			k.absent = append(k.absent, t)
			return
		}
		w, known := k.revisions[c.operation(t, at).Revision]
		if known {
			w, known = c.writeOfRevision(k, w, t, at)
		} else {
			w, known = c.writeOfUnknown(k, t, at)
		}
		if known {
			c.readWrite(k, w, t, at)
		}
	})
}

// addRevision records which write has a revision, and reports a revision that two transactions
// share. Several writes of one transaction may have the same revision.
func (c *checker) addRevision(k *key, w int32) {
	revision := k.writes[w].revision
	other, taken := k.revisions[revision]
	if !taken || k.writes[other].by == k.writes[w].by {
		k.revisions[revision] = w
		return
	}
	a, b := k.writes[other].by, k.writes[w].by
	c.found.add(c, DuplicateWrite, []int32{a, b}, func(name names) string {
		return fmt.Sprintf("%s and %s both wrote %s with the revision %d", name(a), name(b), show(k.name), revision)
	})
}

// writeOfRevision returns the write that a read observed, given that the write w has the revision
// that was read. If the transaction of w did not write the value that was read, it reports an
// anomaly and returns false.
func (c *checker) writeOfRevision(k *key, w, t, at int32) (int32, bool) {
	read, wrote, writer := c.operation(t, at), c.write(k, w), k.writes[w].by
	if wrote.Kind != Delete && wrote.Value == read.Value {
		return w, true
	}
	if same, ok := k.byValue[read.Value]; ok && k.writes[same.first].by == writer {
		return same.first, true // the writer wrote the key several times
	}
	c.found.add(c, DuplicateWrite, []int32{writer, t}, func(name names) string {
		return fmt.Sprintf("%s %s, but %s %s: two versions have the same revision",
			name(writer), c.did(wrote), name(t), c.did(read))
	})
	return 0, false
}

// writeOfUnknown returns the write that a read observed, for a revision that no write is known to
// have. The writer then got no reply, so its write is identified by the value.
func (c *checker) writeOfUnknown(k *key, t, at int32) (w int32, ok bool) {
	read := c.operation(t, at)
	same, known := k.byValue[read.Value]
	if !known {
		c.reportUnwritten(t, at)
		return 0, false
	}
	if same.unknowns > 1 {
		c.notUnique(k, read.Value)
		return 0, false
	}
	w = same.first
	if same.unknowns == 1 {
		w = same.unknown
	}
	from := &k.writes[w]
	switch {
	case from.revision == 0: // its transaction is of unknown outcome, or was not applied
		from.revision = read.Revision
		k.revisions[read.Revision] = w
		return w, true
	default:
		c.found.add(c, DuplicateWrite, []int32{from.by, t}, func(name names) string {
			return fmt.Sprintf(
				"%s wrote %s once, and that was revision %d, but %s read it as revision %d: "+
					"the write took effect twice",
				name(from.by), assign(k.name, read.Value), from.revision, name(t), read.Revision)
		})
		return 0, false
	}
}

func (c *checker) notUnique(k *key, value string) {
	c.reasons.add(fmt.Sprintf(
		"%s was written several times, so nobody can tell whose value was read: each value must be written once",
		assign(k.name, value)))
}
