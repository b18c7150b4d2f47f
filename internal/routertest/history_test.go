package routertest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// record is a single operation or a transaction, with the replies to all calls that have sent it.
type record struct {
	call    call
	began   instant
	after   *record // the previous operation of the same batch on the same key
	replies []reply

	writeID        wire.WriteID
	idempotencyKey string
}

// reply is how one call of a record has ended.
type reply struct {
	ended instant
	// failure is set unless the call has learned what the operation or the transaction did.
	failure   *client.Error
	succeeded bool
	replayed  bool
	results   []result
}

// listing is a listing, a count or the deletion of a prefix.
type listing struct {
	call         call
	began, ended instant
	items        []client.Item
	count        int
	err          error
}

// stepsOfRecords turns operations and transactions into steps.
func (m *model) stepsOfRecords(records []*record) (steps []*step) {
	last := map[*record]*step{} // the last step that is known to be done, up to this record of a batch
	for _, r := range records {
		last[r] = last[r.after]
		var answers []reply
		isUnknown := false
		for _, p := range r.replies {
			switch {
			case p.failure == nil:
				answers = append(answers, p)
			case p.failure.Outcome == wire.Unknown:
				isUnknown = true
			case p.failure.Code == wire.CodeNotANumber || p.failure.Code == wire.CodeNumberRange:
				steps = append(steps, m.refusedTransaction(r, p))
			}
		}
		if len(answers) > 0 || isUnknown {
			s := m.execution(r, answers)
			s.after = last[r]
			if !s.isOptional {
				last[r] = s
			}
			steps = append(steps, s)
		}
	}
	return steps
}

// execution returns the step in which a record is executed. All answers must describe that one
// execution. Without answers, the outcome is unknown.
func (m *model) execution(r *record, answers []reply) *step {
	s := &step{began: r.began, ended: never, keys: r.call.keys(), describe: r.String, isOptional: len(answers) == 0}
	for _, p := range answers {
		s.ended = min(s.ended, p.ended)
		s.isRead = s.isRead || p.showsNoChange(&r.call)
	}
	s.apply = func(st *state, _ instant) bool {
		list, succeeded, refusals := m.branch(st, &r.call)
		if len(refusals) > 0 || m.hasOverdueKey(st, r.call.keysSeen(list), r.began) ||
			slices.ContainsFunc(answers, func(p reply) bool { return p.succeeded != succeeded }) {
			return false
		}
		next := *st
		for i, o := range list {
			want, ok := m.execute(&next, o, r.began)
			if !ok || slices.ContainsFunc(answers, func(p reply) bool { return !p.results[i].admits(want) }) {
				return false
			}
			if changed := &next[o.Key]; changed.version != st[o.Key].version {
				changed.changedAfter = max(changed.changedAfter, r.began)
			}
		}
		isUseful := !s.isOptional || next != *st
		*st = next
		return isUseful
	}
	return s
}

func (m *model) refusedTransaction(r *record, p reply) *step {
	return read(r.began, p.ended, r.call.keys(), r.String, func(s *state) bool {
		_, _, refusals := m.branch(s, &r.call)
		return slices.Contains(refusals, p.failure.Code)
	})
}

// read returns a step that requires a condition to hold at some moment.
func read(began, ended instant, keys keySet, describe func() string, holds func(*state) bool) *step {
	apply := func(s *state, _ instant) bool { return holds(s) }
	return &step{began: began, ended: ended, keys: keys, describe: describe, apply: apply, isRead: true}
}

func (p reply) showsNoChange(c *call) bool {
	for i, o := range c.branch(p.succeeded) {
		if o.Kind != get && p.results[i].code == "" {
			return false
		}
	}
	return true
}

func (c *call) branch(succeeded bool) []operation {
	if succeeded {
		return c.Operations
	}
	return c.Else
}

func (c *call) keys() keySet { return c.keysSeen(c.Operations) | c.keysSeen(c.Else) }

