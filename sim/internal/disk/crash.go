package disk

import (
	"bytes"
	"math/rand/v2"
)

// Plan says how much of the unsynced data survives a power loss. The choices are random and made
// for each file and directory separately.
type Plan struct {
	KeepAll  float64 // chance that all unsynced changes survive
	KeepNone float64 // chance that none survives
	// Subset is the chance, if neither of the above applies, that an arbitrary subset of the
	// changes survives instead of a prefix. In half of these cases the subset is made to include
	// the last change.
	Subset float64
	Torn   float64 // chance that only some sectors of the last surviving write are written
	// chance that a torn write leaves random bytes in the first unwritten sector, if it would have
	// changed that sector
	Garbage float64
	Names   bool // created, renamed and removed names can be lost too; otherwise all survive
}

// Loss counts what a power loss destroyed.
type Loss struct {
	Files, Writes, Torn, Names int
}

// Crash simulates a power loss. Afterwards a program sees only what is durable. Files that were
// open must not be used any more.
func (d *Disk) Crash(p Plan, draw *rand.Rand) Loss {
	var l Loss
	d.crashDirectory(d.root, p, draw, &l, map[*node]bool{})
	d.used = used(d.root, map[*node]bool{})
	return l
}

func (d *Disk) crashDirectory(n *node, p Plan, draw *rand.Rand, l *Loss, seen map[*node]bool) {
	if seen[n] {
		return
	}
	seen[n] = true
	if !n.directory {
		n.crashFile(p, draw, l)
		return
	}
	keep := len(n.renamed)
	if p.Names && keep > 0 && draw.Float64() >= p.KeepAll {
		keep = draw.IntN(keep + 1)
		for keep > 0 && keep < len(n.renamed) && n.renamed[keep].pair != 0 &&
			n.renamed[keep].pair == n.renamed[keep-1].pair {
			keep++ // a rename within one directory is one change
		}
	}
	l.Names += len(n.renamed) - keep
	for _, r := range n.renamed[:keep] {
		n.applyName(r)
	}
	n.settled += uint64(len(n.renamed))
	n.renamed = nil
	n.names = make(map[string]*node, len(n.durableNames))
	for name, child := range n.durableNames {
		n.names[name] = child
	}
	for _, e := range n.entries() { // sorted, so that the random choices are always the same
		d.crashDirectory(n.names[e.Name], p, draw, l, seen)
	}
}

func (n *node) crashFile(p Plan, draw *rand.Rand, l *Loss) {
	if len(n.pending) > 0 {
		lost := n.keepSome(p, draw, l)
		if lost > 0 {
			l.Files++
			l.Writes += lost
		}
	}
	n.settled += uint64(len(n.pending))
	n.pending, n.gone = nil, false // a file whose removal was lost exists again
	n.data = append(n.data[:0], n.durable...)
}

// keepSome makes some of the unsynced changes durable and returns the number of lost ones.
func (n *node) keepSome(p Plan, draw *rand.Rand, l *Loss) (lost int) {
	switch x := draw.Float64(); {
	case x < p.KeepAll:
		for _, c := range n.pending {
			n.durable = c.apply(n.durable)
		}
		return 0
	case x < p.KeepAll+p.KeepNone:
		return len(n.pending)
	}
	if draw.Float64() < p.Subset {
		// In half of the cases, always keep the last write. It often refers to earlier writes, so
		// keeping it while losing those is a hard test.
		sure := len(n.pending) - draw.IntN(2)
		for i, c := range n.pending {
			if i != sure && draw.IntN(2) == 0 {
				lost++
				continue
			}
			n.durable = n.maybeTorn(c, p, draw, l).apply(n.durable)
		}
		return lost
	}
	keep := draw.IntN(len(n.pending) + 1)
	for i, c := range n.pending[:keep] {
		if i == keep-1 {
			c = n.maybeTorn(c, p, draw, l)
		}
		n.durable = c.apply(n.durable)
	}
	return len(n.pending) - keep
}

// maybeTorn, with probability p.Torn, cuts off the end of a write at a sector boundary. Sectors
// have fixed positions in the file, so the first and the last piece of a write may be shorter than
// a sector.
func (n *node) maybeTorn(c change, p Plan, draw *rand.Rand, l *Loss) change {
	first := SectorBytes - int(c.offset%SectorBytes)
	if c.bytes == nil || len(c.bytes) <= first || draw.Float64() >= p.Torn {
		return c
	}
	l.Torn++
	sectors := (len(c.bytes) - first + SectorBytes - 1) / SectorBytes // sectors that can be missing
	end := first + SectorBytes*draw.IntN(sectors)
	torn := change{offset: c.offset, bytes: append([]byte(nil), c.bytes[:end]...)}
	next, old := c.bytes[end:min(end+SectorBytes, len(c.bytes))], n.durable[min(int(c.offset)+end, len(n.durable)):]
	// rule J5 of the journal assumes that a sector that the write does not change stays intact
	if draw.Float64() < p.Garbage && !bytes.HasPrefix(old, next) {
		for range next {
			torn.bytes = append(torn.bytes, byte(draw.Uint32()))
		}
	}
	return torn
}

func used(n *node, seen map[*node]bool) (total int64) {
	if seen[n] {
		return 0
	}
	seen[n] = true
	total = int64(len(n.data))
	for _, child := range n.names {
		total += used(child, seen)
	}
	return total
}
