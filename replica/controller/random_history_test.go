package controller

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// checkHistory checks the replies of all calls in two ways.
//
// First it replays the committed entries on a model. Each reply must be what the model says at the
// index of its receipt, and that index must not be older than the call allows. The log's order is
// then a linearization, so this check decides every history. Then porcupine searches for a
// linearization of the contended keys, without the receipts and without the model.
func checkHistory(calls []*recordedCall, commits *commitRecord, seen *eventCounts) error {
	slices.SortFunc(calls, func(a, b *recordedCall) int { return int(a.began - b.began) })
	replay := &logReplay{
		model:    shardModel{versions: map[string][]keyVersion{}},
		calls:    map[writeRequest][]*recordedCall{},
		executed: map[*recordedCall]execution{},
	}
	for _, call := range calls {
		replay.calls[call.request] = append(replay.calls[call.request], call)
		seen.addIf(call.err == nil && call.isRead(), eventRead)
		seen.addIf(call.err == nil && !call.isRead(), eventWrite)
		seen.addIf(call.outcome == wire.NotApplied && !call.isRead(), eventRefused)
		seen.addIf(call.outcome == wire.Unknown && !call.isRead(), eventUnknown)
	}
	for _, entry := range commits.entries {
		for _, write := range entry.writes {
			if err := replay.execute(entry, write); err != nil {
				return err
			}
		}
	}
	for _, call := range calls {
		if err := replay.checkReply(call, commits); err != nil {
			return fmt.Errorf("%v is wrong: %w", call, err)
		}
	}
	return replay.search(calls, seen)
}

// shardModel is the specification of the writes. It keeps all versions of each key.
type shardModel struct {
	revision store.Revision
	versions map[string][]keyVersion
}

type keyVersion struct {
	index uint64
	state keyState
}

// stateAt returns the state of a key after the entry at index.
func (m *shardModel) stateAt(key string, index uint64) keyState {
	versions := m.versions[key]
	if n := sort.Search(len(versions), func(i int) bool { return versions[i].index > index }); n > 0 {
		return versions[n-1].state
	}
	return keyState{}
}

func (m *shardModel) execute(index uint64, write writeRequest) writeResult {
	result, state := write.effectOn(m.stateAt(write.key, index), m.revision+1)
	if result.changesKey() {
		m.revision++
		m.versions[write.key] = append(m.versions[write.key], keyVersion{index, state})
	}
	return result
}

// effectOn returns the result of the write and the key's state after it. next is the revision that
// a change gets.
func (w writeRequest) effectOn(old keyState, next store.Revision) (writeResult, keyState) {
	exists := old.revision != 0
	holds := map[store.Condition]bool{
		store.Always: true, store.IfAbsent: !exists, store.IfPresent: exists,
		store.IfRevision: exists && old.revision == w.revision,
	}
	code, state := store.Created, keyState{w.value, next, next}
	if exists {
		code, state.created = store.Replaced, old.created
	}
	switch {
	case !holds[w.condition]:
		return writeResult{code: store.PreconditionFailed, revision: old.revision}, old
	case w.kind == store.CommandPut:
		return writeResult{code: code, revision: next}, state
	case w.kind == store.CommandDelete && exists:
		return writeResult{code: store.Deleted, revision: next}, keyState{}
	case w.kind == store.CommandDelete:
		return writeResult{code: store.NotFound}, old
	}
	number, err := strconv.ParseInt(old.value, 10, 64)
	if exists && err != nil {
		return writeResult{code: store.NotANumber, revision: old.revision}, old
	}
	state.value = strconv.FormatInt(number+w.step, 10)
	return writeResult{store.Incremented, next, number + w.step}, state
}

func (r writeResult) changesKey() bool {
	return slices.Contains([]store.Code{store.Created, store.Replaced, store.Deleted, store.Incremented}, r.code)
}

// logReplay finds the call of each write in the log.
type logReplay struct {
	model    shardModel
	calls    map[writeRequest][]*recordedCall // only deletes can have equal requests
	executed map[*recordedCall]execution
}

// execution says when a write was committed, and what its result is according to the model.
type execution struct {
	clock  int64
	result writeResult
}

// execute fails unless the write belongs to a call that was acknowledged with this entry and this
// result, or to a call of unknown outcome. No call may account for two writes.
func (r *logReplay) execute(entry committedEntry, write writeRequest) error {
	result, calls := r.model.execute(entry.index, write), r.calls[write]
	isAcknowledged := func(c *recordedCall) bool {
		return c.err == nil && c.receipt.Index == entry.index && c.receipt.Term == entry.term && c.result == result
	}
	isUnknown := func(c *recordedCall) bool { return c.outcome == wire.Unknown }
	for _, fits := range []func(*recordedCall) bool{isAcknowledged, isUnknown} {
		for _, call := range calls {
			if _, isTaken := r.executed[call]; !isTaken && call.began < entry.clock && fits(call) {
				r.executed[call] = execution{entry.clock, result}
				return nil
			}
		}
	}
	return fmt.Errorf("the entry %+v has the %v, whose result must be %v; no call explains that: %v",
		entry.entryID, write, result, calls)
}

