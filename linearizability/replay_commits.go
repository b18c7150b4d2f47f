package linearizability

import (
	"cmp"
	"fmt"
	"slices"
)

// attachCommits adds the commits to the parts of their keys, in order of execution and without
// duplicates.
func attachCommits(byKey map[string]*part, commits []Commit) {
	s := splitter{byKey: byKey}
	sorted := slices.Clone(commits)
	slices.SortStableFunc(sorted, func(a, b Commit) int { return compareLogPositions(&a, &b) })
	var last *Commit
	for i := range sorted {
		c := &sorted[i]
		p := s.of(c.Key)
		switch {
		case last == nil || compareLogPositions(last, c) != 0:
			p.commits = append(p.commits, *c)
			last = c
		case *last != *c: // equal ones are the same commit, recorded by several replicas
			p.commitViolations = append(p.commitViolations,
				fmt.Sprintf("two replicas executed different writes at one position of the log: %s and %s", last, c))
		}
	}
	for _, p := range byKey {
		p.orderByEpoch()
	}
}

func compareLogPositions(a, b *Commit) int {
	return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Position, b.Position))
}

// orderByEpoch orders the commits of a key that has moved between shards.
func (p *part) orderByEpoch() {
	slices.SortStableFunc(p.commits, func(a, b Commit) int { return cmp.Compare(a.Epoch, b.Epoch) })
	var last *Commit
	for i := range p.commits {
		c := &p.commits[i]
		if c.Output.Result == "" {
			continue
		}
		if last != nil && last.Epoch == c.Epoch && last.Shard != c.Shard {
			p.commitViolations = append(p.commitViolations,
				fmt.Sprintf("two shards executed writes of the key in one epoch: %s and %s", last, c))
		}
		last = c
	}
}

// executedCommit is a commit that read or changed its key, with the state of the key after it.
type executedCommit struct {
	*Commit
	after state
}

// commitChecker executes the commits of one key, in their order, and checks that each did what the
// model says.
type commitChecker struct {
	model           Model
	state           state // always exact, because the revisions of commits are known
	highestRevision uint64
	first           map[string]*Commit // for each idempotency key, the commit that was executed
	executed        []executedCommit
	violations      []string
}

func checkCommits(m Model, commits []Commit) *commitChecker {
	a := &commitChecker{model: m, state: state{exact: true}, first: map[string]*Commit{}}
	for i := range commits {
		if c := &commits[i]; c.Output.Result != "" && !a.repeated(c) {
			a.execute(c)
		}
	}
	return a
}

func (a *commitChecker) violation(format string, args ...any) {
	a.violations = append(a.violations, fmt.Sprintf(format, args...))
}

// repeated reports whether the commit only returned the result of an earlier one with the same
// idempotency key.
func (a *commitChecker) repeated(c *Commit) bool {
	key := c.Input.IdempotencyKey
	if key == "" {
		return false
	}
	first := a.first[key]
	switch {
	case c.Replayed && first == nil:
		a.violation("replayed, but never executed before: %s", c)
	case c.Replayed && (first.Kind != c.Kind || first.Input != c.Input || first.Output != c.Output):
		a.violation("replayed with another request or result: %s and then %s", first, c)
	case !c.Replayed && first != nil:
		a.violation("executed twice under one idempotency key: %s and again %s", first, c)
	case !c.Replayed:
		a.first[key] = c
	}
	return c.Replayed
}

func (a *commitChecker) execute(c *Commit) {
	o := c.operation()
	ok, next := a.model.step(a.state, &o)
	if !ok {
		a.violation("the commit contradicts the model: %s, where the key was %s", c, a.state)
	}
	if c.changed() {
		if ok && a.model != Register {
			a.checkRevision(c)
		}
		if !ok { // continue from the state that the replicas actually have
			next = state{present: c.Kind != Delete, value: written(&o), least: c.Output.Revision, exact: true}
		}
		a.state = next
	}
	a.executed = append(a.executed, executedCommit{c, a.state})
}

func (a *commitChecker) checkRevision(c *Commit) {
	switch {
	case c.Output.Revision == 0:
		a.violation("a commit without its revision: %s", c)
	case c.Output.Revision <= a.highestRevision:
		a.violation("the revision does not grow: %s, after revision %d", c, a.highestRevision)
	}
	a.highestRevision = max(a.highestRevision, c.Output.Revision)
}
