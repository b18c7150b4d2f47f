package controller

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// recoveryLimit is how long a shard may take to serve again. It is far longer than any timeout.
const recoveryLimit = 2 * time.Minute

// writeRequest is a command in a form that can be compared, and that does not hold a large value.
type writeRequest struct {
	kind      store.CommandKind
	key       string
	value     string // see valueLabel
	condition store.Condition
	revision  store.Revision
	step      int64
}

func (w writeRequest) String() string {
	text := map[store.CommandKind]string{
		store.CommandPut:       fmt.Sprintf("put of %q to %q", w.value, w.key),
		store.CommandDelete:    fmt.Sprintf("delete of %q", w.key),
		store.CommandIncrement: fmt.Sprintf("increment of %q by %d", w.key, w.step),
	}[w.kind]
	return text + map[store.Condition]string{
		store.IfAbsent: " if absent", store.IfPresent: " if present",
		store.IfRevision: fmt.Sprint(" if at revision ", w.revision),
	}[w.condition]
}

func requestOf(c store.Command) writeRequest {
	return writeRequest{c.Kind, string(c.Key), valueLabel(c.Value), c.Condition, c.Revision, c.Step}
}

// valueLabel returns a short value itself, and a summary of a long value.
func valueLabel(value []byte) string {
	const longest = 24
	if len(value) <= longest {
		return string(value)
	}
	return fmt.Sprintf("%s...(%d bytes, CRC %x)", value[:longest], len(value), crc32.ChecksumIEEE(value))
}

// keyState is a row as a reader sees it. The zero value is an absent key.
type keyState struct {
	value             string // see valueLabel
	revision, created store.Revision
}

// writeResult is what a writer is told.
type writeResult struct {
	code     store.Code
	revision store.Revision
	number   int64
}

func (r writeResult) String() string {
	return fmt.Sprintf("%v (revision %d, number %d)", r.code, r.revision, r.number)
}

// recordedCall is a call and its reply.
type recordedCall struct {
	replica string
	request writeRequest // of a read, only kind and key are set
	read    ReadOptions
	// isSearched is false for the calls that porcupine does not get, because too many of them are
	// concurrent.
	isSearched bool

	// Many events have the same virtual time, so began and ended are readings of a logical clock.
	began, ended     int64
	beganAt, endedAt time.Duration
	// leastIndex is the oldest state of the shard that the call may see, or that it may change.
	leastIndex uint64

	outcome wire.Outcome
	err     error
	receipt wire.Receipt
	result  writeResult
	row     keyState
}

func (c *recordedCall) isRead() bool { return c.request.kind == store.CommandGet }

func (c *recordedCall) String() string {
	request, reply := c.request.String(), c.result.String()
	if c.isRead() {
		request, reply = fmt.Sprintf("%s read of %q", c.read.Consistency, c.request.key), fmt.Sprintf("%+v", c.row)
	}
	if c.read.Consistency == wire.Bounded {
		request += fmt.Sprint(" within ", c.read.MaxStale)
	}
	if reply += fmt.Sprintf(" at index %d of term %d", c.receipt.Index, c.receipt.Term); c.err != nil {
		reply = fmt.Sprintf("%s (%v)", c.outcome, c.err)
	}
	return fmt.Sprintf("the %s at %s from %v to %v, with the reply %s", request, c.replica, c.beganAt, c.endedAt, reply)
}

// callRecord has the calls that have ended.
type callRecord struct {
	writes    atomic.Int64 // numbers the writes, so that their values and steps are unique
	revisions sync.Map     // the revision of each key that a client saw last, for conditional writes

	mu  sync.Mutex
	all []*recordedCall
}

func (s *randomShard) beginCall(p *nodeProcess, request writeRequest) *recordedCall {
	return &recordedCall{
		replica: p.ID(), request: request, leastIndex: s.commits.highestIndex(),
		began: s.commits.clock.Add(1), beganAt: time.Since(s.violations.began),
	}
}

