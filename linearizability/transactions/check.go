package transactions

import (
	"math"
	"time"
)

// nobody stands for the writer of a key's initial version, and for a writer that is not known.
const nobody int32 = -1

// checker holds the state of one check. It refers to transactions and keys by their indexes.
type checker struct {
	model    Model
	history  []Transaction
	keys     []*key
	accesses [][]access // transaction -> operation -> its key
	reads    [][]state  // transaction -> versions that it read
	wrote    [][]state  // transaction -> versions that it made
	seen     []bool     // for each transaction with an unknown outcome, whether a read proves that it took effect
	ends     []int64    // for each transaction, the latest time at which it can have taken effect, in nanoseconds
	found    findings
	reasons  reasons
}

// Check reports whether a history is strictly serializable. Its running time grows about linearly
// with the number of operations.
func Check(h History) Report {
	began := time.Now()
	c := newChecker(h)
	if err := c.usable(); err != nil {
		return Report{
			Verdict:      Undecided,
			Transactions: len(h.Transactions),
			Reasons:      []string{err.Error()},
			Elapsed:      time.Since(began),
		}
	}
	if g := c.graph(); c.searchCycles(g, maxSearchSteps) {
		c.findOrder(g)
	}
	r := c.report()
	r.Elapsed = time.Since(began)
	return r
}

func newChecker(h History) *checker {
	n := len(h.Transactions)
	return &checker{
		model:   h.Model,
		history: h.Transactions,
		seen:    make([]bool, n),
		reads:   make([][]state, n),
		wrote:   make([][]state, n),
	}
}

// graph determines which versions were read and in which order they were written, and derives the
// dependencies between transactions from that.
func (c *checker) graph() *graph {
	c.index()
	switch c.model {
	case Revisions:
		c.revisions()
	case Lists:
		c.lists()
	case Registers:
		c.registers()
	}
	c.setEnds()
	for _, k := range c.keys {
		c.order(k)
	}
	c.orderByAtomicity()
	return c.dependencies()
}

func (c *checker) report() Report {
	r := Report{Transactions: len(c.history), Start: c.start(), Findings: c.found.sorted(), Counts: c.found.counts}
	for t := range c.history {
		if c.applied(int32(t)) {
			r.Judged++
		}
	}
	if r.Judged == 0 {
		c.reasons.add("nothing was checked: no transaction was applied")
	}
	r.Reasons = c.reasons.texts()
	switch {
	case len(r.Findings) > 0:
		r.Verdict = Violation
	case len(r.Reasons) > 0:
		r.Verdict = Undecided
	default:
		r.Verdict = StrictlySerializable
	}
	return r
}

// order finds out in which order the versions of a key were made, as far as that is certain.
func (c *checker) order(k *key) {
	switch c.model {
	case Revisions:
		c.orderRevisions(k)
	case Lists:
		c.orderLists(k)
	case Registers:
		c.orderRegisters(k)
	}
}

// usable returns an error for a history that breaks the rules of its model.
func (c *checker) usable() error {
	if err := c.model.validate(); err != nil {
		return err
	}
	for i := range c.history {
		if err := c.history[i].Validate(c.model); err != nil {
			return err
		}
	}
	return nil
}

// applied reports whether a transaction is known to have taken effect, from its reply or because
// its writes were read.
func (c *checker) applied(t int32) bool {
	return c.history[t].Outcome == Applied || c.seen[t]
}

// setEnds computes c.ends. A transaction with an unknown outcome must have taken effect before any
// transaction that read its writes returned.
func (c *checker) setEnds() {
	c.ends = make([]int64, len(c.history))
	for t := range c.history {
		c.ends[t] = c.history[t].Return
	}
	for _, k := range c.keys {
		for i := range k.versions {
			v := &k.versions[i]
			if v.writer == nobody || !c.seen[v.writer] {
				continue
			}
			for _, r := range v.readers {
				c.ends[v.writer] = min(c.ends[v.writer], c.history[r].Return)
			}
		}
	}
}

func (c *checker) start() int64 {
	first := int64(math.MaxInt64)
	for i := range c.history {
		first = min(first, c.history[i].Call)
	}
	if len(c.history) == 0 {
		return 0
	}
	return first
}
