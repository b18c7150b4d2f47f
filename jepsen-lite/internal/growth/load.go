package growth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
	lin "github.com/kvorum/kvorum/linearizability"
)

// load runs the clients of a measurement. The clients with mixed operations work in episodes of a
// few seconds, and use new keys in each episode, because the search for a linearization is slow if
// one key has a long history.
type load struct {
	*trial.Recorder
	run       *run
	endpoints []string
	stop      context.CancelFunc
	working   sync.WaitGroup

	// The fields below belong to the client goroutines until these have ended.
	keys     []string
	next     int          // number of the next client; each number is used once in a history
	failures atomic.Int64 // failures, and replies that no correct client should get
	err      error
	broken   atomic.Int64 // number of broken guarantees that the applications found
	unproved error        // set if the checks of the applications were inconclusive
}

const (
	episode          = 4 * time.Second
	keysOfEpisode    = 240
	prefixBytes      = len("e0000-00") // listings cover ten keys
	operationTimeout = 10 * time.Second
	probeEvery       = 50 * time.Millisecond
	clientsOfProbe   = 4
)

// probedSlots returns the slots to which the probes write. With 12 shards, each shard owns two of
// them.
func probedSlots() []byte { return []byte("abcdefghijklmnopqrstuvwx") }

// startLoad starts the clients. If probes is set, it also starts clients that write to each of the
// probed slots every 50 ms. Each of these clients sends its requests to a single node.
func (r *run) startLoad(ctx context.Context, c *cluster.Cluster, probes bool) *load {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{Recorder: trial.NewRecorder(), run: r, endpoints: c.Endpoints(), stop: cancel}
	r.Say("clients begin at %s", time.Now().UTC().Format("15:04:05.000")) // as in the nodes' logs
	if probes {
		l.startProbes(ctx)
	}
	if r.upgrades {
		l.startApplications(ctx)
	}
	l.working.Go(func() {
		for number := 0; ctx.Err() == nil && l.err == nil; number++ {
			l.err = l.episode(ctx, number)
		}
	})
	return l
}

func (l *load) startProbes(ctx context.Context) {
	for i, slot := range probedSlots() {
		probe := workload.AvailabilityProbe{
			First:     l.next,
			Endpoints: l.endpoints,
			Every:     probeEvery,
			Limit:     operationTimeout,
		}
		for client := range clientsOfProbe {
			probe.Keys = append(probe.Keys, fmt.Sprintf("s%02d-%d:%c", i, client, slot))
		}
		l.next += clientsOfProbe
		l.keys = append(l.keys, probe.Keys...)
		l.working.Go(func() {
			if err := probe.Run(ctx, l); err != nil {
				panic(err) // invalid endpoints are a bug in this package
			}
		})
	}
}

// startApplications starts programs that use transactions, watches, locks and expiry.
func (l *load) startApplications(ctx context.Context) {
	applications := workload.Applications{
		Endpoints:  l.endpoints,
		ClockError: 0.05,
		Pause:      30 * time.Millisecond,
		Broken: func(err error) {
			l.broken.Add(1)
			l.unexpected(err)
		},
	}
	l.working.Go(func() {
		report, err := applications.Run(ctx)
		if err != nil {
			panic(err) // invalid endpoints are a bug in this package
		}
		if missing := report.Missing(); len(missing) > 0 {
			l.unproved = fmt.Errorf("the applications prove too little: these never occurred: %q", missing)
		} else if report.Undecided != "" {
			l.unproved = fmt.Errorf("the check of the transactions is undecided: %s", report.Undecided)
		}
	})
}

// episode lets the clients work on new keys for a while.
func (l *load) episode(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, episode)
	defer cancel()
	config := workload.Config{
		Seed:             uint64(number),
		Clients:          l.run.Clients,
		First:            l.next,
		Endpoints:        l.endpoints,
		EndpointsOnly:    true,
		Pause:            time.Millisecond,
		OperationTimeout: operationTimeout,
		PrefixBytes:      prefixBytes,
		FullTimeout:      true,
		AlwaysRetries:    l.run.restarts,
		Unexpected:       l.unexpected,
	}
	if l.run.upgrades && number%2 == 1 { // calls that begin together are auto-batched
		config.Shared, config.Tick = true, 10*time.Millisecond
	}
	l.next += config.Clients
	for i := range keysOfEpisode {
		config.Keys = append(config.Keys, fmt.Sprintf("e%04d-%03d:%c", number, i, 'a'+i%26))
	}
	l.keys = append(l.keys, config.Keys...)
	return workload.Run(ctx, config, l)
}

// maxLoggedFailures limits how many failures of a run are logged.
const maxLoggedFailures = 5

// unexpected counts a failed operation and logs its error.
func (l *load) unexpected(err error) {
	if l.failures.Add(1) <= maxLoggedFailures {
		l.run.Say("at %.1f s: %v", time.Duration(l.Now()).Seconds(), err)
	}
}

// checkTimeout limits the check of a history.
const checkTimeout = 5 * time.Minute

// end stops the clients, reads every key at every running node, and checks both the history and the
// keys that were stored before the change. wrong counts the keys whose history is not linearizable,
// the stored keys that were lost or changed, and the broken guarantees that the applications found.
func (l *load) end(ctx context.Context, c *cluster.Cluster) (operations []lin.Operation, wrong Figure, err error) {
	l.stop()
	if err := cluster.Await(ctx, func() error {
		l.working.Wait()
		return nil
	}); err != nil {
		return nil, newWrongKeys(), err
	}
	during := len(l.History().Operations)
	var endpoints []string
	for _, n := range c.Nodes {
		if n.Answers() {
			endpoints = append(endpoints, n.URL())
		}
	}
	reading, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	l.err = errors.Join(l.err, cluster.Await(reading, func() error {
		return workload.ReadAll(reading, workload.Config{First: l.next, Endpoints: endpoints, Keys: l.keys}, l)
	}))
	history := l.History()
	operations = history.Operations
	file := filepath.Join(l.run.directory, "history.jsonl")
	l.err = errors.Join(l.err, testrun.WriteFile(file, func(w io.Writer) error {
		return testrun.WriteHistory(w, history)
	}))
	l.run.Say("checking %d operations", len(operations))
	report := lin.Check(ctx, operations, lin.Options{Timeout: checkTimeout})
	wrong = newWrongKeys()
	wrong.addWrongKeys(report)
	lost, err := l.run.countLost(ctx, c)
	if lost > 0 {
		wrong.Value += float64(lost)
		wrong.Note = fmt.Sprintf("%d of the keys stored before are lost or changed", lost)
	}
	if broken := l.broken.Load(); broken > 0 {
		wrong.Value += float64(broken)
		wrong.Note = fmt.Sprintf("%d promises to applications are broken", broken)
	}
	return operations[:during], wrong, errors.Join(l.err, l.unproved, err)
}
