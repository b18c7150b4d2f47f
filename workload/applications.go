package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/linearizability/transactions"
	"github.com/kvorum/kvorum/wire"
)

// Applications are small programs that use the Features, and check by themselves what they are
// promised. Their keys are not in the history: see IsOfApplication.
type Applications struct {
	Seed      uint64
	Endpoints []string
	Credentials
	Features []Feature // default: all that work with any cluster
	// Broken is called with a *BrokenPromise, from several goroutines.
	Broken func(error)
	// ClockError is how much faster than real time the clock of a node may be; 0.2 is 20 %.
	ClockError float64
	// WrongWallClocks: nodes and clients do not share a wall clock. Then the caller must check
	// ApplicationsReport.DeadlineReads.
	WrongWallClocks bool
	Pause           time.Duration // mean time between two operations of each program; default 300 ms
	// Tick, if not 0, lets the programs begin their operations close to multiples of it, so that
	// they compete.
	Tick time.Duration
	// CatchUp is how long the cluster may take for what is due after the context has ended, such as
	// the last events of a watch. The programs also go on for so long while a feature has fewer
	// than MinSuccesses. Set it only if all faults end with the context. 0: neither is done.
	CatchUp time.Duration
}

// applicationPrefix is the first byte of all keys whose names they can choose.
const applicationPrefix = "~"

// IsOfApplication reports whether a key is not in the history, because one of the Applications has
// it.
func IsOfApplication(key string) bool {
	return slices.ContainsFunc([]string{applicationPrefix, "lease:", "queue:", "election:"}, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// WithoutApplications leaves out the commits of the Applications.
func WithoutApplications(all []lin.Commit) []lin.Commit {
	var commits []lin.Commit
	for _, c := range all {
		if !IsOfApplication(c.Key) {
			commits = append(commits, c)
		}
	}
	return commits
}

// sharedState is what the programs of one run know together.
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

// Run runs the programs of the features until ctx ends. See CatchUp for the time after that.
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
	for i, program := range programs {
		p, err := a.program(working, i)
		if err != nil {
			return ApplicationsReport{}, err
		}
		p.successes = &counted
		running.Go(func() {
			defer p.client.Close()
			program(p)
		})
	}
	<-ctx.Done()
	counted.await(neededBy(a.Features), a.CatchUp)
	stop()
	running.Wait()
	shared.lock.check(a.Broken)
	_, undecided := shared.registers.check(a.Broken)
	return ApplicationsReport{Successes: counted.all(), Undecided: undecided, DeadlineReads: shared.deadlines.unchecked}, nil
}

// application is one of the programs.
type application struct {
	Applications
	ctx    context.Context
	client *client.Client
	random *rand.Rand
	number int

	successes *successes // nil in the programs of a Set, which has its own counts
}

func (a Applications) program(ctx context.Context, number int) (*application, error) {
	cl, err := a.connect(number, 2*time.Second)
	if err != nil {
		return nil, err
	}
	return &application{Applications: a, ctx: ctx, client: cl, random: rand.New(rand.NewPCG(a.Seed, uint64(number)|1<<34)), number: number}, nil
}

// connect returns the client of a program. Programs begin at different nodes.
func (a Applications) connect(number int, attemptTimeout time.Duration) (*client.Client, error) {
	turned := make([]string, 0, len(a.Endpoints))
	for i := range a.Endpoints {
		turned = append(turned, a.Endpoints[(i+number)%len(a.Endpoints)])
	}
	cl, err := client.New(client.Config{Endpoints: turned, Token: a.Token, TLS: a.TLS, Timeout: 6 * time.Second, AttemptTimeout: attemptTimeout, AutoIdempotency: number%2 == 0,
		ConnectTimeout: 2 * time.Second, Retry: client.RetryPolicy{Base: 20 * time.Millisecond, Max: 500 * time.Millisecond}})
	if err != nil {
		return nil, fmt.Errorf("workload: %w", err)
	}
	return cl, nil
}

// next waits for the next turn. It reports false when the time is over.
func (p *application) next() bool {
	pause := time.Duration(p.random.ExpFloat64() * float64(p.Pause))
	if p.Tick > 0 {
		const spread = 8 * time.Millisecond // about the time of a transaction
		pause = time.Until(time.Now().Add(pause+p.Tick).Truncate(p.Tick)) + time.Duration(p.random.Int64N(int64(spread)))
	}
	return p.sleep(pause)
}

// sleep reports false when the time is over.
func (p *application) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return p.ctx.Err() == nil
	case <-p.ctx.Done():
		return false
	}
}

