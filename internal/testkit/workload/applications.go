package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/await"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/linearizability/transactions"
)

// Applications runs small clients that use the Features and check kvorum's promises themselves.
// Their keys are not part of the recorded history; see IsOfApplication.
type Applications struct {
	Seed      uint64
	Endpoints []string
	Credentials
	Dial     func(ctx context.Context, address string) (net.Conn, error) // as in client.Config
	Features []Feature                                                   // default: all that work with any cluster
	// Broken is called with a *BrokenPromise, from several goroutines.
	Broken func(error)
	// ClockError is how much faster than real time the clock of a node may be; 0.2 is 20 %.
	ClockError float64
	// WrongWallClocks says that the wall clocks of nodes and clients may differ. The caller must
	// then check ApplicationsReport.DeadlineReads itself.
	WrongWallClocks bool
	Pause           time.Duration // mean time between two operations of each client; default 300 ms
	// Tick, if not 0, makes the clients begin their operations close to multiples of Tick, so that
	// they compete with each other.
	Tick time.Duration
	// CatchUp is how long the cluster may take, after the context has ended, to finish outstanding
	// work such as delivering the last events of a watch. The clients also keep running for up to
	// this long while a feature has not had enough of the successes in its Needs. Set CatchUp only
	// if all faults end with the context. 0 disables both checks.
	CatchUp time.Duration
}

// applicationPrefix is the first byte of all keys whose names the Applications can choose freely.
const applicationPrefix = "~"

// IsOfApplication reports whether a key belongs to the Applications, and is therefore not part of
// the recorded history.
func IsOfApplication(key string) bool {
	return slices.ContainsFunc([]string{applicationPrefix, "lease:", "queue:", "election:"}, func(prefix string) bool {
		return strings.HasPrefix(key, prefix)
	})
}

// WithoutApplications returns the commits whose keys do not belong to the Applications.
func WithoutApplications(all []lin.Commit) []lin.Commit {
	var commits []lin.Commit
	for _, c := range all {
		if !IsOfApplication(c.Key) {
			commits = append(commits, c)
		}
	}
	return commits
}

// sharedState is the state that all clients of one run share.
type sharedState struct {
	watched        *watchedKeys
	registers      *registers
	jobs           *jobs
	lock, election *fencing
	deadlines      deadlines
}

func newSharedState(ctx context.Context) *sharedState {
	return &sharedState{
		watched:   newWatchedKeys(ctx),
		registers: &registers{start: time.Now(), history: transactions.History{Model: transactions.Revisions}},
		jobs:      &jobs{byID: map[string]*job{}},
		lock:      &fencing{tokens: map[uint64]bool{}, writes: map[uint64]uint64{}},
		election:  &fencing{tokens: map[uint64]bool{}},
	}
}

// Run runs the clients of the features until ctx ends. See CatchUp for what happens after that.
func (a Applications) Run(ctx context.Context) (ApplicationsReport, error) {
	a.Pause = cmp.Or(a.Pause, 300*time.Millisecond)
	if a.Features == nil {
		a.Features = defaultFeatures()
	}
	shared := newSharedState(ctx)
	var programs []program
	for _, f := range a.Features {
		if f.IsApplication() {
			programs = append(programs, f.programs(shared)...)
		}
	}
	var counted successes
	var running sync.WaitGroup
	defer running.Wait()
	working, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	due, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	for i, program := range programs {
		p, err := a.program(working, i)
		if err != nil {
			return ApplicationsReport{}, err
		}
		p.successes, p.due, p.transport = &counted, due, a.newTransport()
		running.Go(func() {
			defer p.client.Close()
			defer p.transport.CloseIdleConnections()
			program(p)
		})
	}
	<-ctx.Done()
	if missing := counted.await(neededBy(a.Features), a.CatchUp); len(missing) > 0 {
		a.Broken(FeatureProgress.errorf("%s after the last fault, these have occurred fewer than %d times: %q",
			a.CatchUp, minSuccesses, missing))
	}
	stop()
	defer time.AfterFunc(a.CatchUp, giveUp).Stop()
	running.Wait()
	shared.lock.check(a.Broken)
	_, undecided := shared.registers.check(a.Broken)
	return ApplicationsReport{
		Successes:     counted.all(),
		Undecided:     undecided,
		DeadlineReads: shared.deadlines.unchecked,
	}, nil
}

