package routertest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// instant is a time in nanoseconds since 1970.
type instant int64

func instantOf(t time.Time) instant {
	if t.IsZero() {
		return 0
	}
	return instant(t.UnixNano())
}

func (i instant) String() string {
	if i == never {
		return "never"
	}
	return time.Unix(0, int64(i)).UTC().Format("04:05.000000")
}

// version is the state of a key after one change. Version 0 of each key is the zero value.
type version struct {
	kind     string // wire.EventPut, wire.EventDeleted or wire.EventExpired
	value    string
	revision uint64
	ttl      time.Duration // what was left of it when the change was sent
	deadline instant
	seen     instant // when the witness got the change
}

func (v version) exists() bool { return v.kind == wire.EventPut }

// number returns the value as a number. An absent key counts as 0.
func (v version) number() (number int64, isNumber bool) {
	if !v.exists() {
		return 0, true
	}
	number, err := strconv.ParseInt(v.value, 10, 64)
	return number, err == nil
}

func (v version) String() string {
	text := fmt.Sprintf("%s %.20q, revision %d", v.kind, v.value, v.revision)
	if v.deadline != 0 {
		text += fmt.Sprint(", deadline ", v.deadline)
	} else if v.ttl != 0 {
		text += fmt.Sprint(", ttl ", v.ttl)
	}
	return fmt.Sprint(text, ", seen at ", v.seen)
}

// state is the state of all keys.
type state [maxKeys]keyState

type keyState struct {
	version int // index into the versions of the key
	// expires is the earliest time at which the key may expire, or 0 if the key must not expire.
	expires instant
	// changedAfter is a time before which the key cannot have reached this version.
	changedAfter instant
}

// model is the specification of a store that runs one call after the other. A model cannot predict
// revisions, so it takes them from the versions that the witness has recorded. A write is possible
// only if it produces the next of these versions.
type model struct {
	keys     []string
	versions [][]version // for each key
}

func (m *model) current(s *state, key int) version { return m.versions[key][s[key].version] }

// advance moves a key to its next version. It returns the zero value if there is none.
func (m *model) advance(s *state, key int) version {
	if s[key].version+1 == len(m.versions[key]) {
		return version{}
	}
	s[key].version++
	return m.current(s, key)
}

// result is the result of an operation, as far as a client has learned it.
type result struct {
	isKnown  bool
	code     wire.Code
	revision uint64  // 0 if it is not reported
	value    *string // nil if it is not reported, as are the following fields
	created  *bool
	expires  *bool
	deadline *instant
}

// admits reports whether the result that a client has seen agrees with the result of the model.
func (r result) admits(model result) bool {
	if !r.isKnown {
		return true
	}
	hasRevision := r.revision != 0 || r.code == wire.CodePreconditionFailed
	return r.code == model.code && (!hasRevision || r.revision == model.revision) &&
		agree(r.value, model.value) && agree(r.created, model.created) &&
		agree(r.expires, model.expires) && agree(r.deadline, model.deadline)
}

func agree[T comparable](seen, model *T) bool {
	return seen == nil || (model != nil && *seen == *model)
}

// row returns the result of a get.
func (m *model) row(s *state, key int) result {
	v := m.current(s, key)
	if !v.exists() {
		return result{code: wire.CodeNotFound}
	}
	return result{revision: v.revision, value: &v.value, expires: new(s[key].expires != 0), deadline: &v.deadline}
}

// execute executes an operation whose call began at the given time. It reports false if the
// operation makes a change that is not the next version of the key.
func (m *model) execute(s *state, o operation, began instant) (result, bool) {
	old := m.current(s, o.Key)
	switch {
	case !(comparison{Relation: o.Condition, revision: o.revision}).holds(old):
		refusal := result{code: wire.CodePreconditionFailed}
		if old.exists() {
			refusal.revision = old.revision
		}
		return refusal, true
	case o.Kind == get:
		return m.row(s, o.Key), true
	case o.Kind == put:
		r, ok := m.store(s, o, o.value, began)
		r.created = new(!old.exists())
		return r, ok
	case o.Kind == increment:
		return m.increment(s, o, began)
	case !old.exists():
		return result{code: wire.CodeNotFound}, true
	case o.Kind == setExpiry:
		return m.store(s, o, old.value, began)
	}
	return m.remove(s, o.Key, wire.EventDeleted)
}

func (m *model) remove(s *state, key int, kind string) (result, bool) {
	next := m.advance(s, key)
	s[key].expires = 0
	return result{revision: next.revision}, next.kind == kind
}

