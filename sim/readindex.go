package sim

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/wire"
)

// checkReadIndex checks that a read was answered by a replica that had applied enough of the log.
// It works even if the key of the read has not changed. This matters because clients rarely write
// the same key in the few milliseconds in which an old leader still answers.
//
// A reply names the applied index of the replica. committed returns the highest commit index that
// any leader had reported at a given time. A linearizable read must see at least the index that was
// reported before the read began, because a majority had those entries, and a majority confirms
// each linearizable read. A bounded read must see at least what was reported before its limit.
func checkReadIndex(operations []lin.Operation, committed func(shard uint32, at timeline.Time) uint64) (broken []workload.Violation) {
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
		if least := committed(o.Receipt.Shard, timeline.Time(asked)); o.Receipt.Index < least {
			broken = append(broken, workload.Violation{At: o.Return, Detail: fmt.Sprintf("%s was at index %d when it answered, and %d was known to be committed %.3f s before the call: %s",
				o.Node, o.Receipt.Index, least, float64(o.Call-asked)/1e9, o)})
		}
	}
	return broken
}
