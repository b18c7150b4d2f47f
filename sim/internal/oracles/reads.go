package oracles

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// processShard identifies one process of a node, and a shard for which that process answered reads.
type processShard struct {
	node       string
	startCount int // number of starts up to this process
	shard      wire.Shard
}

// checkAppliedIndex checks invariant I3: the applied index that a process reports to readers never
// goes down. starts has the times at which each node was started.
func checkAppliedIndex(operations []lin.Operation, starts map[string][]int64) (broken []workload.Violation) {
	readsAt := map[processShard][]*lin.Operation{}
	for i := range operations {
		o := &operations[i]
		if o.Kind != lin.Get || o.Outcome != lin.Applied || o.Receipt == nil || o.Receipt.Index == 0 {
			continue
		}
		startCount, between := slices.BinarySearch(starts[o.Node], o.Call)
		if next := starts[o.Node][startCount:]; between || (len(next) > 0 && next[0] <= o.Return) {
			continue // the node was restarted meanwhile: it is not known which process answered
		}
		p := processShard{o.Node, startCount, wire.Shard(o.Receipt.Shard)}
		readsAt[p] = append(readsAt[p], o)
	}
	for _, list := range readsAt {
		broken = append(broken, firstDecrease(list)...)
	}
	slices.SortFunc(broken, func(a, b workload.Violation) int { return cmp.Compare(a.Detail, b.Detail) })
	return broken
}

// firstDecrease finds reads with a lower index than another read that had ended before they began.
func firstDecrease(list []*lin.Operation) (broken []workload.Violation) {
	returned := slices.Clone(list)
	slices.SortStableFunc(list, func(a, b *lin.Operation) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(returned, func(a, b *lin.Operation) int { return cmp.Compare(a.Return, b.Return) })
	var newest *lin.Operation // the ended read with the highest index
	for _, o := range list {
		for len(returned) > 0 && returned[0].Return < o.Call {
			if r := returned[0]; newest == nil || r.Receipt.Index > newest.Receipt.Index {
				newest = r
			}
			returned = returned[1:]
		}
		if newest != nil && newest.Receipt.Index > o.Receipt.Index {
			broken = append(broken, workload.Violation{
				At: o.Return,
				Detail: fmt.Sprintf("%s was at index %d when it answered %s, and then at %d: %s",
					o.Node, newest.Receipt.Index, newest, o.Receipt.Index, o),
			})
		}
	}
	return broken
}

// checkReadIndex checks that a read was answered by a replica that had applied enough of the log.
// It works even if the key of the read has not changed. This matters because clients rarely write
// the same key in the few milliseconds in which an old leader still answers.
//
// A reply contains the replica's applied index. committed returns the highest commit index that any
// leader had reported by a given time. A linearizable read must see at least the index that was
// reported before the read began, because a majority had those entries, and a majority confirms
// each linearizable read. A bounded read must see at least the index that was reported earlier than
// its staleness limit before the read began.
func checkReadIndex(
	operations []lin.Operation, committed func(shard wire.Shard, at timeline.Time) uint64,
) (broken []workload.Violation) {
	for i := range operations {
		o := &operations[i]
		if o.Kind != lin.Get || o.Outcome != lin.Applied || o.Receipt == nil || o.Receipt.Index == 0 {
			continue
		}
		asked := o.Call
		switch wire.Consistency(o.Input.Consistency) {
		case wire.Stale:
			continue
		case wire.Bounded:
			asked -= int64(workload.MaxStale + workload.Slack)
		}
		if least := committed(wire.Shard(o.Receipt.Shard), timeline.Time(asked)); o.Receipt.Index < least {
			broken = append(broken, workload.Violation{
				At: o.Return,
				Detail: fmt.Sprintf(
					"%s was at index %d when it answered, and %d was known to be committed %.3f s before the call: %s",
					o.Node, o.Receipt.Index, least, float64(o.Call-asked)/1e9, o),
			})
		}
	}
	return broken
}