// leastLife is how long a key with a time to live is certainly there, by the clock of a program.
func (p *application) leastLife(ttl time.Duration) time.Duration {
	return time.Duration(float64(ttl)/(1+p.ClockError)) - 20*time.Millisecond // clocks can be coarse
}

// check reports errors that a correct client never gets.
func (p *application) check(err error) {
	if isUnexpected(err) {
		p.Broken(ValidRequest.errorf("an application's request was refused: %v", err))
	}
}

// accounts are in different slots. Money moves between them, and never appears or disappears.
func accounts() []string {
	return []string{applicationPrefix + "account-a", applicationPrefix + "account-b", applicationPrefix + "account-c", applicationPrefix + "account-d"}
}

// transfer also counts its transfers, to see that each is executed once.
func (p *application) transfer() {
	done := counter{key: fmt.Sprintf("%stransfers-%c", applicationPrefix, 'g'+p.number)}
	for p.next() {
		all := accounts()
		from := p.random.IntN(len(all))
		to := (from + 1 + p.random.IntN(len(all)-1)) % len(all)
		reply, err := p.client.Transact(context.Background(), wire.TransactionRequest{Then: []wire.BatchOperation{
			{Op: "increment", Key: []byte(all[from]), By: -1}, {Op: "increment", Key: []byte(all[to]), By: 1}, {Op: "increment", Key: []byte(done.key), By: 1},
		}})
		p.check(err)
		if outcome := outcomeOfTransaction(reply, err); outcome != wire.Applied {
			done.missed(outcome)
			continue
		}
		p.succeeded(Transferred)
		if err := done.shows(reply.Results[2].Value); err != nil {
			p.Broken(ExactlyOnce.errorf("%v", err))
		}
	}
}

// audit reads all accounts at one moment: they begin at 0, so the sum must be 0.
func (p *application) audit() {
	for p.next() {
		var reads wire.TransactionRequest
		for _, key := range accounts() {
			reads.Then = append(reads.Then, wire.BatchOperation{Op: "get", Key: []byte(key)})
		}
		reply, err := p.client.Transact(context.Background(), reads)
		p.check(err)
		if err != nil || reply.Replayed {
			continue
		}
		p.succeeded(Audited)
		sum := 0
		for _, o := range reply.Results {
			n, _ := strconv.Atoi(string(o.Value)) // an absent account has 0
			sum += n
		}
		if sum != 0 {
			p.Broken(TransactionAtomicity.errorf("the accounts have %d together after transfers among them, want 0: %v", sum, reply.Results))
		}
	}
}

// counter is a number that one program increments by 1. Each increment counts once. One of unknown
// outcome may count once, also much later.
type counter struct {
	key     string
	last    int
	unknown int // increments since last that may have counted
}

// missed notes an increment whose number is not known.
func (c *counter) missed(outcome wire.Outcome) {
	if outcome != wire.NotApplied {
		c.unknown++
	}
}

// shows notes the number after an increment. It returns an error if it can't be right.
func (c *counter) shows(value []byte) error {
	n, err := strconv.Atoi(string(value))
	if err != nil || n <= c.last || n > c.last+1+c.unknown {
		err = fmt.Errorf("%s shows %q after %d, one increment, and %d that may have counted since", c.key, value, c.last, c.unknown)
	}
	c.unknown -= n - c.last - 1
	c.last = n
	return err
}

// expire stores keys with a time to live, and reads them until they are gone: not too early.
func (p *application) expire() {
	for n := 0; p.next(); n++ {
		key, ttl := fmt.Sprintf("%sexpires%d-%c", applicationPrefix, n, 'a'+n%26), time.Duration(200+p.random.IntN(2000))*time.Millisecond
		start := time.Now()
		results, err := p.client.Batch(context.Background(), []wire.BatchOperation{{Op: "put", Key: []byte(key), Value: []byte("x"), TTL: uint64(ttl.Milliseconds()), IdempotencyKey: client.NewIdempotencyKey()}}, client.OnlyThisCall())
		p.check(err)
		if results[0].Outcome != wire.Applied {
			continue
		}
		for p.next() {
			_, err := p.client.Get(context.Background(), key)
			p.check(err)
			if !errors.Is(err, client.ErrNotFound) {
				continue
			}
			p.succeeded(Expired)
			if lived := time.Since(start); lived < p.leastLife(ttl) {
				p.Broken(ExpiryNotEarly.errorf("%s was to live %s and was gone after %s", key, ttl, lived))
			}
			break
		}
	}
}