func (s *randomShard) endCall(p *nodeProcess, call *recordedCall, timeout time.Duration, err error) {
	call.ended, call.endedAt = s.commits.clock.Add(1), time.Since(s.violations.began)
	call.outcome, call.err = wire.Applied, err
	if p.hasEnded.Load() {
		call.outcome, call.err = wire.Unknown, fmt.Errorf("%s has crashed", p.ID())
	} else if err != nil {
		call.outcome = wire.AsError(err).Outcome()
	}
	s.seen.add(eventCall)
	s.checkDuration(call, timeout)
	s.calls.mu.Lock()
	defer s.calls.mu.Unlock()
	s.calls.all = append(s.calls.all, call)
}

func (s *randomShard) makeCall(plan plannedCall) {
	time.Sleep(plan.delay)
	candidates := s.running()
	if leaders := s.leaders(); plan.kind != store.CommandGet && !plan.atAnyNode && len(leaders) > 0 {
		candidates = leaders
	}
	if len(candidates) == 0 {
		return
	}
	p := candidates[plan.choice%len(candidates)]
	if plan.kind == store.CommandGet {
		s.read(p, plan).isSearched = true
		return
	}
	call := s.write(p, plan)
	call.isSearched = true
	s.seen.addIf(call.err == nil && len(s.leaders()) > 1, eventTwoLeaders)
	if call.err == nil && plan.thenRead {
		for _, reader := range s.running() {
			s.tasks.Go(func() { s.read(reader, plan) })
		}
	}
}

func (s *randomShard) read(p *nodeProcess, plan plannedCall) *recordedCall {
	call := s.beginCall(p, writeRequest{kind: store.CommandGet, key: plan.key})
	call.read = plan.read
	// A weaker read still never goes back behind what its replica has applied, nor behind what was
	// committed when the replica started.
	switch own := max(p.View().Index(), p.startedAt); plan.read.Consistency {
	case wire.Bounded:
		call.leastIndex = max(own, s.commits.highestIndexBefore(time.Now().Add(-plan.read.MaxStale)))
	case wire.Stale:
		call.leastIndex = own
	}
	ctx, cancel := context.WithTimeout(context.Background(), plan.timeout)
	defer cancel()
	if plan.choice/len(s.nodes)%2 == 0 { // the other way to limit a read
		ctx, call.read.Timeout = context.Background(), plan.timeout
	}
	view, receipt, err := p.Read(ctx, call.read)
	if err == nil {
		row, _ := view.Get([]byte(plan.key))
		call.receipt, call.row = receipt, keyState{valueLabel(row.Value), row.Revision, row.Created}
		s.calls.revisions.Store(plan.key, row.Revision)
	}
	s.endCall(p, call, plan.timeout, err)
	return call
}

func (s *randomShard) newCommand(plan plannedCall) store.Command {
	command := store.Command{Kind: plan.kind, Key: []byte(plan.key), Condition: plan.condition}
	switch number := s.calls.writes.Add(1); plan.kind {
	case store.CommandPut:
		word := fmt.Sprintf("v%d.", number)
		command.Value = []byte(strings.Repeat(word, 1+plan.valueBytes/len(word)))
	case store.CommandIncrement:
		command.Step = number
	}
	if plan.condition == store.IfRevision {
		seen, _ := s.calls.revisions.LoadOrStore(plan.key, store.Revision(0))
		command.Revision = max(seen.(store.Revision), 1)
	}
	return command
}

func (s *randomShard) write(p *nodeProcess, plan plannedCall) *recordedCall {
	command := s.newCommand(plan)
	call := s.beginCall(p, requestOf(command))
	ctx, cancel := context.WithTimeout(context.Background(), plan.timeout)
	defer cancel()
	applied, err := p.Propose(ctx, command)
	s.endWrite(p, call, plan.timeout, applied, err)
	s.seen.addIf(err == nil && len(command.Value) > 256<<10, eventLargeValue)
	return call
}

func (s *randomShard) endWrite(p *nodeProcess, call *recordedCall, limit time.Duration, a kv.Applied, err error) {
	call.receipt, call.result = a.Receipt, writeResult{a.Result.Code, a.Result.Revision, a.Result.Number}
	if err == nil {
		s.calls.revisions.Store(call.request.key, a.Result.Revision)
	}
	s.endCall(p, call, limit, err)
}

