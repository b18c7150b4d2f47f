// Package workload simulates the clients of a cluster and reports the call and return of every
// operation to a Recorder. The simulator and jepsen-lite run the same workload with the real client
// package, so their histories can be compared.
package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/network"
	lin "github.com/kvorum/kvorum/linearizability"
)

// Config configures the clients. Only Endpoints is required.
type Config struct {
	Credentials
	Seed    uint64
	Clients int // number of concurrent clients, each with one operation at a time; default 8
	First   int // number of the first client; workloads that share a history must use different numbers
	// Bound is the number of additional clients that are each bound to a single endpoint. They are
	// numbered after the other clients, mostly read a few times a second, and have short timeouts.
	// Normal clients avoid a node that hangs, but bound clients keep sending to it. Requests are
	// therefore waiting when the node resumes, which is when it is most likely to reply with old
	// data.
	Bound     int
	Endpoints []string // base URLs; each client tries a different one first
	Keys      []string // default DefaultKeys
	// Pause is the mean time between the operations of a client that is not bound. Each pause is
	// random. Default 50 ms.
	Pause time.Duration
	// Rate, if not 0, replaces Pause. It is the total number of operations per second of all
	// clients that are not bound. After an outage the clients work faster until they have caught
	// up.
	Rate float64
	// Tick, if not 0, makes the clients that are not bound begin operations only at multiples of
	// Tick, so that several operations begin at the same time. It limits the rate, because each
	// client begins at most one operation per tick.
	Tick time.Duration
	// AttemptTimeout and OperationTimeout are the timeouts of the Go client for one attempt and for
	// a whole operation. They default to 2 s and 6 s.
	AttemptTimeout, OperationTimeout time.Duration
	// ShortAttemptTimeout, if not 0, is the AttemptTimeout of one client in four. Such a client may
	// repeat a request, if that is safe, while another node still executes it.
	ShortAttemptTimeout time.Duration
	// ValueBytes is the largest padding of a value: most are short, some have this length. Default
	// 64.
	ValueBytes int
	// Lists are keys whose values grow by compare-and-set loops. One operation in six of each
	// client is such an append. Default: none.
	Lists []string
	// PrefixBytes is the length of the prefix that listings ask for. Default 1.
	PrefixBytes int
	// EndpointsOnly makes all clients use only the endpoints. They do not look up the addresses of
	// the nodes.
	EndpointsOnly bool
	Zone          string // zone of the clients that look up the addresses of the nodes; "" for none
	// Backups lets clients take backups sometimes. The cluster must then contain only the keys of
	// the history.
	Backups bool
	// Restore makes Run restore some of the keys, as from a backup, before the clients begin. The
	// cluster must be empty.
	Restore bool
	// FullTimeout gives every operation the full OperationTimeout, and disables conditional reads.
	// An operation that ends without a result then counts as a failure of the cluster, and is also
	// reported to Unexpected.
	FullTimeout bool
	// AlwaysRetries leaves out the client that never retries, which fails whenever its node stops.
	AlwaysRetries bool
	// Shared makes all clients that are not bound use one client.Client, which auto-batches their
	// calls.
	Shared bool
	// PutsOnly makes the clients send nothing but puts.
	PutsOnly bool
	// Operations limits the operations of all clients together. A batch or an append counts as one.
	// 0: no limit.
	Operations int64
	// Unexpected, if not nil, is called for replies that a correct client should never get:
	// refusals of valid requests, and batch results out of order. It is called from several
	// goroutines.
	Unexpected func(error)
}

// DefaultKeys returns n keys whose last bytes, and therefore slots, vary. If n is more than 26,
// some keys share a slot, so that their revisions interleave.
func DefaultKeys(n int) []string {
	keys := make([]string, 0, n)
	for i := range n {
		keys = append(keys, fmt.Sprintf("%c%d:%c", 'a'+i%3, i, 'a'+i*5%26))
	}
	return keys
}

