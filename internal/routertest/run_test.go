package routertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

const (
	// patience is how long a call that is retried may take. All faults end much earlier.
	patience = 45 * time.Second
	// recoveryTime is how long a probe waits after a fault.
	recoveryTime = 15 * time.Second
	// calmTime is how long a new cluster certainly moves no leader by itself.
	calmTime = 8 * time.Second
)

// run is the execution of one scenario.
type run struct {
	scenario
	ctx      context.Context // ends at the first violation, which is its cause
	fail     context.CancelCauseFunc
	coverage *coverage
	began    time.Time

	t          *testing.T
	cluster    *testcluster.Cluster
	routers    []testcluster.Router
	shaper     *memnet.Shaper
	hosts      []string         // by server, as are the following fields
	endpoints  []string         // URLs
	retrying   []*client.Client // clients with the default retries
	oneAttempt []*client.Client // clients without retries
	// nodeStart is full while a node is started. Waiting for a mutex would stop the virtual time.
	nodeStart chan struct{}
	splits    int

	disturbedUntil atomic.Int64 // an instant
	isFinishing    atomic.Bool  // watchers no longer close their connections

	mu       sync.Mutex
	clock    instant // the last result of now
	serial   int     // makes values and idempotency keys unique
	lastSeen [maxKeys]version
	records  []*record
	listings []*listing
}

// runScenario returns the first violation in a scenario.
func runScenario(t *testing.T, s scenario, covered *coverage) error {
	r := &run{scenario: s, t: t, coverage: covered, began: time.Now(), nodeStart: make(chan struct{}, 1)}
	r.ctx, r.fail = context.WithCancelCause(t.Context())
	defer r.fail(nil)
	if err := r.startCluster(); err != nil {
		return err
	}
	witness := r.startWatcher(watcherPlan{
		Options:  client.WatchOptions{Prefix: keyPrefix, Previous: true},
		Sessions: []session{{Pause: time.Millisecond, Events: math.MaxInt}},
	})
	r.await("the witness is ready", witness.isReady)
	var watchers []*watcher
	for _, plan := range s.Watchers {
		watchers = append(watchers, r.startWatcher(plan))
	}
	for _, b := range s.Bursts {
		if r.ctx.Err() == nil {
			r.runBurst(b)
		}
	}
	r.finish(witness, watchers)
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	return r.check(witness, watchers)
}

func (r *run) startCluster() error {
	s := r.Settings
	slotFunction, err := node.ParseSlotFunction(s.SlotFunction)
	if err != nil {
		return err
	}
	config := node.Config{
		ShardCount:       uint32(s.Shards),
		SlotFunction:     slotFunction,
		MaxValueBytes:    int64(s.MaxValueBytes),
		IdempotencyBytes: uint64(s.IdempotencyBytes),
		RequestTimeout:   s.RequestTimeout,
		Timing:           node.Timing{LeaderWait: s.LeaderWait},
		Tuning:           node.TemporaryTuning(),
	}
	config.Tuning.WatchHistoryBytes = cmp.Or(uint64(s.WatchHistoryBytes), config.Tuning.WatchHistoryBytes)
	if r.has(delay) { // a shaper costs CPU time
		r.shaper = new(memnet.Shaper)
	}
	r.cluster = testcluster.New(r.t, testcluster.Options{
		Nodes: s.Nodes, Network: new(memnet.Network), Shaper: r.shaper, Config: config,
	})
	for _, n := range r.cluster.Nodes {
		r.connect(n.Host, n.APIAddress())
	}
	for range routerCount {
		router := r.cluster.AddRouter(node.RouterConfig{
			MaxValueBytes: config.MaxValueBytes, RequestTimeout: config.RequestTimeout, Timing: config.Timing,
		})
		ctx, cancel := context.WithTimeout(r.ctx, patience)
		err = errors.Join(err, router.AwaitReady(ctx))
		cancel()
		r.routers = append(r.routers, router)
		r.connect(router.Host, router.APIAddress())
	}
	return err
}

func (r *run) connect(host, address string) {
	r.hosts, r.endpoints = append(r.hosts, host), append(r.endpoints, "http://"+address)
	config := client.Config{Endpoints: []string{"http://" + address}, Dial: r.cluster.Dial, Timeout: patience}
	r.retrying = append(r.retrying, testcluster.Connect(r.t, config))
	r.oneAttempt = append(r.oneAttempt, r.newOneAttemptClient(len(r.endpoints)-1))
}

// newOneAttemptClient returns a client without retries, which uses no other server.
func (r *run) newOneAttemptClient(server int) *client.Client {
	endpoint := r.endpoints[server]
	return testcluster.Connect(r.t, client.Config{
		Endpoints: []string{endpoint},
		Timeout:   patience,
		Retry:     client.RetryPolicy{MaxAttempts: 1},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if "http://"+address != endpoint {
				return nil, syscall.ECONNREFUSED
			}
			return r.cluster.Dial(ctx, address)
		},
	})
}

// has reports whether the scenario has a fault of this kind.
func (s *scenario) has(kind faultKind) bool {
	return slices.ContainsFunc(s.Bursts, func(b burst) bool {
		return slices.ContainsFunc(b.Faults, func(f fault) bool { return f.Kind == kind })
	})
}