// store stores a value with the expiry of the operation.
func (m *model) store(s *state, o operation, value string, began instant) (result, bool) {
	next := m.advance(s, o.Key)
	s[o.Key].expires = instantOf(o.deadline)
	if o.Expiry != 0 && !o.IsDeadline {
		// The clock of a shard counts whole milliseconds.
		s[o.Key].expires = began + instant(o.Expiry-time.Millisecond)
	}
	hasTTL := next.ttl <= o.Expiry && next.seen+instant(next.ttl+time.Millisecond) >= s[o.Key].expires
	hasExpiry := next.deadline == instantOf(o.deadline) && (o.IsDeadline || hasTTL)
	return m.row(s, o.Key), next.exists() && next.value == value && hasExpiry
}

func (m *model) increment(s *state, o operation, began instant) (result, bool) {
	old := m.current(s, o.Key)
	sum, refusal := o.sum(old)
	if refusal != "" {
		return result{code: refusal}, true
	}
	value := strconv.FormatInt(sum, 10)
	if !old.exists() {
		return m.store(s, o, value, began)
	}
	next := m.advance(s, o.Key)
	return m.row(s, o.Key), next.exists() && next.value == value && next.deadline == old.deadline
}

// sum returns the sum of an increment, or the code with which the increment is refused.
func (o operation) sum(old version) (int64, wire.Code) {
	number, isNumber := old.number()
	sum := number + o.By
	switch {
	case !isNumber:
		return 0, wire.CodeNotANumber
	case o.IsBounded && (sum < o.min || sum > o.max):
		return 0, wire.CodeNumberRange
	}
	return sum, ""
}

func (c comparison) holds(v version) bool {
	number, isNumber := v.number()
	switch c.Relation {
	case isAbsent:
		return !v.exists()
	case isPresent:
		return v.exists()
	case hasRevision:
		return v.exists() && v.revision == c.revision
	case hasValue:
		return v.exists() && v.value == c.value
	case isGreater:
		return isNumber && number > c.number
	case isLess:
		return isNumber && number < c.number
	}
	return true
}

// branch returns the operations that a transaction executes, and the codes with which these
// operations refuse the whole transaction. A single operation is a branch that refuses nothing.
func (m *model) branch(s *state, c *call) (list []operation, succeeded bool, refusals []wire.Code) {
	list, succeeded = c.Operations, true
	for _, compare := range c.Compare {
		if !compare.holds(m.current(s, compare.Key)) {
			list, succeeded = c.Else, false
		}
	}
	for _, o := range list {
		if c.Kind == transactionCall && o.Kind == increment {
			if _, refusal := o.sum(m.current(s, o.Key)); refusal != "" {
				refusals = append(refusals, refusal)
			}
		}
	}
	return list, succeeded, refusals
}

// hasOverdueKey reports whether one of the keys still exists although a call that began at the
// given time must not find that key. A key that has expired at its deadline shows that this
// deadline has passed for the other keys, too. So does a key that was written by a later call.
func (m *model) hasOverdueKey(s *state, keys keySet, began instant) bool {
	now, firstDeadline := began, never
	for key := range keys.all {
		now = max(now, s[key].changedAfter)
		switch v := m.current(s, key); {
		case v.kind == wire.EventExpired:
			now = max(now, m.versions[key][s[key].version-1].deadline)
		case v.exists() && v.deadline != 0:
			firstDeadline = min(firstDeadline, v.deadline)
		}
	}
	return firstDeadline <= now
}

// line is what a listing shows for one key, or for the group of keys that have a common prefix.
type line struct {
	name     string
	isPrefix bool
	keys     keySet
}

// lines returns the lines that a listing without a limit has if all keys exist.
func (m *model) lines(o client.ListOptions) (lines []line) {
	for key, name := range m.keys {
		rest, hasPrefix := strings.CutPrefix(name, o.Prefix)
		if !hasPrefix || name < o.Start || (o.End != "" && name >= o.End) {
			continue
		}
		next := line{name: name, keys: keySetOf(key)}
		if group, _, found := strings.Cut(rest, o.Delimiter); found && o.Delimiter != "" {
			next.name, next.isPrefix = o.Prefix+group+o.Delimiter, true
		}
		if last := len(lines) - 1; last >= 0 && lines[last].name == next.name {
			lines[last].keys |= next.keys
		} else {
			lines = append(lines, next)
		}
	}
	if o.Reverse {
		slices.Reverse(lines)
	}
	return lines
}

// count returns how many of the keys exist.
func (m *model) count(s *state, keys keySet) (count int) {
	for key := range keys.all {
		if m.current(s, key).exists() {
			count++
		}
	}
	return count
}

// keySet has one bit for each key.
type keySet uint

func keySetOf(key int) keySet { return 1 << key }

func (k keySet) all(yield func(key int) bool) {
	for key := range maxKeys {
		if k&keySetOf(key) != 0 && !yield(key) {
			return
		}
	}
}