// Recorder receives the operations. It is called from several goroutines.
type Recorder interface {
	// Called is called before o is sent. o has its kind, key, input and client. It returns the
	// number of the operation.
	Called(o *lin.Operation) (number uint64)
	// Returned is called when the operation has ended, with the same o, which now has output,
	// outcome, node and receipt.
	Returned(number uint64, o *lin.Operation)
}

func (c *Config) fillDefaults() {
	if c.Clients == 0 {
		c.Clients = 8
	}
	if len(c.Keys) == 0 {
		c.Keys = DefaultKeys(12)
	}
	if c.Pause == 0 {
		c.Pause = 50 * time.Millisecond
	}
	if c.AttemptTimeout == 0 {
		c.AttemptTimeout = 2 * time.Second
	}
	if c.OperationTimeout == 0 {
		c.OperationTimeout = 6 * time.Second
	}
	if c.ValueBytes == 0 {
		c.ValueBytes = 64
	}
	if c.PrefixBytes == 0 {
		c.PrefixBytes = 1
	}
}

// Run runs the clients until ctx ends. It then waits for the operations in progress, at most
// OperationTimeout longer.
func Run(ctx context.Context, c Config, r Recorder) error {
	c.fillDefaults()
	if len(c.Endpoints) == 0 {
		return errors.New("workload: no endpoints")
	}
	var running sync.WaitGroup
	pace := &pace{rate: c.Rate, start: time.Now(), clients: c.Clients, fixed: c.Pause, tick: c.Tick}
	var budget *atomic.Int64
	if c.Operations > 0 {
		budget = &atomic.Int64{}
		budget.Store(c.Operations)
	}
	restored, err := c.restore(ctx, r)
	if err != nil {
		return err
	}
	var first *worker // the first worker that is not bound
	for i := range c.Clients + c.Bound {
		w, err := newWorker(c, c.First+i, i >= c.Clients, r)
		if err != nil {
			return err
		}
		// Close the clients only when all workers have ended, because workers may share them.
		defer w.client.Close()
		defer w.plainClient.Close()
		if c.Shared && !w.isBound {
			first = cmp.Or(first, w)
			w.client, w.plainClient = first.client, first.plainClient
		}
		w.backups = newBackupTurns(c, w.number, restored)
		w.budget, w.pace = budget, pace
		running.Go(func() { w.run(ctx) })
	}
	running.Wait()
	return nil
}

// A client that is not bound sends a batch once in batchIn turns, on average.
const batchIn = 20

// If Config.Lists is set, a client appends to a list once in growIn turns, on average.
const growIn = 6

// worker is one client. It executes random operations of all kinds, and writes only unique values.
type worker struct {
	Config
	number        int
	isBound       bool // see Config.Bound
	recorder      Recorder
	budget        *atomic.Int64 // number of operations left; nil if unlimited
	pace          *pace
	client        *client.Client
	plainClient   *client.Client // never retries, so its writes have no write ids, like those of curl; may be nil
	random        *rand.Rand
	optionsRandom *rand.Rand // chooses short timeouts and the conditions of reads; nil disables both
	backups       backupTurns
	seen          map[string]seen // last known state of each key; nil until the first reply
	written       int
}

