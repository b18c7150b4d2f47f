// Package importer stores the lines of a file in a cluster, each exactly once, and can resume after
// an interruption. It implements 'kvorum import'.
package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/bulk"
)

// Options are the settings of an import. 'kvorum import --help' describes them.
type Options struct {
	Lines    bool   // each line is a key, not JSON
	Progress string // path of the progress file; "": none
	Parallel int    // requests at a time
	Batch    int    // lines per request
	RetryFor time.Duration
}

// Job is one run of the command. Its goroutines end before Run returns.
type Job struct {
	options      Options
	firstWriter  uint64 // the writer of lane 0; see importWorker.writeID
	lanes        int
	kv           *client.Client
	source       *source
	tracker      *tracker
	meter        bulk.Meter
	unknownLines atomic.Int64       // number of lines that were sent and whose outcome is still unknown
	mu           sync.Mutex         // guards meter and what follows
	told         int                // number of refused lines so far
	waits        map[wire.Code]bool // reasons for waiting that were already printed
}

// NewJob checks that the cluster and the input are those that state describes, and skips the lines
// that an earlier run has stored.
func NewJob(ctx context.Context, kv *client.Client, in io.Reader, state State, options Options) (*Job, error) {
	if err := state.checkCluster(ctx, kv, options.Progress); err != nil {
		return nil, err
	}
	source := newSource(in, options.Lines)
	if err := source.resume(state); err != nil {
		return nil, err
	}
	return &Job{
		options:     options,
		firstWriter: firstWriterOf(state.ImportID),
		lanes:       state.Lanes,
		kv:          kv,
		source:      source,
		tracker:     newTracker(state),
	}, nil
}

// State returns how far the import is, including earlier runs.
func (j *Job) State() State { return j.tracker.state() }

// Run stores the remaining lines, and ends the meter. Refused lines are reported to the meter and
// counted in the State, and are not an error. The error matches client.ErrUnknownOutcome if lines
// were sent and not answered.
func (j *Job) Run(outside context.Context, meter bulk.Meter) error {
	j.meter = meter
	ctx, cancel := context.WithCancelCause(outside)
	defer cancel(nil)
	queues := make([]chan importLine, j.options.Parallel)
	var workers sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan importLine, 64)
		workers.Go(func() {
			w := importWorker{job: j, lines: queues[i]}
			if err := w.run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	watching := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if err := j.watch(watching); err != nil {
			cancel(err)
		}
	})
	readError := j.feed(ctx, queues)
	for _, queue := range queues {
		close(queue)
	}
	workers.Wait()
	close(watching)
	watcher.Wait()
	state := j.State()
	j.meter.End(state.Stored, state.Offset)
	saved := j.save()
	if cause := context.Cause(ctx); cause != nil {
		if outside.Err() != nil {
			cause = fmt.Errorf("interrupted: %w", cause)
		}
		// readError only repeats the cause.
		return errors.Join(stopped{cause.Error(), j.unknownLines.Load() > 0}, saved)
	}
	return errors.Join(readError, saved)
}

// feed gives each line to the worker of its lane, so that lines of one key stay in order. One
// worker can have several lanes.
func (j *Job) feed(ctx context.Context, queues []chan importLine) error {
	for {
		line, err := j.source.next()
		var bad *badLine
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &bad):
			j.refuse(line, bad.Error())
			j.tracker.done(j.tracker.add(line), true)
			continue
		case err != nil:
			return err
		}
		hash := fnv.New32a()
		_, _ = hash.Write(line.key) // never fails
		line.lane = int(hash.Sum32() % uint32(j.lanes))
		line.sequence = j.tracker.add(line)
		select {
		case queues[line.lane%len(queues)] <- line:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// watch shows and saves the progress until the job has ended.
func (j *Job) watch(over <-chan struct{}) error {
	ticker := time.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for n := 1; ; n++ {
		select {
		case <-over:
			return nil
		case <-ticker.C:
		}
		state := j.State()
		j.mu.Lock()
		j.meter.Show(state.Stored, state.Offset)
		j.mu.Unlock()
		if n%5 == 0 {
			if err := j.save(); err != nil {
				return err
			}
		}
	}
}

func (j *Job) save() error {
	if j.options.Progress == "" {
		return nil
	}
	state := j.tracker.state()
	state.ClusterID = cmp.Or(state.ClusterID, j.kv.ClusterID())
	size, sum := j.source.headSum(state.Offset)
	return state.save(j.options.Progress, size, sum)
}

// refuse reports a line that will never be stored. Only the first ten such lines are printed; later
// lines are only counted.
func (j *Job) refuse(line importLine, reason string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.told++
	switch {
	case j.told <= 10:
		j.meter.Say(fmt.Sprintf("line %d refused: %s", line.number, reason))
	case j.told == 11:
		j.meter.Say("more lines are refused; they are only counted")
	}
}

// stopped is the reason why an import ended early. unknown is set if lines were sent and not
// answered.
type stopped struct {
	reason  string
	unknown bool
}

func (s stopped) Error() string { return s.reason }

// Is lets callers recognize an unknown outcome with errors.Is.
func (s stopped) Is(target error) bool { return s.unknown && target == client.ErrUnknownOutcome }