// flood starts many writes at once, which fills the leader's queue and its entries.
func (s *randomShard) flood(r *rand.Rand) {
	p := s.leader()
	if p == nil {
		return
	}
	var calls []*recordedCall
	var proposals []*Proposal
	for range int(logScale(r.Float64(), 4, 100)) {
		plan := planCall(r, time.Second, min(s.scenario.MaxValueBytes, 16<<10))
		plan.key = pickOne(r, floodKeys...)
		if plan.kind == store.CommandGet {
			plan.kind, plan.condition = store.CommandPut, store.Always
		}
		command := s.newCommand(plan)
		calls = append(calls, s.beginCall(p, requestOf(command)))
		proposals = append(proposals, p.Start(command))
		s.checkQueue(p, command.EncodedSize())
	}
	s.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit)
		defer cancel()
		for i, proposal := range proposals {
			applied, err := proposal.Wait(ctx)
			s.endWrite(p, calls[i], recoveryLimit, applied, err)
		}
		s.checkOrder(calls)
	})
}

// checkOrder checks that writes which one goroutine has started were applied in that order.
func (s *randomShard) checkOrder(calls []*recordedCall) {
	calls = slices.DeleteFunc(calls, func(c *recordedCall) bool { return c.err != nil || !c.result.changesKey() })
	for i := 1; i < len(calls); i++ {
		if calls[i].result.revision <= calls[i-1].result.revision {
			s.violations.report("%v has overtaken %v", calls[i], calls[i-1])
		}
	}
}

// await repeats an attempt until it succeeds. what continues the sentence "the shard did not".
func (s *randomShard) await(what string, attempt func() error) error {
	deadline := time.Now().Add(recoveryLimit)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := attempt()
		if err == nil || s.violations.first() != nil { // the scenario reports the violation
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the shard did not %s within %v: %w%s", what, recoveryLimit, err, s.describeReplicas())
		}
		time.Sleep(pause)
	}
}

func (s *randomShard) describeReplicas() string {
	var text strings.Builder
	for _, p := range s.running() {
		s.checkNotFailed(p)
		st := p.Status()
		fmt.Fprintf(&text, "\n%s: %s in term %d, leader %q, snapshot %d, applied %d, log to %d, members %v, %q",
			p.ID(), st.Role, st.Term, st.Leader, st.SnapshotIndex, st.AppliedIndex, st.LastLogIndex,
			p.role.servers(), st.NotReady)
	}
	return text.String()
}

func (s *randomShard) awaitFullService() error { return s.awaitServiceWithout("") }

// awaitServiceWithout waits until a write succeeds, and every member but the one on the faulty node
// is ready and answers reads of all keys.
func (s *randomShard) awaitServiceWithout(faulty string) error {
	return s.await("serve writes and reads", func() error {
		leader := s.leader()
		if leader == nil {
			return errNoLeader
		}
		plan := plannedCall{kind: store.CommandPut, key: floodKeys[0], timeout: 5 * time.Second}
		if call := s.write(leader, plan); call.err != nil {
			return fmt.Errorf("a call failed: %v", call)
		}
		for _, p := range s.runningMembers() {
			if p.Node() == faulty {
				continue
			}
			if reasons := p.NotReady(); len(reasons) > 0 {
				return fmt.Errorf("%s is not ready: %v", p.ID(), reasons)
			}
			if err := s.readAllKeys(p); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *randomShard) readAllKeys(p *nodeProcess) error {
	plan := plannedCall{timeout: 5 * time.Second, read: ReadOptions{Consistency: wire.Linearizable}}
	for _, plan.key = range slices.Concat(contendedKeys, floodKeys) {
		if call := s.read(p, plan); call.err != nil {
			return fmt.Errorf("a call failed: %v", call)
		}
		plan.read.Consistency = wire.Stale // the first read has brought the replica up to date
	}
	return nil
}