func newWorker(c Config, number int, bound bool, r Recorder) (*worker, error) {
	turned := make([]string, 0, len(c.Endpoints))
	for i := range c.Endpoints {
		turned = append(turned, c.Endpoints[(i+number)%len(c.Endpoints)])
	}
	if bound {
		turned, c.EndpointsOnly = turned[:1], true
		c.OperationTimeout = maxBoundTimeout
	} else if c.ShortAttemptTimeout > 0 && number%4 == 1 {
		c.AttemptTimeout = c.ShortAttemptTimeout
	}
	isDirect := number%4 == 2 && !c.EndpointsOnly
	if !isDirect {
		c.Zone = ""
	}
	dial := network.Dial
	if c.EndpointsOnly {
		dial = DialOnly(dial, turned...)
	}
	config := client.Config{
		Endpoints:      turned,
		Dial:           dial,
		Token:          c.Token,
		TLS:            c.TLS,
		Timeout:        c.OperationTimeout,
		AttemptTimeout: c.AttemptTimeout,
		DirectRouting:  isDirect,
		Zone:           c.Zone,
		Retry:          client.RetryPolicy{Base: 20 * time.Millisecond, Max: 500 * time.Millisecond},
	}
	cl, err := client.New(config)
	config.Retry.MaxAttempts = 1
	plain, plainErr := client.New(config)
	if err := cmp.Or(err, plainErr); err != nil {
		return nil, fmt.Errorf("workload: %w", err)
	}
	w := &worker{
		Config:      c,
		number:      number,
		isBound:     bound,
		recorder:    r,
		client:      cl,
		plainClient: plain,
		random:      rand.New(rand.NewPCG(c.Seed, uint64(number))),
	}
	if !c.FullTimeout {
		w.optionsRandom = rand.New(rand.NewPCG(c.Seed, uint64(number)|1<<32))
	}
	return w, nil
}

// writeClient returns the client for the next write or batch. Every third write gets the client
// that sends no write ids, because a write id would hide a router or proxy that repeats a write.
func (w *worker) writeClient() *client.Client {
	if w.written%3 == 0 && w.plainClient != nil && !w.AlwaysRetries {
		return w.plainClient
	}
	return w.client
}

func (w *worker) run(ctx context.Context) {
	for ctx.Err() == nil && (w.budget == nil || w.budget.Add(-1) >= 0) {
		w.step()
		await.Sleep(ctx, w.wait())
	}
}

func (w *worker) step() {
	switch {
	case w.PutsOnly:
		o := &lin.Operation{Key: w.Keys[w.random.IntN(len(w.Keys))], Client: w.number, Kind: lin.Put}
		w.fillWrite(o)
		w.execute(o)
	case w.backupStep():
	case w.isBound && w.random.IntN(4) > 0:
		w.executeWithin(w.drawTimeout(), w.boundRead())
	case len(w.Lists) > 0 && !w.isBound && w.random.IntN(growIn) == 0:
		w.grow()
	case !w.isBound && w.random.IntN(batchIn) == 0:
		w.batch(w.drawTimeout())
	default:
		w.executeWithin(w.drawTimeout(), w.next())
	}
}

// boundRead generates a read for a bound client. Some of these reads are bounded or stale, because
// a node that is cut off from the others can still answer those, and only bound clients keep
// sending to such a node.
func (w *worker) boundRead() *lin.Operation {
	o := &lin.Operation{Key: w.Keys[w.random.IntN(len(w.Keys))], Client: w.number, Kind: lin.Get}
	switch w.random.IntN(12) {
	case 0, 1:
		o.Input.Consistency = string(wire.Bounded)
	case 2:
		o.Input.Consistency = string(wire.Stale)
	}
	return o
}

func (w *worker) wait() time.Duration {
	times := w.random.ExpFloat64()
	if w.isBound {
		return time.Duration(times * float64(boundPause))
	}
	return w.pace.wait(times, time.Now())
}

// next generates a random operation on a random key.
func (w *worker) next() *lin.Operation { return w.nextOn(w.Keys[w.random.IntN(len(w.Keys))]) }

func (w *worker) nextOn(key string) *lin.Operation {
	o := &lin.Operation{Key: key, Client: w.number, Kind: lin.Get}
	switch draw := w.random.IntN(40); {
	case draw < 7:
		o.Kind, o.Input.Revision = lin.CAS, w.seen[key].latest
	case draw < 18:
		o.Kind = lin.Put
	case draw < 20:
		o.Kind = lin.Update
	case draw < 21:
		o.Kind = lin.Create
	case draw < 23:
		o.Kind = lin.Delete
	case draw < 25:
		o.Kind, o.Input.Revision = lin.Delete, w.seen[key].latest
	case draw < 27:
		o.Input.Consistency = string(wire.Stale)
	case draw < 29:
		o.Input.Consistency = string(wire.Bounded)
	case draw < 30:
		o.Kind, o.Key, o.Listing = lin.List, "", &lin.Listing{Prefix: key[:min(len(key), w.PrefixBytes)]}
	}
	if o.Kind == lin.CAS && o.Input.Revision == 0 {
		o.Kind = lin.Create
	}
	w.fillWrite(o)
	return o
}