// keysSeen returns the keys of the comparisons and of one branch.
func (c *call) keysSeen(branch []operation) (keys keySet) {
	for _, o := range branch {
		keys |= keySetOf(o.Key)
	}
	for _, compare := range c.Compare {
		keys |= keySetOf(compare.Key)
	}
	return keys
}

// stepsOfWitness requires that each change is made before the witness gets the change. It also
// lets keys expire.
func (m *model) stepsOfWitness() (steps []*step) {
	for key, versions := range m.versions {
		for i := 1; i < len(versions); i++ {
			v := versions[i]
			describe := func() string { return fmt.Sprintf("the witness gets version %d of key %d: %v", i, key, v) }
			s := read(v.seen, v.seen, keySetOf(key), describe, func(s *state) bool { return s[key].version >= i })
			steps = append(steps, s)
		}
		expire := func(s *state, latest instant) bool {
			if s[key].expires == 0 || s[key].expires > latest {
				return false
			}
			_, ok := m.remove(s, key, wire.EventExpired)
			return ok
		}
		describe := func() string { return fmt.Sprintf("key %d may expire", key) }
		steps = append(steps, anyNumberOfTimes(0, never, key, describe, expire))
	}
	return steps
}

func anyNumberOfTimes(began, ended instant, key int, describe func() string, apply func(*state, instant) bool) *step {
	return &step{
		began: began, ended: ended, keys: keySetOf(key), describe: describe, apply: apply,
		isOptional: true, isRepeatable: true,
	}
}

func (m *model) stepsOfListing(l *listing) ([]*step, error) {
	var keys keySet
	for _, line := range m.lines(l.call.Listing) {
		keys |= line.keys
	}
	switch {
	case l.call.Kind == deletePrefixCall:
		return m.stepsOfDeletion(l, keys), nil
	case l.err != nil:
		return nil, nil
	case l.call.Kind == listCall:
		return m.stepsOfItems(l)
	case !l.call.Listing.Snapshot:
		return []*step{read(l.ended, l.ended, keys, l.String, func(s *state) bool {
			always, ever, _ := m.countSince(s, keys, l.began)
			return always <= l.count && l.count <= ever
		})}, nil
	}
	return []*step{read(l.began, l.ended, keys, l.String, func(s *state) bool {
		return m.count(s, keys) == l.count && !m.hasOverdueKey(s, keys, l.began)
	})}, nil
}

// countSince counts the keys that have existed all the time and at some time, and their deletions,
// from the last versions that the witness had at the given time up to the state s.
func (m *model) countSince(s *state, keys keySet, since instant) (always, ever, deletions int) {
	for key := range keys.all {
		wasPresent, wasAbsent := false, false
		for _, v := range slices.Backward(m.versions[key][:s[key].version+1]) {
			wasPresent, wasAbsent = wasPresent || v.exists(), wasAbsent || !v.exists()
			if v.seen < since {
				break
			}
			if v.kind == wire.EventDeleted {
				deletions++
			}
		}
		if wasPresent {
			ever++
		}
		if !wasAbsent {
			always++
		}
	}
	return always, ever, deletions
}

// stepsOfDeletion lets the deletion of a prefix remove its keys. If the deletion is complete, each
// of these keys must have been absent at some moment.
func (m *model) stepsOfDeletion(l *listing, keys keySet) (steps []*step) {
	ended := l.ended
	if l.err != nil {
		ended = never
	}
	for key := range keys.all {
		steps = append(steps, anyNumberOfTimes(l.began, ended, key, l.String, func(s *state, _ instant) bool {
			_, ok := m.remove(s, key, wire.EventDeleted)
			return ok
		}))
		if l.err == nil {
			isAbsent := func(s *state) bool { return !m.current(s, key).exists() }
			steps = append(steps, read(l.began, l.ended, keySetOf(key), l.String, isAbsent))
		}
	}
	return append(steps, read(l.ended, l.ended, keys, l.String, func(s *state) bool {
		_, _, deletions := m.countSince(s, keys, l.began)
		return l.count <= deletions
	}))
}

