package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// keyLog is the history of one key in commit order. State i is what a reader sees after i changes.
type keyLog struct {
	states []string         // what a read shows: the value with its revision, or absent
	at     []position       // for each state, the log entry that created it; zero for the first state
	place  map[string][]int // for each string in states, the indexes at which it occurs
	writes map[string]int   // maps a write's unique value or idempotency key to the index of the state that it created
}

// position identifies a log entry. The positions of one key can be compared across shards, because
// a key moves only in a split, and the new shard always has a higher number.
type position struct {
	shard wire.Shard
	index uint64
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.shard, other.shard), cmp.Compare(p.index, other.index))
}

const absentState = "\x00absent"

func stateOf(value string, revision uint64) string { return fmt.Sprintf("%s\x00%d", value, revision) }

// Violation describes a weak read that broke its guarantee.
type Violation struct {
	Promise, Detail string
	At              int64 // when the reply came, nanoseconds on the clock of the operations
}

// CheckWeakReads checks the reads with a weaker consistency than linearizable, which the search for
// a linearization ignores. A stale read must return the state at the index in its receipt. A
// bounded read must not return an older state than its bound allows. The order comes from the
// commit log, the times from the clients' clock; it must have the shards by number. judged is the
// number of reads checked, which are those with a reply.
func CheckWeakReads(order []lin.Commit, operations []lin.Operation) (judged int, broken []Violation) {
	for i := range operations {
		if canCheck(&operations[i]) {
			judged++
		}
	}
	broken = weakReads(keyLogs(order), operations)
	slices.SortStableFunc(broken, func(a, b Violation) int { return strings.Compare(a.Detail, b.Detail) })
	return judged, broken
}

func canCheck(o *lin.Operation) bool {
	return o.Kind == lin.Get && o.Outcome == lin.Applied && o.Weak()
}

// newKeyLog returns the log of a key that was never written.
func newKeyLog() *keyLog {
	return &keyLog{
		states: []string{absentState},
		at:     []position{{}},
		place:  map[string][]int{absentState: {0}},
		writes: map[string]int{},
	}
}

func keyLogs(all []lin.Commit) map[string]*keyLog {
	logs := map[string]*keyLog{}
	for _, c := range all {
		l := logs[c.Key]
		if l == nil {
			l = newKeyLog()
			logs[c.Key] = l
		}
		if c.Output.Result != lin.OK || c.Replayed {
			continue
		}
		state := absentState
		if c.Kind != lin.Delete {
			state = stateOf(c.Input.Value, c.Output.Revision)
			l.writes[c.Input.Value] = len(l.states)
		} else if c.Input.IdempotencyKey != "" {
			l.writes[c.Input.IdempotencyKey] = len(l.states)
		}
		l.place[state] = append(l.place[state], len(l.states))
		l.states, l.at = append(l.states, state), append(l.at, position{wire.Shard(c.Shard), c.Index})
	}
	return logs
}

func weakReads(logs map[string]*keyLog, ops []lin.Operation) (failures []Violation) {
	byKey := map[string][]*lin.Operation{}
	for i := range ops {
		byKey[ops[i].Key] = append(byKey[ops[i].Key], &ops[i])
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		l := logs[key]
		if l == nil {
			l = newKeyLog()
		}
		failures = append(failures, l.check(byKey[key])...)
	}
	return failures
}

// Slack is added to the staleness bound of reads. It allows for clocks that drift by up to 10%, and
// for the time that a request spends on the network.
const Slack = MaxStale / 8

func (l *keyLog) check(ops []*lin.Operation) (failures []Violation) {
	for _, o := range ops {
		if !canCheck(o) {
			continue
		}
		state := absentState
		if o.Output.Result == lin.OK {
			state = stateOf(o.Output.Value, o.Output.Revision)
		}
		places := l.place[state]
		if len(places) == 0 {
			failures = append(failures, Violation{
				"stale reads",
				fmt.Sprintf("%s: it never was so, or not with revision %d", o, o.Output.Revision),
				o.Return,
			})
			continue
		}
		r := o.Receipt
		if r != nil && r.Index > 0 && !slices.Contains(places, l.stateAt(position{wire.Shard(r.Shard), r.Index})) {
			failures = append(failures, Violation{
				"stale reads",
				fmt.Sprintf("%s: it was so at another time, not at index %d, at which %s says it was",
					o, r.Index, o.Node),
				o.Return,
			})
			continue
		}
		newest := places[len(places)-1]
		// A bounded read must show at least the writes that were acknowledged more than
		// MaxStale+Slack before its call.
		if wire.Consistency(o.Input.Consistency) == wire.Bounded &&
			newest < l.acknowledgedBefore(ops, o.Call-int64(MaxStale+Slack)) {
			failures = append(failures, Violation{
				"bounded reads",
				fmt.Sprintf("%s: overwritten more than %s before the call", o, time.Duration(MaxStale)),
				o.Return,
			})
		}
	}
	return failures
}

// stateAt returns the state after the entry at a position.
func (l *keyLog) stateAt(p position) int {
	after, _ := slices.BinarySearchFunc(l.at, position{p.shard, p.index + 1}, position.compare)
	return after - 1
}

// acknowledgedBefore returns the index of the newest state whose write was acknowledged before the
// given time.
func (l *keyLog) acknowledgedBefore(ops []*lin.Operation, at int64) (newest int) {
	for _, o := range ops {
		if o.Outcome != lin.Applied || o.Output.Result != lin.OK || o.Return >= at {
			continue
		}
		name := o.Input.Value
		if o.Kind == lin.Delete {
			name = o.Input.IdempotencyKey
		}
		if o.Kind != lin.Get && name != "" {
			newest = max(newest, l.writes[name])
		}
	}
	return newest
}
