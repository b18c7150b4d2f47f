//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

// clientsSurviveFailover kills nodes in turn while they lead a shard, and while all clients use
// the same registers and the same lock as fast as they can. A majority is always up, so no call may
// fail.
func clientsSurviveFailover(t *testing.T, c securedCluster, drivers []*clientDriver) {
	load := &clientLoad{t: t}
	defer load.stop()
	registers, section := &clientHistory{start: time.Now()}, &criticalSection{}
	var counters []*watchedCounter
	for number, driver := range drivers {
		kv := clientTest{t, c, driver}.connect()
		counter := newWatchedCounter(kv)
		counters = append(counters, counter)
		load.repeat(counter.increment)
		load.repeat(counter.increment)
		load.repeat(func() error { return registers.readAndWrite(kv, number) })
		load.repeat(func() error { return section.enterFrom(kv) })
		load.repeat(incrementsAtOnce(kv))
	}
	load.repeat(func() error { return section.enterFromGo(t, c) })
	ctx := within(t, 10*time.Minute)
	for round := range size(2, 12) {
		node := c.Nodes[round%3]
		check(t, cluster.WaitFor(ctx, node.Name+" to lead", func(ctx context.Context) error {
			_, _ = c.goClient.TransferLeader(ctx, 0, node.Name) // it may lead already
			return node.Leads(ctx, 0)
		}))
		fail, repair := node.Kill, node.Start
		if round%4 == 3 {
			fail, repair = func() error { return node.Pause(ctx) }, node.Resume
		}
		load.awaitProgress(ctx)
		check(t, fail())
		load.awaitProgress(ctx)
		check(t, repair())
		check(t, c.WaitReady(ctx))
	}
	load.stop()
	for _, counter := range counters {
		counter.verify()
	}
	report := lin.Check(ctx, registers.operations, lin.Options{Timeout: time.Minute})
	check(t, report.WriteSummary(t.Output()))
	if report.Verdict != lin.Linearizable {
		t.Errorf("verdict %s", report.Verdict)
	}
}

// clientLoad repeats steps, each in its own goroutine.
type clientLoad struct {
	t       *testing.T
	stopped atomic.Bool
	running sync.WaitGroup
	counts  []*atomic.Int64
}

func (l *clientLoad) repeat(step func() error) {
	count := new(atomic.Int64)
	l.counts = append(l.counts, count)
	l.running.Go(func() {
		for ; !l.stopped.Load(); count.Add(1) {
			if err := step(); err != nil {
				l.t.Error(err)
				l.stopped.Store(true)
			}
		}
	})
}

// awaitProgress waits until each step has ended once more.
func (l *clientLoad) awaitProgress(ctx context.Context) {
	var before []int64
	for _, count := range l.counts {
		before = append(before, count.Load())
	}
	check(l.t, cluster.WaitFor(ctx, "progress", func(context.Context) error {
		for i, count := range l.counts {
			if count.Load() == before[i] && !l.stopped.Load() {
				return fmt.Errorf("step %d hangs", i)
			}
		}
		return nil
	}))
}

func (l *clientLoad) stop() {
	l.stopped.Store(true)
	l.running.Wait()
}

// watchedCounter checks that each increment counts once, and that a watch shows each sum once.
type watchedCounter struct {
	kv, watch remote
	key       string
	mu        sync.Mutex
	calls     int
}

func newWatchedCounter(kv remote) *watchedCounter {
	key := "~" + kv.driver.name
	watch := kv.open(`watch {"key":"` + key + `"}`)
	watch.want("next", "ready #*")
	return &watchedCounter{kv: kv, watch: watch, key: key}
}

