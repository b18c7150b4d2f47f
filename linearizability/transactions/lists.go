package transactions

import (
	"fmt"
	"slices"
)

// listRead is the first read of a list by a transaction.
type listRead struct {
	by, at int32
	own    int // elements at the end that the transaction appended itself, before it read
}

// lists determines which versions were read in the model Lists. Each element of a list corresponds
// to one version, so the longest list that was read from a key gives the order of its versions.
func (c *checker) lists() {
	reads := make([][]listRead, len(c.keys))
	for i := range c.history {
		t := int32(i)
		if c.history[t].Outcome != Applied {
			continue
		}
		for at, a := range c.accesses[t] {
			if c.operation(t, int32(at)).Kind != Read {
				continue
			}
			if own, first := c.checkList(t, int32(at)); first {
				reads[a.key] = append(reads[a.key], listRead{t, int32(at), own})
			}
		}
	}
	for i, k := range c.keys {
		c.readLists(k, reads[i])
	}
}

// checkList compares a read with what the same transaction did to the list before. It reports
// whether this is its first read of the list, and how many elements it had appended before.
func (c *checker) checkList(t, at int32) (own int, first bool) {
	read := c.operation(t, at)
	rest, agrees := read.List, true
	first = true
	for i := c.accesses[t][at].before; i >= 0 && agrees && first; i = c.accesses[t][i].before {
		before := c.operation(t, i)
		switch {
		case before.Kind == Read:
			agrees, first = slices.Equal(before.List, rest), false
		case len(rest) == 0 || rest[len(rest)-1] != before.Value:
			agrees = false
		default:
			rest = rest[:len(rest)-1]
			own++
		}
	}
	if !agrees {
		c.found.add(c, Internal, []int32{t}, func(name names) string {
			return fmt.Sprintf("%s %s, which contradicts what it had read or appended before", name(t), c.did(read))
		})
	}
	return own, first && agrees
}

// readLists orders the versions of a key by its longest list, and finds out which version each
// transaction read.
func (c *checker) readLists(k *key, reads []listRead) {
	if len(reads) == 0 {
		return
	}
	longest := reads[0]
	for _, r := range reads {
		if len(c.operation(r.by, r.at).List) > len(c.operation(longest.by, longest.at).List) {
			longest = r
		}
	}
	order := c.operation(longest.by, longest.at).List
	writes := c.writesOfList(k, order, longest)
	for _, r := range reads {
		list := c.operation(r.by, r.at).List
		if !slices.Equal(list, order[:len(list)]) {
			c.found.add(c, IncompatibleOrder, []int32{longest.by, r.by}, func(name names) string {
				return fmt.Sprintf("%s %s, but %s %s: one list must begin with the other", name(longest.by),
					c.did(c.operation(longest.by, longest.at)), name(r.by), c.did(c.operation(r.by, r.at)))
			})
			continue
		}
		seen := len(list) - r.own
		switch {
		case seen == 0:
			c.readVersion(k, k.chain[0], r.by)
		case writes[seen-1] >= 0:
			c.readWrite(k, writes[seen-1], r.by, r.at)
		}
	}
}

// writesOfList returns the write that appended each element, or -1 where the write is not known. It
// also builds k.chain.
func (c *checker) writesOfList(k *key, order []string, reader listRead) []int32 {
	writes := make([]int32, len(order))
	done := make(map[string]bool, len(order))
	for i, element := range order {
		writes[i] = -1
		same, known := k.byValue[element]
		switch {
		case done[element]:
			c.found.add(c, DuplicateWrite, []int32{reader.by}, func(name names) string {
				return fmt.Sprintf("%s %s, where %s is twice: the append took effect twice",
					name(reader.by), c.did(c.operation(reader.by, reader.at)), show(element))
			})
		case !known:
			c.reportUnwritten(reader.by, reader.at)
		case same.count > 1:
			c.notUnique(k, element)
		default:
			if c.appended(k, same.first, reader) {
				writes[i] = same.first
			}
		}
		done[element] = true
	}
	c.checkOwnOrder(k, writes, reader)
	return writes
}

// checkOwnOrder reports a transaction whose elements appear in the list in a different order than
// it appended them.
func (c *checker) checkOwnOrder(k *key, writes []int32, reader listRead) {
	latest := map[int32]int32{} // transaction -> its last write so far
	for _, w := range writes {
		if w < 0 {
			continue
		}
		writer := k.writes[w].by
		if before, ok := latest[writer]; ok && before > w {
			c.found.add(c, IncompatibleOrder, []int32{writer, reader.by}, func(name names) string {
				return fmt.Sprintf("%s %s after %s, but %s %s", name(writer), c.did(c.write(k, before)),
					show(c.write(k, w).Value), name(reader.by), c.did(c.operation(reader.by, reader.at)))
			})
		}
		latest[writer] = w
	}
}

// appended records that the element of the write w was read, and adds its version to the chain. It
// returns false if the element must not be in the list, because its transaction was not applied.
func (c *checker) appended(k *key, w int32, reader listRead) bool {
	from := &k.writes[w]
	switch c.history[from.by].Outcome {
	case NotApplied:
		c.readWrite(k, w, reader.by, reader.at) // this reports the aborted read
		return false
	case Unknown:
		c.seen[from.by] = true
	}
	k.chain = append(k.chain, from.version)
	return true
}

// orderLists orders the versions of a key in the model Lists. Versions that no read has seen come
// after all versions that were seen.
func (c *checker) orderLists(k *key) {
	inChain := make([]bool, len(k.versions))
	for _, v := range k.chain {
		inChain[v] = true
	}
	k.pairChain()
	last := k.chain[len(k.chain)-1]
	for v := range k.versions {
		if v := int32(v); !inChain[v] && c.applied(k.versions[v].writer) {
			k.loose = append(k.loose, []int32{v})
			k.pairs = append(k.pairs, pair{last, v, byNumber})
		}
	}
}
