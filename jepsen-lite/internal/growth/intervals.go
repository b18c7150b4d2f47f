package growth

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

// span is a time interval within a run. It uses the same clock as the run's history.
type span struct{ from, to int64 }

func (s span) has(at int64) bool { return at >= s.from && at <= s.to }

// longestPause returns the longest interval within the span in which one of the slots had no
// acknowledged write, and that slot. The slot of a key is its last byte.
func longestPause(operations []lin.Operation, slots []byte, in span) (longest time.Duration, slot byte) {
	times := map[byte][]int64{}
	for _, s := range slots {
		times[s] = []int64{in.from, in.to}
	}
	for i := range operations {
		o := &operations[i]
		if !isAcknowledgedWrite(o) || !in.has(o.Return) {
			continue
		}
		if s := o.Key[len(o.Key)-1]; times[s] != nil {
			times[s] = append(times[s], o.Return)
		}
	}
	for _, s := range slots {
		slices.Sort(times[s])
		for i, at := range times[s][1:] {
			if pause := time.Duration(at - times[s][i]); pause > longest {
				longest, slot = pause, s
			}
		}
	}
	return longest, slot
}

func isAcknowledgedWrite(o *lin.Operation) bool {
	return o.Outcome == lin.Applied && o.Kind != lin.Get && o.Kind != lin.List
}

// handovers returns the write pauses caused by moving the slots to new shards, in ascending order.
// Each pause is the time between the first write to a slot that a new shard acknowledged and the
// previous acknowledged write to that slot.
func handovers(operations []lin.Operation, slots []byte) (pauses []time.Duration) {
	writes := map[byte][]*lin.Operation{}
	for i := range operations {
		if o := &operations[i]; isAcknowledgedWrite(o) && o.Receipt != nil {
			slot := o.Key[len(o.Key)-1]
			writes[slot] = append(writes[slot], o)
		}
	}
	for _, slot := range slots {
		all := writes[slot]
		slices.SortFunc(all, func(a, b *lin.Operation) int { return cmp.Compare(a.Return, b.Return) })
		seen := map[uint32]bool{}
		for i, o := range all {
			if i > 0 && !seen[o.Receipt.Shard] {
				pauses = append(pauses, time.Duration(o.Return-all[i-1].Return))
			}
			seen[o.Receipt.Shard] = true
		}
	}
	slices.Sort(pauses)
	return pauses
}

// slowest returns the operation that took longest among those that overlap the span. Operations
// with an unknown outcome have no return time and are ignored.
func slowest(operations []lin.Operation, in span) (longest time.Duration, which *lin.Operation) {
	for i := range operations {
		o := &operations[i]
		if o.Return == lin.NoReturn || o.Return < in.from || o.Call > in.to {
			continue
		}
		if took := time.Duration(o.Return - o.Call); took > longest {
			longest, which = took, o
		}
	}
	return longest, which
}

// failed returns the operations that the cluster did not answer: without a result, or of unknown
// outcome.
func failed(operations []lin.Operation) (all []*lin.Operation) {
	for i := range operations {
		if o := &operations[i]; o.Outcome == lin.Unknown || (o.Outcome == lin.NotApplied && o.Output.Result == "") {
			all = append(all, o)
		}
	}
	return all
}

// changeUnderLoad is what clients did before, while and after a cluster changed.
type changeUnderLoad struct {
	operations            []lin.Operation
	before, during, after span
}

// underLoad starts a cluster of three nodes, and calls change while clients work. It adds a figure
// with the number of keys that have wrong operations. If probes is set, additional clients write at
// a fixed interval, so that the write pauses of each slot can be measured (see startLoad).
func (r *run) underLoad(
	ctx context.Context, shards int, probes bool, change func(*cluster.Cluster) error,
) (changeUnderLoad, error) {
	var u changeUnderLoad
	c, err := r.start(ctx, "data", shards, 3)
	if err != nil {
		return u, err
	}
	defer c.Close()
	if err := r.store(ctx, c); err != nil {
		return u, err
	}
	l := r.startLoad(ctx, c, probes)
	defer l.stop()
	if err := cluster.Sleep(ctx, episode+r.Baseline); err != nil {
		return u, err
	}
	u.before = span{int64(episode), l.Now()}
	if err := change(c); err != nil {
		return u, err
	}
	u.during = span{u.before.to, l.Now()}
	if probes { // measure the pauses that the changed cluster has even when nothing is changing
		if err := cluster.Sleep(ctx, r.Baseline); err != nil {
			return u, err
		}
	}
	u.after = span{u.during.to, l.Now()}
	operations, wrong, err := l.end(ctx, c)
	u.operations = operations
	r.add(wrong)
	return u, err
}

// addWaits adds two figures: how long the slowest operation took during the change, and how many
// operations got no answer.
func (r *run) addWaits(u changeUnderLoad) {
	before, _ := slowest(u.operations, u.before)
	during, which := slowest(u.operations, u.during)
	wait := Figure{
		Name:  "slowest operation",
		Value: seconds(during),
		Unit:  "s",
		Bar:   1,
		Note:  fmt.Sprintf("before the change %.3g s", seconds(before)),
	}
	if !wait.Reached() {
		wait.Note = fmt.Sprintf("%s of %q at %.1f s; %s",
			which.Kind, which.Key, time.Duration(which.Call).Seconds(), wait.Note)
	}
	r.add(wait)
	unanswered := Figure{Name: "operations that failed", Correctness: r.restarts}
	for _, o := range failed(u.operations) {
		unanswered.Value++
		unanswered.Note = fmt.Sprintf("such as %s of %q at %.1f s", o, o.Key, time.Duration(o.Call).Seconds())
	}
	r.add(unanswered)
}

// addPause adds the longest time in which a slot took no writes during a change.
func (r *run) addPause(u changeUnderLoad) {
	before, _ := longestPause(u.operations, probedSlots(), u.before)
	during, slot := longestPause(u.operations, probedSlots(), u.during)
	after, _ := longestPause(u.operations, probedSlots(), u.after)
	r.add(Figure{Name: "longest time in which a slot took no writes", Value: seconds(during), Unit: "s", Bar: 0.2,
		Note: fmt.Sprintf("slot %q; before the change %.3g s, after it %.3g s", slot, seconds(before), seconds(after))})
}

func seconds(d time.Duration) float64 { return math.Round(d.Seconds()*1000) / 1000 }