func (r *logReplay) checkReply(call *recordedCall, commits *commitRecord) error {
	if call.err != nil {
		return nil
	}
	if err := checkReceipt(call, commits); err != nil {
		return err
	}
	state := r.model.stateAt(call.request.key, call.receipt.Index)
	if call.isRead() {
		if call.row != state {
			return fmt.Errorf("at that index the key has %+v", state)
		}
		return nil
	}
	if _, isLogged := r.executed[call]; isLogged {
		return nil
	}
	// Only a write without effect may be answered without a log entry.
	if call.result.changesKey() {
		return fmt.Errorf("entry %d does not have this write, so the write is lost", call.receipt.Index)
	}
	if want, _ := call.request.effectOn(state, 0); call.result != want {
		return fmt.Errorf("at that index the key has %+v, so the result must be %v", state, want.code)
	}
	return nil
}

func checkReceipt(call *recordedCall, commits *commitRecord) error {
	receipt, consistency := call.receipt, wire.Linearizable
	if call.isRead() {
		consistency = call.read.Consistency
	}
	switch least := commits.entryUpTo(call.leastIndex); {
	case receipt.Index < call.leastIndex:
		return fmt.Errorf("it must see the entry %+v, which was applied at %v",
			least.entryID, least.at.Sub(commits.violations.began))
	case commits.entryUpTo(receipt.Index).index != receipt.Index:
		return fmt.Errorf("no replica has applied an entry %d", receipt.Index)
	case receipt.Term < least.term && consistency == wire.Linearizable:
		return fmt.Errorf("the term was already %d", least.term)
	case receipt.Node != kv.NodeOf(call.replica) || receipt.Consistency != consistency || receipt.Epoch != 1:
		return fmt.Errorf("its receipt is %+v", receipt)
	}
	return nil
}

// search runs porcupine. If the search runs out of memory, the verdict of the replay stands; the
// test fails if that happens often.
func (r *logReplay) search(calls []*recordedCall, seen *eventCounts) error {
	var history []linearizability.Operation
	for _, call := range calls {
		if operation, isRelevant := r.operationOf(call); isRelevant {
			operation.Client = len(history)
			history = append(history, operation)
		}
	}
	options := linearizability.Options{MaxMemory: 16 << 20, Workers: 1}
	report := linearizability.Check(context.Background(), history, options)
	seen.addIf(report.Verdict == linearizability.Linearizable, eventSearched)
	if report.Verdict != linearizability.Violation {
		return nil
	}
	var summary strings.Builder
	if err := report.WriteSummary(&summary); err != nil {
		return err
	}
	return fmt.Errorf("the history is not linearizable:\n%s", &summary)
}

// operationOf converts a call for porcupine. A write of unknown outcome gets its outcome from the
// log, which keeps the search small. An increment becomes a put of the sum.
func (r *logReplay) operationOf(call *recordedCall) (o linearizability.Operation, isRelevant bool) {
	o = linearizability.Operation{
		Key: call.request.key, Call: call.began, Return: call.ended, Outcome: linearizability.Applied,
		Output: linearizability.Output{Result: linearizability.OK},
	}
	if call.isRead() {
		o.Kind, o.Output.Value, o.Output.Revision = linearizability.Get, call.row.value, uint64(call.row.revision)
		if call.row.revision == 0 {
			o.Output.Result = linearizability.Absent
		}
		return o, call.isSearched && call.err == nil && call.read.Consistency == wire.Linearizable
	}
	result := call.result
	if call.err != nil {
		result, o.Return = r.executed[call].result, r.executed[call].clock
	}
	o.Kind, o.Output.Revision = searchKindOf(call.request), uint64(result.revision)
	o.Input = linearizability.Input{Value: call.request.value, Revision: uint64(call.request.revision)}
	switch {
	case result.code == store.Incremented:
		o.Input.Value = strconv.FormatInt(result.number, 10)
	case result.code == store.PreconditionFailed && call.request.kind == store.CommandPut:
		o.Outcome, o.Output.Result = linearizability.NotApplied, linearizability.PreconditionFailed
	case !result.changesKey():
		return o, false
	}
	return o, call.isSearched
}

func searchKindOf(w writeRequest) linearizability.Kind {
	if w.kind == store.CommandDelete {
		return linearizability.Delete
	}
	return map[store.Condition]linearizability.Kind{
		store.Always: linearizability.Put, store.IfAbsent: linearizability.Create,
		store.IfPresent: linearizability.Update, store.IfRevision: linearizability.CAS,
	}[w.condition]
}
