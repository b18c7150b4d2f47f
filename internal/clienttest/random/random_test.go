// Package random has the random test of the Go client. Clients call a real node through a front end
// that refuses, loses, delays and cuts requests and replies. The front end records what the node
// has executed, and a watch at the node records every change. The test compares what the clients
// have returned with both records.
package random

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/randomtest"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

const (
	scenarioCount = 30
	// scenariosForRareEvents is the number of scenarios from which on a run must also have had the
	// events that only some scenarios have. A shorter run could miss one of them by chance.
	scenariosForRareEvents = 150
	// connectTimeout is the clients' Config.ConnectTimeout, which also limits their probes.
	connectTimeout = 3 * time.Second
	// longestWait is how long the test waits for anything before it reports a hang.
	longestWait = 20 * time.Minute
)

func TestRandomClient(t *testing.T) {
	totals := map[string]int{}
	counts := randomtest.Counts{Short: scenarioCount, Long: scenariosForRareEvents}
	randomtest.Run(t, counts, rapid.Custom(drawScenario), func(t *testing.T, s scenario) error {
		totals["scenarios"]++
		w := newWorld(t, s, totals)
		if w.run(t.Context()) {
			w.check()
		}
		return w.report.err()
	})
	t.Log(totals)
	expected := []string{"applied"}
	if totals["scenarios"] >= scenariosForRareEvents {
		expected = append(expected, "not-applied", "unknown", "replayed", "auto-batched", "executed late",
			"listed items", "watch events", "tenures", "renewals of leases", "refused in a cut reply")
	}
	for _, what := range expected {
		if totals[what] == 0 {
			t.Errorf("no scenario has counted anything as %q", what)
		}
	}
}

// origin is the time at which every test in virtual time begins.
var origin = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func now() time.Duration { return time.Since(origin) }

// pause lets virtual time pass.
func pause(d time.Duration) { time.Sleep(d) }

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// report collects the violations of one scenario. It is safe for concurrent use.
type report struct {
	mu         sync.Mutex
	violations []error
	totals     map[string]int // of all scenarios
}

func (r *report) add(format string, arguments ...any) { r.addError(fmt.Errorf(format, arguments...)) }

func (r *report) addError(err error) {
	const enough = 3
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && len(r.violations) < enough {
		r.violations = append(r.violations, err)
	}
}

func (r *report) count(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals[what]++
}

func (r *report) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.violations...)
}

// application is one client with its settings.
type application struct {
	*client.Client
	name      string // its User-Agent
	settings  clientSettings
	isClosing atomic.Bool
	closed    time.Duration // when Close has returned
}

// world is everything that takes part in one scenario.
type world struct {
	t        *testing.T
	scenario scenario
	front    *frontEnd
	ledger   *ledger
	changes  *changeLog
	report   *report

	applications []*application
	actors       sync.WaitGroup         // the goroutines of the current phase
	unique       atomic.Int64           // makes values and names unique
	observed     atomic.Pointer[string] // the leader that the observer of the election has reported last

	mu      sync.Mutex // guards the fields below
	tenures []*tenure
	leases  []*leaseOwner
}

func newWorld(t *testing.T, s scenario, totals map[string]int) *world {
	network := new(memnet.Network)
	cluster := testcluster.New(t, testcluster.Options{Nodes: 1, Network: network})
	listener, err := network.Listen(t.Context(), "127.0.1.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, scenario: s, report: &report{totals: totals}, changes: &changeLog{byKey: map[string][]change{}}}
	w.ledger = &ledger{
		report:       w.report,
		latest:       map[claim]*operation{},
		highest:      map[uint64]uint64{},
		lacksWriters: map[string]bool{},
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return cluster.Dial(ctx, address) }
	node := &upstream{
		address:        cluster.Nodes[0].APIAddress(),
		transport:      &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100, IdleConnTimeout: 5 * time.Second},
		report:         w.report,
		firstExecution: map[string]time.Duration{},
	}
	t.Cleanup(node.transport.CloseIdleConnections)
	w.front = &frontEnd{
		plan:           s.Faults,
		began:          now(),
		node:           node,
		ledger:         w.ledger,
		network:        network,
		listener:       listener,
		seenIdentities: map[string]bool{},
		repaired:       make(chan struct{}),
	}
	return w
}

func (w *world) connect(settings clientSettings) *application {
	app := &application{name: fmt.Sprint("client", len(w.applications)), settings: settings}
	config := client.Config{
		Timeout:          settings.Timeout,
		AttemptTimeout:   settings.AttemptTimeout,
		ConnectTimeout:   connectTimeout,
		Retry:            settings.Retry,
		DirectRouting:    settings.DirectRouting,
		DisableAutoBatch: settings.DisableAutoBatch,
		MaxConnections:   settings.MaxConnections,
		Dial:             w.front.dial,
		UserAgent:        app.name,
	}
	for i := range w.scenario.Endpoints {
		config.Endpoints = append(config.Endpoints, "http://"+endpointAddress(i))
	}
	app.Client = testcluster.Connect(w.t, config)
	w.applications = append(w.applications, app)
	return app
}

