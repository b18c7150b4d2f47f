package traceviewer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	lin "github.com/kvorum/kvorum/linearizability"
)

// Violations returns a failure for each key whose history is not linearizable. A failure whose time
// is not known gets the time end.
func Violations(report *lin.Report, end int64) (list []Failure) {
	for i := range report.Keys {
		k := &report.Keys[i]
		if k.Verdict != lin.Violation {
			continue
		}
		f := Failure{Check: "linearizability", At: end, Detail: strings.Join(k.Reasons, "; "),
			Rule: "each operation takes effect at one moment between its request and its reply. " +
				"So it sees every write that was acknowledged before it began"}
		f.Summary = fmt.Sprintf("The replies about key %s contradict each other or the committed log", quote(k.Key))
		if last := k.VisibleWith(); last != nil {
			f.Reply, f.Unsure = last, true
			if proved := firstWrongReply(k.History, last.Return); proved.Reply != nil {
				f.Evidence = proved
			}
			f.At = f.Reply.Return
		}
		f.Latest = latest(k.History, f.At)
		list = append(list, f)
	}
	return list
}

// mostLatest is the number of operations of a key that the time axis shows one by one.
const mostLatest = 12

// latest returns the operations that ended last among those called up to a time, in order of call.
func latest(history []lin.Operation, until int64) []lin.Operation {
	list := slices.DeleteFunc(slices.Clone(history), func(o lin.Operation) bool { return o.Call > until })
	slices.SortStableFunc(list, func(a, b lin.Operation) int { return cmp.Compare(endOf(&a), endOf(&b)) })
	// The reply at until is kept, however many operations are pending at that time.
	ended := len(list)
	for ended > 0 && endOf(&list[ended-1]) > until {
		ended--
	}
	list = list[:min(len(list), ended+mostLatest/2)]
	list = list[max(0, len(list)-mostLatest):]
	slices.SortStableFunc(list, func(a, b lin.Operation) int { return cmp.Compare(a.Call, b.Call) })
	return list
}

// mostSuspects limits how many replies firstWrongReply examines, because it scans the history for
// each of them.
const mostSuspects = 200

// firstWrongReply looks for a reply that one or two other operations prove wrong. The reply at
// which a violation becomes visible may itself be correct: an earlier reply may be the wrong one,
// and a write with an unknown outcome could explain it until then.
func firstWrongReply(history []lin.Operation, visibleAt int64) Evidence {
	if hasRepeatedWrites(history) {
		return Evidence{}
	}
	for _, o := range lastReplies(history, mostSuspects, func(o *lin.Operation) bool {
		return observes(o) && o.Return <= visibleAt
	}) {
		if e := contradiction(history, o); e.Reply != nil {
			return e
		}
	}
	return Evidence{}
}

// lastReplies returns the last matching operations that have a result, by the time of their reply.
func lastReplies(history []lin.Operation, most int, matches func(*lin.Operation) bool) (list []*lin.Operation) {
	for i := range history {
		if o := &history[i]; o.Output.Result != "" && matches(o) {
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, func(a, b *lin.Operation) int { return cmp.Compare(a.Return, b.Return) })
	return list[max(0, len(list)-most):]
}

// observes reports whether the operation only observed the state of its key, without changing it.
func observes(o *lin.Operation) bool { return o.Kind == lin.Get || o.Output.Result != lin.OK }

// contradiction returns evidence that the reply to o shows an outdated state, or the zero Evidence
// if it finds none.
func contradiction(history []lin.Operation, o *lin.Operation) Evidence {
	proved := func(format string, earlier ...lin.Operation) Evidence {
		return Evidence{Summary: fmt.Sprintf(format, answerer(o), quote(o.Key)), Reply: o, Earlier: earlier}
	}
	if o.Output.Result == lin.OK && o.Output.Revision != 0 { // without revisions a value may be written again
		if old, newer := replacement(history, o); newer != nil {
			return proved("%s answered a read of key %s with an old value", *old, *newer)
		}
	}
	if write := missedWrite(history, o); write != nil {
		return proved("%s answered from old data: it missed an acknowledged write of key %s", *write)
	}
	if o.Output.Result == lin.Absent {
		if write := undeletedWrite(history, o); write != nil {
			return proved("%s did not find key %s, although it was written before", *write)
		}
	}
	return Evidence{}
}

// missedWrite finds a write that was acknowledged before later was called, although its log index
// is higher than the index in the receipt of later. It returns nil if there is none.
func missedWrite(history []lin.Operation, later *lin.Operation) *lin.Operation {
	if later.Receipt == nil || later.Receipt.Index == 0 {
		return nil
	}
	return lastBefore(history, later.Call, func(o *lin.Operation) bool {
		return isWrite(o) && o.Receipt != nil && o.Receipt.Shard == later.Receipt.Shard &&
			o.Receipt.Index > later.Receipt.Index &&
			o.Output.Revision != later.Output.Revision
	})
}

// hasRepeatedWrites reports whether the history has several attempts with the same idempotency key
// that the checker could not merge. In that case, the times of an attempt do not show when the
// write took effect.
func hasRepeatedWrites(history []lin.Operation) bool {
	attempts := map[string]int{}
	for i := range history {
		if key := history[i].Input.IdempotencyKey; key != "" {
			if attempts[key]++; attempts[key] > 1 && history[i].Outcome == lin.Applied {
				return true
			}
		}
	}
	return false
}

// lastBefore returns the matching operation that was acknowledged last before a time, or nil.
func lastBefore(history []lin.Operation, at int64, matches func(*lin.Operation) bool) (last *lin.Operation) {
	for i := range history {
		o := &history[i]
		if o.Outcome == lin.Applied && o.Return < at && matches(o) && (last == nil || o.Return > last.Return) {
			last = o
		}
	}
	return last
}

// replacement finds the first operation that wrote or returned the same version as read, and a
// write that had replaced this version before read began.
func replacement(history []lin.Operation, read *lin.Operation) (old, newer *lin.Operation) {
	i := slices.IndexFunc(history, func(o lin.Operation) bool {
		return o.Outcome == lin.Applied && o.Return < read.Call && o.Output.Revision == read.Output.Revision &&
			((o.Kind == lin.Get && o.Output.Value == read.Output.Value) ||
				(isWrite(&o) && o.Input.Value == read.Output.Value))
	})
	if i < 0 {
		return nil, nil
	}
	old = &history[i]
	return old, lastBefore(history, read.Call, func(o *lin.Operation) bool {
		return isWrite(o) && (o.Call > old.Return || o.Output.Revision > read.Output.Revision)
	})
}

// undeletedWrite finds a write that was acknowledged before read began, and that no delete can have
// undone before read returned. It returns nil if there is none.
func undeletedWrite(history []lin.Operation, read *lin.Operation) *lin.Operation {
	write := lastBefore(history, read.Call, func(o *lin.Operation) bool {
		return isWrite(o) && o.Kind != lin.Delete
	})
	if write == nil || slices.ContainsFunc(history, func(o lin.Operation) bool {
		return o.Kind == lin.Delete && o.Call <= read.Return &&
			(o.Outcome == lin.Unknown || (o.Outcome == lin.Applied && o.Return >= write.Call))
	}) {
		return nil
	}
	return write
}