// now returns the virtual time. No two results are equal, so they also order the events that happen
// while the virtual time stands still.
func (r *run) now() instant {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock = max(r.clock+1, instantOf(time.Now()))
	return r.clock
}

// disturb runs faults.
func (r *run) disturb(faults func()) {
	r.disturbedUntil.Store(int64(never))
	faults()
	r.disturbedUntil.Store(int64(r.now() + instant(recoveryTime)))
}

// isDisturbed reports whether a call that is not retried may fail. That is so from the first fault
// on, because the cluster may move leaders and replicas long after a fault.
func (r *run) isDisturbed() bool {
	return r.disturbedUntil.Load() != 0 || time.Since(r.began) > calmTime
}

func (r *run) runBurst(b burst) {
	firstRecord := len(r.records)
	var callers sync.WaitGroup
	for _, calls := range b.Callers {
		callers.Go(func() {
			for _, c := range calls {
				r.perform(c)
			}
		})
	}
	callersDone := make(chan struct{})
	go func() {
		callers.Wait()
		close(callersDone)
	}()
	if b.Probe != nil {
		r.runProbe(*b.Probe)
	} else if len(b.Faults) > 0 {
		r.disturb(func() {
			var faults sync.WaitGroup
			for _, f := range b.Faults {
				faults.Go(func() { r.inject(f, callersDone) })
			}
			faults.Wait()
		})
	}
	<-callersDone
	wait(b.Pause)
	for _, rec := range r.records[firstRecord:] {
		if rec.call.Repetition != nil {
			callers.Go(func() { r.repeatLater(rec) })
		}
	}
	callers.Wait()
}

// wait lets virtual time pass, which takes no real time.
func wait(d time.Duration) { time.Sleep(d) }

// await fails the test unless a condition comes to hold.
func (r *run) await(what string, holds func() bool) {
	deadline := time.Now().Add(patience)
	for pause := 5 * time.Millisecond; r.ctx.Err() == nil && !holds(); pause = min(2*pause, time.Second) {
		if time.Now().After(deadline) {
			r.fail(fmt.Errorf("waited for %v without faults, but it is not true that %s", patience, what))
		}
		wait(pause)
	}
}

// finish checks that the cluster works after the faults: keys expire, every server reads and writes
// all keys, so no key is still locked, and all watchers catch up.
func (r *run) finish(witness *watcher, watchers []*watcher) {
	r.isFinishing.Store(true)
	r.await("all keys with a short expiry are gone", func() bool {
		l := r.list(call{Kind: listCall, Retries: true, Listing: client.ListOptions{Prefix: keyPrefix}})
		return !slices.ContainsFunc(l.items, func(item client.Item) bool {
			return item.ExpiresIn > 0 && item.ExpiresIn <= shortExpiry
		})
	})
	for server := range r.endpoints {
		r.await("a transaction writes all keys", func() bool { return r.writeAll(server) != nil })
	}
	for i, o := range r.FinalListings {
		c := call{Kind: countCall, Server: i % len(r.endpoints), Retries: true, Listing: o}
		r.list(c)
		if c.Kind = listCall; o.Snapshot {
			r.list(c)
		} else {
			r.listWithoutClient(c)
		}
	}
	// The witness stops last, so that it has every change that another watcher has.
	for _, w := range append(slices.Clone(watchers), witness) {
		r.await(fmt.Sprintf("the watch %+v gets new changes", w.plan.Options), func() bool {
			writes := r.writeAll(0)
			wait(250 * time.Millisecond) // a follower learns of the last commit with a delay
			return writes != nil && w.hasSeen(r.Keys, writes)
		})
		w.stop()
	}
}

// writeAll puts all keys in one transaction. It returns nil unless all revisions are known.
func (r *run) writeAll(server int) []result {
	c := call{Kind: transactionCall, Server: server, Retries: true, Timeout: patience}
	for key := range r.Keys {
		c.Operations = append(c.Operations, operation{Kind: put, Key: key, ValueKind: numberValue})
	}
	c = r.complete(c)
	results := r.send(r.newRecord(c), c).results
	if slices.ContainsFunc(results, func(seen result) bool { return seen.revision == 0 }) {
		return nil
	}
	return results
}

// check checks the history, after all callers and watchers have ended.
func (r *run) check(witness *watcher, watchers []*watcher) error {
	r.coverage.add("scenario", 1)
	if first := witness.watches[0]; first.gap != 0 {
		r.coverage.add(unjudged, 1)
		return r.checkGap(first)
	}
	m, err := newModel(r.Keys, witness.watches[0])
	if err != nil {
		return err
	}
	steps := slices.Concat(m.stepsOfRecords(r.records), m.stepsOfWitness())
	for _, rec := range r.records {
		err = cmp.Or(err, checkReplays(rec))
	}
	for _, l := range r.listings {
		more, wrong := m.stepsOfListing(l)
		steps, err = append(steps, more...), cmp.Or(err, wrong)
	}
	for _, watcher := range append(watchers, witness) {
		for _, w := range watcher.watches {
			more, wrong := m.stepsOfWatch(w)
			steps, err = append(steps, more...), cmp.Or(err, wrong, r.checkGap(w))
			r.coverage.add("watch event", len(w.events))
		}
	}
	if err != nil {
		return err
	}
	r.coverage.add("operation", len(r.records)+len(r.listings))
	return linearize(m, steps)
}