func (w *world) close(app *application) {
	if app.isClosing.Swap(true) {
		return
	}
	began := now()
	w.report.addError(app.Close())
	if app.closed = now(); app.closed > began+cleanupTime {
		w.report.add("Close of %s has taken from %v to %v", app.name, began, app.closed)
	}
}

// run plays the scenario. It returns false if something hangs.
func (w *world) run(ctx context.Context) bool {
	if err := w.changes.follow(ctx, w.front.node); err != nil {
		w.t.Fatal(err)
	}
	var apps []*application
	for _, settings := range w.scenario.Clients {
		app := w.connect(settings)
		if apps = append(apps, app); settings.CloseAt > 0 {
			w.at(settings.CloseAt, func() { w.close(app) })
		}
	}
	var watching sync.WaitGroup
	watchers := w.startWatchers(ctx, apps, &watching)
	if !w.play(w.scenario.Faulty, apps) {
		return false
	}
	close(w.front.repaired)
	pause(connectTimeout + time.Second) // the probes that have met a fault end
	for i, app := range apps {
		if app.isClosing.Load() {
			apps[i] = w.connect(app.settings)
		}
	}
	if !w.play(w.scenario.Calm, apps) {
		return false
	}
	w.awaitWatchers(watchers)
	for _, app := range apps {
		w.closeWithLock(ctx, app)
	}
	pause(connectTimeout + time.Second) // net/http does not cancel a dial with its request
	synctest.Wait()
	w.checkLeaks()
	return w.await("the watches of closed clients", &watching) && w.await("the front end", &w.front.busy)
}

// at calls f in a goroutine of the current phase, after a delay.
func (w *world) at(delay time.Duration, f func()) {
	// Equal times would make timeouts of different calls expire at the same moment as their
	// replies.
	delay += time.Duration(w.unique.Add(1)) * 1009 * time.Nanosecond
	w.actors.Go(func() {
		pause(delay)
		f()
	})
}

func (w *world) play(p phase, apps []*application) bool {
	for _, b := range p.Bursts {
		for _, plan := range b.Calls {
			w.at(b.At, func() { w.makeCall(apps[b.Client], plan) })
		}
	}
	for _, plan := range p.Contenders {
		w.at(plan.At, func() { w.contend(apps[plan.Client], plan) })
	}
	for _, plan := range p.Leases {
		w.at(plan.At, func() { w.ownLease(apps[plan.Client], plan) })
	}
	return w.await("the calls", &w.actors)
}

func (w *world) await(what string, group *sync.WaitGroup) bool {
	done := make(chan struct{})
	go func() {
		group.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(longestWait):
		w.report.add("%s have not ended within %v: %v", what, longestWait, goroutinesOfClients())
		return false
	}
}

// startWatchers starts the watchers, and an observer if the scenario has an election. It returns a
// function for each of them that says whether it has caught up.
func (w *world) startWatchers(ctx context.Context, apps []*application, group *sync.WaitGroup) (checks []func() error) {
	for _, plan := range w.scenario.Watchers {
		watcher := &watcher{plan: plan, app: apps[plan.Client], changes: w.changes}
		checks = append(checks, watcher.checkCurrent)
		w.at(plan.At, func() { group.Go(func() { watcher.run(ctx, w.report) }) })
	}
	for _, plan := range append(w.scenario.Faulty.Contenders, w.scenario.Calm.Contenders...) {
		if app := apps[plan.Client]; plan.Kind == campaigns {
			group.Go(func() { w.observe(ctx, app) })
			return append(checks, w.checkObserver)
		}
	}
	return checks
}

func (w *world) awaitWatchers(checks []func() error) {
	const patience = 5 * time.Minute
	pause(logDelay)
	deadline := now() + patience
	for _, check := range checks {
		err := check()
		for ; err != nil && now() < deadline; err = check() {
			pause(500 * time.Millisecond)
		}
		if err != nil {
			w.report.add("%v after the faults have ended, %v", patience, err)
		}
	}
}

// check runs the checks that need the whole history, and counts what the scenario has reached.
func (w *world) check() {
	w.ledger.checkOperations(w.scenario.Faults)
	w.checkHistory()
	w.checkTenures()
	w.checkJobs()
	w.checkLeases()
	for _, l := range w.ledger.listings {
		w.report.totals["listed items"] += len(l.items)
	}
	for _, o := range w.ledger.operations {
		w.report.count(string(client.OutcomeOf(o.err)))
		if o.answer.replayed {
			w.report.count("replayed")
		}
		for _, a := range o.attempts {
			if a.exchange.kind == autoBatchRequest {
				w.report.count("auto-batched")
			}
			if e := a.exchange; e.fault.Request == refuseLines && e.fault.Reply == cutAfterLine && a.executed == 0 {
				w.report.count("refused in a cut reply")
			}
			if a.executed > o.call.ended {
				w.report.count("executed late")
			}
		}
	}
}
