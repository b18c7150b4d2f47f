package transactions

import "fmt"

// key has all writes of one key, and the versions that they made.
type key struct {
	name    string
	number  int32
	writes  []write
	byValue map[string]candidates
	// versions holds the versions of the key, which are referred to by index. Version 0 is the
	// initial state: absent, or an empty list.
	versions []version
	// chain lists the versions whose order is known, beginning with the initial version. loose
	// holds the versions whose position is not known. They are grouped into rows; a row is a
	// sequence of versions that directly follow each other. A row comes after the whole chain or,
	// if scattered is set, possibly between two versions of the chain.
	chain     []int32
	loose     [][]int32
	scattered bool
	pairs     []pair

	revisions map[uint64]int32 // revision -> write; only in the model Revisions
	absent    []int32          // readers that found the key absent
	unsure    []int32          // the readers in absent for which it is not known which deletion they saw
}

// write is one operation that writes.
type write struct {
	by       int32  // index of the transaction
	at       int32  // index of the operation in the transaction
	revision uint64 // 0 if not known
	version  int32  // the version that the write created; 0 if none
	replaced bool   // a later write of the same transaction replaced it
}

// candidates are the writes of one value to one key.
type candidates struct {
	first    int32 // index of the first write
	unknown  int32 // the last write of unknown outcome; -1: none
	count    int32
	unknowns int32
}

// version is one state of a key.
type version struct {
	writer  int32 // transaction, or nobody
	at      int32 // operation of the writer
	readers []int32
}

// pair says that one version comes before another one, with or without others between them.
type pair struct {
	earlier, later int32
	why            evidence
}

// evidence says how the order of two versions is known.
type evidence uint8

const (
	byNumber    evidence = iota // from their revisions, or their positions in a list
	byOverwrite                 // a transaction read the earlier one and wrote the later one
	byBeginning                 // the earlier one is the initial version
	byNeighbors                 // the earlier one ends the chain, whose versions directly follow the initial version
	// a transaction that read or wrote the earlier one ended before one that read or wrote the
	// later one began
	byTime
	byAtomicity // a transaction read the later one, and also saw other writes of the earlier one's writer
)

// state is one version of one key.
type state struct{ key, version int32 }

// access holds the key of an operation, and the index of the transaction's previous operation on
// that key, or -1 if there is none.
type access struct{ key, before int32 }

func (c *checker) operation(t, at int32) *Operation { return &c.history[t].Operations[at] }

func (c *checker) write(k *key, w int32) *Operation {
	return c.operation(k.writes[w].by, k.writes[w].at)
}

// index numbers the keys and collects their writes. Only a transaction's last write to a key
// creates a version. In the model Lists every write does, because a list shows all appended
// elements.
func (c *checker) index() {
	numbers := map[string]int32{}
	c.accesses = make([][]access, len(c.history))
	latest := []struct{ by, at int32 }{} // key -> its latest operation
	for t := range c.history {
		all := c.history[t].Operations
		c.accesses[t] = make([]access, len(all))
		for at := range all {
			o := &all[at]
			number, known := numbers[o.Key]
			if !known {
				number = int32(len(c.keys))
				numbers[o.Key] = number
				k := &key{name: o.Key, number: number, byValue: map[string]candidates{}}
				k.versions = []version{{writer: nobody}}
				k.chain = []int32{0}
				c.keys = append(c.keys, k)
				latest = append(latest, struct{ by, at int32 }{by: nobody})
			}
			before := int32(-1)
			if latest[number].by == int32(t) {
				before = latest[number].at
			}
			latest[number].by, latest[number].at = int32(t), int32(at)
			c.accesses[t][at] = access{number, before}
			if o.Kind != Read {
				c.keys[number].addWrite(c.history[t].Outcome, o, int32(t), int32(at))
			}
		}
	}
	for _, k := range c.keys {
		for i := range k.writes {
			if w := &k.writes[i]; !w.replaced || c.model == Lists {
				w.version = int32(len(k.versions))
				k.versions = append(k.versions, version{writer: w.by, at: w.at})
				c.wrote[w.by] = append(c.wrote[w.by], state{k.number, w.version})
			}
		}
	}
}

func (k *key) addWrite(outcome Outcome, o *Operation, t, at int32) {
	number := int32(len(k.writes))
	if number > 0 && k.writes[number-1].by == t {
		k.writes[number-1].replaced = true
	}
	k.writes = append(k.writes, write{by: t, at: at, revision: o.Revision})
	if o.Kind == Delete {
		return
	}
	same, known := k.byValue[o.Value]
	if !known {
		same = candidates{first: number, unknown: -1}
	}
	same.count++
	if outcome == Unknown {
		same.unknown = number
		same.unknowns++
	}
	k.byValue[o.Value] = same
}

// readWrite records that operation at of transaction t read the value of the write w. It reports an
// anomaly if that value should not have been visible.
func (c *checker) readWrite(k *key, w, t, at int32) {
	from, read := &k.writes[w], c.operation(t, at)
	writer := from.by
	if c.history[writer].Outcome == Unknown {
		c.seen[writer] = true
	}
	switch {
	case writer == t:
		c.found.add(c, Internal, []int32{t}, func(name names) string {
			return fmt.Sprintf("%s %s before it wrote that", name(t), c.did(read))
		})
	case c.history[writer].Outcome == NotApplied:
		c.found.add(c, AbortedRead, []int32{writer, t}, func(name names) string {
			return fmt.Sprintf("%s %s, which %s wrote, but %s was not applied",
				name(t), c.did(read), name(writer), name(writer))
		})
	case from.replaced:
		c.found.add(c, IntermediateRead, []int32{writer, t}, func(name names) string {
			return fmt.Sprintf("%s %s, but %s replaced that before it ended", name(t), c.did(read), name(writer))
		})
	default:
		c.readVersion(k, from.version, t)
	}
}

// readVersion notes which version of a key a transaction read.
func (c *checker) readVersion(k *key, v, t int32) {
	k.versions[v].readers = append(k.versions[v].readers, t)
	c.reads[t] = append(c.reads[t], state{k.number, v})
}

func (c *checker) reportUnwritten(t, at int32) {
	c.found.add(c, UnwrittenRead, []int32{t}, func(name names) string {
		return fmt.Sprintf("%s %s, but nobody wrote that. Each key starts absent: if it had this value before, "+
			"the history must begin with a write of it", name(t), c.did(c.operation(t, at)))
	})
}

// eachRead calls yield for the first read of each key in each applied transaction, unless the
// transaction wrote the key before. It checks all other reads against the transaction's previous
// operation on the key.
func (c *checker) eachRead(yield func(k *key, t, at int32)) {
	for i := range c.history {
		t := int32(i)
		if c.history[t].Outcome != Applied {
			continue
		}
		for at, a := range c.accesses[t] {
			switch {
			case c.operation(t, int32(at)).Kind != Read:
			case a.before < 0:
				yield(c.keys[a.key], t, int32(at))
			default:
				c.checkInternal(t, a.before, int32(at))
			}
		}
	}
}

// checkInternal compares a read with the last operation of the same transaction on the same key.
func (c *checker) checkInternal(t, before, at int32) {
	known, read := c.operation(t, before), c.operation(t, at)
	absent := known.Absent || known.Kind == Delete
	if absent == read.Absent && known.Value == read.Value && (known.Kind != Read || known.Revision == read.Revision) {
		return
	}
	c.found.add(c, Internal, []int32{t}, func(name names) string {
		return name(t) + " " + c.did(known) + " and then " + c.did(read)
	})
}