func (c *watchedCounter) increment() error {
	if reply := c.kv.call(`increment "` + c.key + `"`); reply[0] == '!' {
		return fmt.Errorf("increment %s: %s", c.key, reply)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	event := c.watch.call("next")
	for strings.HasPrefix(event, "stale") || strings.HasPrefix(event, "ready") { // a failover may be slow
		event = c.watch.call("next")
	}
	if !strings.HasPrefix(event, fmt.Sprintf("put %s=%d@", c.key, c.calls)) {
		return fmt.Errorf("event %d of %s is %s", c.calls, c.key, event)
	}
	return nil
}

func (c *watchedCounter) verify() {
	sum := c.kv.want(`increment "`+c.key+`", {"by":0}`, "%")
	c.kv.t.Logf("%s: %d increments, sum %s", c.kv.driver.name, c.calls, sum)
	if sum != strconv.Itoa(c.calls) {
		c.kv.t.Fail()
	}
	c.watch.want("close", "null")
}

// clientHistory records operations on one register in each shard.
type clientHistory struct {
	start      time.Time
	mu         sync.Mutex
	operations []lin.Operation
}

func (h *clientHistory) readAndWrite(kv remote, client int) error {
	key, value := fmt.Sprintf("~%c", 'a'+rand.N(3)), fmt.Sprint(rand.Uint64())
	read := lin.Operation{Kind: lin.Get, Key: key, Client: client}
	if err := h.record(kv, &read, fmt.Sprintf("get %q", key)); err != nil {
		return err
	}
	write := lin.Operation{Kind: lin.Put, Key: key, Client: client, Input: lin.Input{Value: value}}
	call := fmt.Sprintf("put %q, %q", key, value)
	switch choice := rand.N(4); {
	case read.Output.Result == lin.Absent:
		write.Kind = lin.Create
		call += `, {"ifAbsent":true}`
	case choice == 0:
		write.Kind, write.Input, call = lin.Delete, lin.Input{}, fmt.Sprintf("delete %q", key)
	case choice > 1:
		write.Kind, write.Input.Revision = lin.CAS, read.Output.Revision
		call += fmt.Sprintf(`, {"ifRevision":%d}`, read.Output.Revision)
	}
	return h.record(kv, &write, call)
}

func (h *clientHistory) record(kv remote, o *lin.Operation, call string) (err error) {
	o.Call = int64(time.Since(h.start))
	reply := kv.call(call)
	o.Return, o.Outcome, o.Output.Result = int64(time.Since(h.start)), lin.Applied, lin.OK
	revision := "0"
	switch {
	case strings.HasPrefix(reply, "!ConditionFailed"):
		o.Outcome, o.Output.Result = lin.NotApplied, lin.PreconditionFailed
		revision = reply[strings.LastIndex(reply, "#")+1:]
	case reply == "false":
		o.Outcome, o.Output.Result = lin.NotApplied, lin.Absent
	case reply == "null":
		o.Output.Result = lin.Absent
	case o.Kind == lin.Get:
		o.Output.Value, revision, _ = strings.Cut(strings.TrimPrefix(reply, o.Key+"="), "@")
	case reply != "true":
		revision = reply
	}
	if o.Output.Revision, err = strconv.ParseUint(revision, 10, 64); err != nil {
		return fmt.Errorf("%s: %s: %s", kv.driver.name, call, reply)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, *o)
	return nil
}

// criticalSection checks that a lock has one holder at a time, and that tokens grow.
type criticalSection struct {
	inside sync.Mutex
	token  uint64
}

func (s *criticalSection) run(work func() (token uint64, err error)) error {
	if !s.inside.TryLock() {
		return errors.New("the lock has two holders")
	}
	defer s.inside.Unlock()
	token, err := work()
	if err == nil && token <= s.token {
		return fmt.Errorf("token %d follows %d", token, s.token)
	}
	s.token = token
	return err
}

func (s *criticalSection) enterFrom(kv remote) error {
	held := kv
	if held.id = kv.call(`lock "~shared", {"ttlMs":60000}`); held.id[0] == '!' {
		return fmt.Errorf("%s: lock: %s", kv.driver.name, held.id)
	}
	err := s.run(func() (uint64, error) { return strconv.ParseUint(held.call("token"), 10, 64) })
	if reply := held.call("release"); reply != "null" {
		return fmt.Errorf("%s: release: %s", kv.driver.name, reply)
	}
	return err
}

func (s *criticalSection) enterFromGo(t *testing.T, c securedCluster) error {
	held, err := lock.Acquire(t.Context(), c.goClient, t.Name()+":shared", lock.Options{TTL: time.Minute})
	if err != nil {
		return err
	}
	err = s.run(func() (uint64, error) {
		_, err := c.goClient.Put(t.Context(), "work", nil)
		return held.Token(), err
	})
	return errors.Join(err, held.Release(t.Context()))
}
