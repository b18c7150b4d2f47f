package linearizability

import (
	"slices"
)

// matcher finds, for each commit, the write in the history that the commit executed. A write and
// its commit have the same key, kind, input and idempotency key. If several writes are equal in all
// of these, matcher tells them apart by the revision in the reply, then by the receipt, and finally
// by time.
type matcher struct {
	assignment
	model   Model
	history []Operation
	commits []executedCommit
	groups  []*writeGroup
	found   violationLog
	// ambiguous says that some acknowledged writes were assigned only by time, so a different
	// assignment may fit better. uncertain holds the violations that a different assignment might
	// avoid.
	ambiguous bool
	uncertain []string
}

// writeGroup is the writes and commits that are the same in kind, input and idempotency key.
type writeGroup struct {
	writes  []int // in order of call
	commits []int // in order of commit
	byTime  []int // the commits that can be assigned only by time
}

func newMatcher(m Model, history []Operation, commits []executedCommit) *matcher {
	return &matcher{
		assignment: newAssignment(len(history), len(commits)),
		model:      m, history: history, commits: commits, found: newViolationLog(),
	}
}

func (x *matcher) run() {
	x.groupWrites()
	for _, g := range x.groups {
		x.assignCertain(g)
	}
	x.assignByTime()
	for _, g := range x.groups {
		x.assignMismatch(g)
		x.verify(g)
	}
}

func (x *matcher) groupWrites() {
	byID := map[writeID]*writeGroup{}
	groupOf := func(id writeID) *writeGroup {
		if byID[id] == nil {
			byID[id] = &writeGroup{}
			x.groups = append(x.groups, byID[id])
		}
		return byID[id]
	}
	idempotencyKeys := map[string]bool{}
	for i := range x.history {
		if o := &x.history[i]; !o.Kind.reads() {
			idempotencyKeys[o.Input.IdempotencyKey] = true
			g := groupOf(writeID{o.Kind, o.Input})
			g.writes = append(g.writes, i)
		}
	}
	for c := range x.commits {
		id := writeID{x.commits[c].Kind, x.commits[c].Input}
		if !idempotencyKeys[id.input.IdempotencyKey] {
			// a history need not record the idempotency keys of its writes
			id.input.IdempotencyKey = ""
		}
		g := groupOf(id)
		g.commits = append(g.commits, c)
	}
}

// assignCertain assigns each write for which only one commit is possible.
func (x *matcher) assignCertain(g *writeGroup) {
	if len(g.writes) == 1 && len(g.commits) == 1 {
		x.assign(g.writes[0], g.commits[0])
		return
	}
	for _, identifies := range []func(*Operation, int) bool{x.toldRevision, x.toldEntry} {
		for _, w := range g.writes {
			if c, ok := x.onlyCommit(g, w, identifies); ok {
				x.assign(w, c)
			}
		}
	}
}

// onlyCommit returns the commit that the reply to a write identifies. ok is false unless the match
// is unique in both directions: the reply identifies no other commit, and no other reply identifies
// this commit.
func (x *matcher) onlyCommit(g *writeGroup, write int, identifies func(*Operation, int) bool) (commit int, ok bool) {
	matches := func(w, c int) bool {
		return !x.committed(w) && x.fits(&x.history[w], c) && identifies(&x.history[w], c)
	}
	for _, c := range g.commits {
		if !x.unexplained(c) || !matches(write, c) {
			continue
		}
		if ok {
			return 0, false
		}
		commit, ok = c, true
	}
	// A write may have been refused by a mere read, without a commit of its own. Its receipt may
	// then name the entry of an equal write that has no receipt.
	mayBeRead := x.history[write].Outcome == NotApplied
	shared := ok && slices.ContainsFunc(g.writes, func(other int) bool {
		o := &x.history[other]
		return other != write &&
			(matches(other, commit) || (mayBeRead && !x.committed(other) && !o.hasReceipt() && x.fits(o, commit)))
	})
	return commit, ok && !shared
}

// toldRevision reports whether the reply has the write's revision. It ignores the commit, because
// fits has already compared the revisions.
func (x *matcher) toldRevision(o *Operation, _ int) bool {
	return x.model != Register && o.Output.Result == OK && o.Output.Revision != 0
}

// toldEntry reports whether the receipt names the log entry of the commit. An entry can hold
// several operations. A receipt with index 1 from a higher-numbered shard also matches: a shard
// that was split off answers repeats of writes that its parent executed, and attributes them to its
// first state, which has index 1.
func (x *matcher) toldEntry(o *Operation, commit int) bool {
	c := x.commits[commit]
	if !o.hasReceipt() {
		return false
	}
	return (o.Receipt.Shard == c.Shard && o.Receipt.Index == c.Index) ||
		(o.Receipt.Shard > c.Shard && o.Receipt.Index == 1)
}