// application is the state of one client of the Applications.
type application struct {
	Applications
	ctx    context.Context
	client *client.Client
	random *rand.Rand
	number int

	// The clients of a Set leave the following fields unset.
	successes *successes
	// ends CatchUp after the clients were stopped; by then all outstanding work must be done
	due          context.Context
	transport    *http.Transport
	httpFailures int
}

func (a Applications) program(ctx context.Context, number int) (*application, error) {
	cl, err := a.connect(number, 2*time.Second)
	if err != nil {
		return nil, err
	}
	return &application{
		Applications: a,
		ctx:          ctx,
		client:       cl,
		random:       rand.New(rand.NewPCG(a.Seed, uint64(number)|1<<34)),
		number:       number,
	}, nil
}

// config returns the configuration of the Go client for the application with this number. Different
// applications begin at different nodes.
func (a Applications) config(number int) client.Config {
	turned := make([]string, 0, len(a.Endpoints))
	for i := range a.Endpoints {
		turned = append(turned, a.Endpoints[(i+number)%len(a.Endpoints)])
	}
	return client.Config{
		Endpoints:      turned,
		Dial:           a.dial,
		Token:          a.Token,
		TLS:            a.TLS,
		Timeout:        6 * time.Second,
		AttemptTimeout: 2 * time.Second,
		ConnectTimeout: 2 * time.Second,
		Retry:          client.RetryPolicy{Base: 20 * time.Millisecond, Max: 500 * time.Millisecond},
	}
}

// newClient returns an additional Go client, whose configuration is modified by change.
func (p *application) newClient(number int, change func(*client.Config)) *client.Client {
	config := p.config(number)
	change(&config)
	c, err := client.New(config)
	if err != nil {
		panic(err) // cannot happen: the application's first Go client has the same endpoints
	}
	return c
}

func (a Applications) connect(number int, attemptTimeout time.Duration) (*client.Client, error) {
	config := a.config(number)
	config.AttemptTimeout = attemptTimeout
	cl, err := client.New(config)
	if err != nil {
		return nil, fmt.Errorf("workload: %w", err)
	}
	return cl, nil
}

// next pauses until the client's next turn. It returns false when the run is over.
func (p *application) next() bool {
	pause := time.Duration(p.random.ExpFloat64() * float64(p.Pause))
	if p.Tick > 0 {
		const spread = 8 * time.Millisecond // about the time of a transaction
		pause = time.Until(time.Now().Add(pause+p.Tick).Truncate(p.Tick)) +
			time.Duration(p.random.Int64N(int64(spread)))
	}
	return p.sleep(pause)
}

// sleep waits for d. It returns false when the run is over.
func (p *application) sleep(d time.Duration) bool {
	return await.Sleep(p.ctx, d) && p.ctx.Err() == nil
}

// leastLife returns the shortest time, on the client's clock, for which a key with this time to
// live is guaranteed to exist.
func (p *application) leastLife(ttl time.Duration) time.Duration {
	return leastLife(ttl, p.ClockError)
}

func leastLife(ttl time.Duration, clockError float64) time.Duration {
	return time.Duration(float64(ttl)/(1+clockError)) - 20*time.Millisecond // clocks can be coarse
}

// report passes on a broken promise, unless it is nil.
func (p *application) report(broken error) {
	if broken != nil {
		p.Broken(broken)
	}
}

// eventually calls unfinished until it returns nil. If it still fails when p.due has ended, long
// after the last fault, the last error is reported as a broken promise (unless CatchUp is 0).
func (p *application) eventually(unfinished func() error) {
	err := unfinished()
	for ; err != nil && p.due.Err() == nil; err = unfinished() {
		time.Sleep(300 * time.Millisecond)
	}
	if p.CatchUp > 0 {
		p.report(err)
	}
}

// check reports a broken promise if err is an error that a correct client should never get.
func (p *application) check(err error) {
	if isUnexpected(err) {
		p.Broken(ValidRequest.errorf("an application's request was refused: %v", err))
	}
}