// fillWrite gives a write its unique value. One write in three also gets an idempotency key.
func (w *worker) fillWrite(o *lin.Operation) {
	if o.Kind == lin.Get || o.Kind == lin.List {
		return
	}
	w.written++
	name := fmt.Sprintf("%d-%d", w.number, w.written)
	if w.written%3 != 0 && w.random.IntN(2) == 0 {
		w.makeRepeatable(o)
	}
	if o.Kind == lin.Delete {
		return
	}
	padding := w.random.IntN(8)
	if w.random.IntN(16) == 0 {
		padding = w.ValueBytes
	}
	o.Input.Value = name + ":" + strings.Repeat("x", padding)
}

// makeRepeatable gives an idempotency key to the write that was most recently passed to fillWrite.
func (w *worker) makeRepeatable(o *lin.Operation) {
	if o.Kind != lin.Get {
		o.Input.IdempotencyKey = fmt.Sprintf("w-%d-%d", w.number, w.written)
	}
}

// Parameters of bound clients.
const (
	boundPause      = 200 * time.Millisecond // mean time between two operations
	maxBoundTimeout = 700 * time.Millisecond
)

// One operation in shortTimeoutIn has a short timeout. This imitates an impatient user, who gives
// up while the Go client is still retrying.
const shortTimeoutIn = 8

func (w *worker) drawTimeout() time.Duration {
	if w.optionsRandom == nil {
		return w.OperationTimeout
	}
	if w.isBound {
		return time.Duration((0.1 + 0.9*w.optionsRandom.Float64()) * float64(w.OperationTimeout))
	}
	if w.optionsRandom.IntN(shortTimeoutIn) != 0 {
		return w.OperationTimeout
	}
	return time.Duration((0.02 + 0.3*w.optionsRandom.Float64()) * float64(w.OperationTimeout))
}

func (w *worker) execute(o *lin.Operation) { w.executeWithin(w.OperationTimeout, o) }

// executeWithin executes the operation with a timeout.
func (w *worker) executeWithin(timeout time.Duration, o *lin.Operation) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	number := w.recorder.Called(o)
	receipt, err := w.do(ctx, o)
	recordOutcome(o, receipt, err)
	w.recorder.Returned(number, o)
	if isUnexpected(err) {
		w.reportUnexpected(ValidRequest.errorf("a well formed request was refused: %v", err))
	} else if w.FullTimeout && err != nil && o.Output.Result == "" {
		w.reportUnexpected(fmt.Errorf("%s of %q failed: %w", o, o.Key, err))
	}
	w.remember(o)
}

func (w *worker) reportUnexpected(err error) {
	if w.Unexpected != nil {
		w.Unexpected(err)
	}
}

// seen is the last state of a key that a client knows.
type seen struct {
	latest   uint64 // latest known revision; 0 if the key was absent
	revision uint64 // revision of value; 0 if no value is known
	value    string
}

// remember stores the state of the key that the reply shows, for use in the conditions of later
// operations.
func (w *worker) remember(o *lin.Operation) {
	if o.Output.Result == "" || o.Kind == lin.List || (o.Kind == lin.Delete && o.Output.Result == lin.OK) {
		return
	}
	if w.seen == nil {
		w.seen = map[string]seen{}
	}
	s := w.seen[o.Key]
	s.latest = o.Output.Revision
	if o.Output.Result == lin.OK {
		s.revision, s.value = s.latest, o.Input.Value
		if o.Kind == lin.Get {
			s.value = o.Output.Value
		}
	}
	w.seen[o.Key] = s
}