// hasReceipt reports whether the reply says where the operation was executed.
func (o *Operation) hasReceipt() bool {
	return o.Outcome != Unknown && o.Receipt != nil && o.Receipt.Index != 0
}

// fits reports whether the reply, if there is one, is the output of the commit.
func (x *matcher) fits(o *Operation, commit int) bool {
	if o.Outcome == Unknown {
		return true
	}
	out := x.commits[commit].Output
	noRevision := x.model == Register || (o.Kind == Delete && o.Output.Result == OK && o.Output.Revision == 0)
	return o.Output.Result == out.Result && (noRevision || o.Output.Revision == out.Revision)
}

// maxRounds limits how often assignByTime repeats.
const maxRounds = 4

// assignByTime assigns the remaining commits by the times of the writes. An assignment in one group
// narrows the possible times in all other groups, so with several groups it runs several rounds,
// each with better bounds.
func (x *matcher) assignByTime() {
	var open []*writeGroup
	for _, g := range x.groups {
		g.byTime = filter(g.commits, x.unexplained)
		if len(g.byTime) == 0 {
			continue
		}
		open = append(open, g)
		// Writes without a reply are interchangeable, so the choice between them makes no
		// difference.
		x.ambiguous = x.ambiguous ||
			slices.ContainsFunc(g.writes, func(w int) bool {
				return !x.committed(w) && x.history[w].Outcome != Unknown
			})
	}
	for round := range maxRounds {
		for _, g := range open {
			if round > 0 {
				x.unassignByTime(g)
			}
			x.assignGroupByTime(g)
		}
		if len(open) < 2 || !x.ambiguous {
			return
		}
	}
}

func (x *matcher) unassignByTime(g *writeGroup) {
	for _, c := range g.byTime {
		x.unassign(c)
	}
}

// assignGroupByTime goes through the commits in order. For each commit, it picks the write that
// returned first among those that the commit can have executed; writes without a reply come last.
// For a single group, this greedy choice is optimal.
func (x *matcher) assignGroupByTime(g *writeGroup) {
	bounds := x.gapBounds()
	for _, c := range g.byTime {
		best := -1
		for _, w := range g.writes {
			o := &x.history[w]
			possible := !x.committed(w) && x.fits(o, c) && (!o.hasReceipt() || x.toldEntry(o, c)) &&
				o.Call <= bounds.earliestReturn[c+1] && o.Return >= bounds.latestCall[c]
			if possible && (best < 0 || o.Return < x.history[best].Return) {
				best = w
			}
		}
		if best >= 0 {
			x.assign(best, c)
		}
	}
}

// assignMismatch pairs the only unassigned acknowledged write of a group with the only unassigned
// commit, although the reply does not fit. The single violation "the reply differs" is more helpful
// than two violations, one for a write without a commit and one for a commit without a write.
func (x *matcher) assignMismatch(g *writeGroup) {
	if x.ambiguous {
		return
	}
	writes := filter(g.writes, func(w int) bool { return !x.committed(w) && x.history[w].Output.Result == OK })
	commits := filter(g.commits, x.unexplained)
	if len(writes) == 1 && len(commits) == 1 {
		x.assign(writes[0], commits[0])
	}
}

func filter(list []int, keep func(int) bool) (kept []int) {
	for _, i := range list {
		if keep(i) {
			kept = append(kept, i)
		}
	}
	return kept
}

// assignment pairs the writes of a history with the commits that executed them. Writes and commits
// are given by their indexes.
type assignment struct {
	commits []int // by write: index of its commit + 1; 0: none
	writes  []int // by commit: index of its write + 1; 0: none
}

func newAssignment(writes, commits int) assignment {
	return assignment{make([]int, writes), make([]int, commits)}
}

func (a *assignment) assign(write, commit int) {
	a.commits[write], a.writes[commit] = commit+1, write+1
}

// unassign separates a commit from its write, if it has one.
func (a *assignment) unassign(commit int) {
	if write, ok := a.writeOf(commit); ok {
		a.commits[write], a.writes[commit] = 0, 0
	}
}

func (a *assignment) writeOf(commit int) (write int, ok bool) {
	return a.writes[commit] - 1, a.writes[commit] != 0
}

// committed reports whether the write has a commit.
func (a *assignment) committed(write int) bool { return a.commits[write] != 0 }

// unexplained reports whether the commit has no write.
func (a *assignment) unexplained(commit int) bool { return a.writes[commit] == 0 }