// stepsOfItems returns a read for each line that a listing has, and for each key that the listing
// has passed over. The reads of a snapshot listing form one step.
func (m *model) stepsOfItems(l *listing) (steps []*step, err error) {
	o, items := l.call.Listing, l.items
	expect := func(keys keySet, holds func(*state) bool) {
		steps = append(steps, read(l.began, l.ended, keys, l.String, holds))
	}
	for _, line := range m.lines(o) {
		if o.Limit > 0 && len(l.items)-len(items) == o.Limit {
			break
		}
		if len(items) == 0 || items[0].Key != line.name || items[0].IsPrefix != line.isPrefix {
			for key := range line.keys.all {
				expect(keySetOf(key), func(s *state) bool { return !m.current(s, key).exists() })
			}
			continue
		}
		item := items[0]
		items = items[1:]
		expect(line.keys, func(s *state) bool { return m.shows(s, line, item, l) })
	}
	if len(items) > 0 {
		return nil, fmt.Errorf("%q is out of order, not selected or beyond the limit in: %v", items[0].Key, l)
	}
	if o.Snapshot && len(steps) > 0 {
		return []*step{m.atOneMoment(l, steps)}, nil
	}
	return steps, nil
}

func (m *model) shows(s *state, line line, item client.Item, l *listing) bool {
	if line.isPrefix {
		return m.count(s, line.keys) > 0
	}
	seen := resultOfItem(item)
	if l.call.Listing.KeysOnly && len(item.Value) == 0 {
		seen.value = nil
	}
	return seen.admits(m.row(s, slices.Index(m.keys, line.name))) && !m.hasOverdueKey(s, line.keys, l.began)
}

func (m *model) atOneMoment(l *listing, reads []*step) *step {
	var keys keySet
	for _, r := range reads {
		keys |= r.keys
	}
	return read(l.began, l.ended, keys, l.String, func(s *state) bool {
		return !m.hasOverdueKey(s, keys, l.began) &&
			!slices.ContainsFunc(reads, func(r *step) bool { return !r.apply(s, l.ended) })
	})
}

func (l *listing) String() string {
	return fmt.Sprintf("%s %+v at server %d: items %.60v, count %d, error %v",
		l.call.Kind, l.call.Listing, l.call.Server, l.items, l.count, l.err)
}

func (r *record) String() string {
	c := r.call
	text := fmt.Sprintf("%s at server %d: %v", c.Kind, c.Server, c.Operations)
	if len(c.Compare) > 0 {
		text += fmt.Sprintf(" if %v else %v", c.Compare, c.Else)
	}
	for _, p := range r.replies {
		if p.failure != nil {
			text += fmt.Sprintf(" => %v", p.failure)
		} else {
			text += fmt.Sprintf(" => succeeded %t, replayed %t, %v", p.succeeded, p.replayed, p.results)
		}
	}
	return text
}

func (o operation) String() string {
	return fmt.Sprintf("(%s key %d%s)", o.Kind, o.Key, details(
		"value", fmt.Sprintf("%.20s", o.value), "by", o.By, "min", o.min, "max", o.max, "if", o.Condition,
		"revision", o.revision, "expiry", o.Expiry, "is deadline", o.IsDeadline))
}

func (c comparison) String() string {
	return fmt.Sprintf("(key %d %s%s)", c.Key, c.Relation,
		details("value", fmt.Sprintf("%.20s", c.value), "revision", c.revision, "number", c.number))
}

func (r result) String() string {
	if !r.isKnown {
		return "(not kept)"
	}
	return fmt.Sprintf("(result%s)", details(
		"code", r.code, "revision", r.revision, "value", fmt.Sprintf("%.20s", valueOf(r.value)),
		"created", valueOf(r.created), "expires", valueOf(r.expires), "deadline", valueOf(r.deadline)))
}

func valueOf[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}
	return value
}

// details formats pairs of a name and a value, and leaves out zero values.
func details(pairs ...any) string {
	var text strings.Builder
	for pair := range slices.Chunk(pairs, 2) {
		if !reflect.ValueOf(pair[1]).IsZero() {
			fmt.Fprintf(&text, ", %v %v", pair[0], pair[1])
		}
	}
	return text.String()
}
