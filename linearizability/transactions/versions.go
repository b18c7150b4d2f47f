package transactions

// pairChain adds the order of the chain to the pairs.
func (k *key) pairChain() {
	for i := range k.chain[1:] {
		k.pairs = append(k.pairs, pair{k.chain[i], k.chain[i+1], byNumber})
	}
}

// orderByAtomicity derives the order of versions from the atomicity of transactions. Suppose that a
// reader saw one write of a transaction w, but read a different version of another key that w also
// wrote. That version must then be later than the one that w wrote. This adds information only if
// w's version is loose.
func (c *checker) orderByAtomicity() {
	rows := make([]map[int32]int, len(c.keys)) // key -> loose version -> its row
	found := false
	for i, k := range c.keys {
		if len(k.loose) == 0 || c.model == Lists {
			continue // nothing to order; in Lists, elements that were never read come last anyway
		}
		found = true
		rows[i] = map[int32]int{}
		for p, versions := range k.loose {
			for _, v := range versions {
				rows[i][v] = p
			}
		}
	}
	if !found {
		return
	}
	// for each key, its most recent reader plus 1, and the version that it read
	latest := make([]struct{ reader, version int32 }, len(c.keys))
	for i := range c.history {
		t := int32(i)
		for _, read := range c.reads[t] {
			latest[read.key].reader, latest[read.key].version = t+1, read.version
		}
		for _, read := range c.reads[t] {
			writer := c.keys[read.key].versions[read.version].writer
			if writer == nobody {
				continue
			}
			for _, made := range c.wrote[writer] {
				if read := latest[made.key]; read.reader == t+1 && read.version != made.version {
					c.keys[made.key].orderRows(rows[made.key], made.version, read.version)
				}
			}
		}
	}
}

// orderRows adds that one version comes before another one, if the earlier one is loose.
func (k *key) orderRows(rows map[int32]int, earlier, later int32) {
	p, isLoose := rows[earlier]
	q, bothLoose := rows[later]
	switch {
	case !isLoose || later == 0:
	case k.scattered:
		k.pairs = append(k.pairs, pair{earlier, later, byAtomicity})
	case bothLoose && p != q: // a whole row comes before another one
		versions := k.loose[p]
		k.pairs = append(k.pairs, pair{versions[len(versions)-1], k.loose[q][0], byAtomicity})
	}
}
