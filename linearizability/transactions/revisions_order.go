package transactions

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// orderRevisions orders the versions of a key in the model Revisions. A version whose revision is
// not known, from either a reply or a read, goes into k.loose.
func (c *checker) orderRevisions(k *key) {
	numbered := make([]int32, 0, len(k.writes)) // the writes whose revision is known
	for i := range k.writes {
		w := &k.writes[i]
		switch {
		case w.version == 0 || !c.applied(w.by):
		case w.revision == 0:
			k.loose = append(k.loose, []int32{w.version})
		case k.revisions[w.revision] == int32(i): // skip a write whose revision duplicates that of another write
			numbered = append(numbered, int32(i))
		}
	}
	slices.SortFunc(numbered, func(a, b int32) int { return cmp.Compare(k.writes[a].revision, k.writes[b].revision) })
	for _, w := range numbered {
		k.chain = append(k.chain, k.writes[w].version)
	}
	k.pairChain()
	c.placeAbsentReads(k)
	if len(k.loose) > 0 {
		c.placeLoose(k)
	}
}

// times summarizes the witnesses of a version, which are its writer and its readers. ended is the
// earliest end of any witness, and began is the latest call.
type times struct{ ended, began int64 }

func (c *checker) times(k *key, v int32) times {
	at := times{math.MaxInt64, math.MinInt64}
	add := func(t int32) {
		at.ended, at.began = min(at.ended, c.ends[t]), max(at.began, c.history[t].Call)
	}
	if w := k.versions[v].writer; w != nobody {
		add(w)
	}
	for _, r := range k.versions[v].readers {
		add(r)
	}
	return at
}

// placeLoose finds, for each loose version, the versions of the chain that real time puts before
// and after it, and adds these pairs.
func (c *checker) placeLoose(k *key) {
	n := len(k.chain)
	ended, began := make([]int64, n), make([]int64, n)
	for i, v := range k.chain {
		at := c.times(k, v)
		ended[i], began[i] = at.ended, at.began
	}
	for i := range n - 1 { // make ended[i] the minimum from i on, and began[i] the maximum up to i
		ended[n-2-i] = min(ended[n-2-i], ended[n-1-i])
		began[i+1] = max(began[i+1], began[i])
	}
	for _, row := range k.loose {
		v := row[0]
		t := k.versions[v].writer
		before := sort.Search(n, func(i int) bool { return ended[i] >= c.history[t].Call }) - 1
		k.pairs = append(k.pairs, pair{k.chain[0], v, byBeginning})
		if before > 0 {
			k.pairs = append(k.pairs, pair{k.chain[before], v, byTime})
		}
		after := sort.Search(n, func(i int) bool { return began[i] > c.ends[t] })
		if after > 0 && after < n {
			k.pairs = append(k.pairs, pair{v, k.chain[after], byTime})
		}
	}
}

// placeAbsentReads determines which version each transaction that found the key absent has read:
// the initial version, or one of the deletions.
func (c *checker) placeAbsentReads(k *key) {
	var deletions []int // indexes in the chain of the initial version and of the deletions
	for i, v := range k.chain {
		if i == 0 || c.isDelete(k, v) {
			deletions = append(deletions, i)
		}
	}
	unplaced := false // whether there is a deletion that is not in the chain
	for i := range k.writes {
		w := &k.writes[i]
		unplaced = unplaced ||
			(w.revision == 0 && c.write(k, int32(i)).Kind == Delete && c.history[w.by].Outcome != NotApplied)
	}
	if len(deletions) == 1 && !unplaced {
		for _, t := range k.absent {
			c.readVersion(k, k.chain[0], t)
		}
		return
	}
	place := make([]int, len(k.versions))  // version -> its index in the chain
	ended := make([]int64, len(k.chain)+1) // earliest end of any witness of this or a later version
	began := make([]int64, len(k.chain))   // latest call of any witness of this or an earlier version
	ended[len(k.chain)] = math.MaxInt64
	for i, v := range k.chain {
		at := c.times(k, v)
		ended[i], began[i], place[v] = at.ended, max(at.began, began[max(0, i-1)]), i
	}
	for i := len(k.chain) - 1; i >= 0; i-- {
		ended[i] = min(ended[i], ended[i+1])
	}
	for _, t := range k.absent {
		own := len(k.chain) // index in the chain of the version that t wrote, if any
		for _, made := range c.wrote[t] {
			if made.key == k.number && place[made.version] > 0 {
				own = place[made.version]
			}
		}
		// The reader can only have seen one of deletions[first:last].
		last := max(1, sort.Search(len(deletions), func(i int) bool {
			return deletions[i] >= own || began[deletions[i]] > c.history[t].Return
		}))
		first := sort.Search(last, func(i int) bool { return ended[deletions[i]+1] >= c.history[t].Call })
		if unplaced || (last-first > 1 && own == len(k.chain)) {
			k.unsure = append(k.unsure, t)
			continue
		}
		// Take the last candidate. If the range is empty, the read was stale, and the graph will
		// show that. If t also wrote the key, it must have read the last deletion before its own
		// version.
		c.readVersion(k, k.chain[deletions[last-1]], t)
	}
}

func (c *checker) isDelete(k *key, v int32) bool {
	return c.operation(k.versions[v].writer, k.versions[v].at).Kind == Delete
}
