package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/wire"
)

type importCmd struct {
	File            string        `arg:"" help:"The file; - is standard input. Each line is JSON as 'kvorum list --json' prints it: {\"key\":...,\"value\":...}, or key_base64 and value_base64 for any bytes."`
	Lines           bool          `help:"Each line is a key, and its line number (from 1) is the value. A carriage return at its end is removed; empty lines are skipped."`
	Progress        string        `placeholder:"FILE" help:"Record the progress in this file, so that the same command resumes after an interruption."`
	Parallel        int           `default:"8" help:"Requests at a time (default ${default})."`
	Batch           int           `default:"500" help:"Lines per request, 1 to 10000 (default ${default})."`
	RetryFor        time.Duration `default:"2m" help:"Give up when nothing could be stored for this long (default ${default})."`
	IdempotencyKeys bool          `default:"true" negatable:"" help:"Send lines under idempotency keys, so that each is executed once whatever happens. Without them a line may be written twice, with the same value."`
	connection      `embed:""`
}

// Help is shown by 'kvorum import --help'.
func (*importCmd) Help() string {
	return `Lines of one key are stored in their order. An invalid line, such as one whose key is too long, is reported and
skipped, and the exit code is 1. If the command is interrupted or gives up, the exit code is 1, or 3 if the outcome of
some lines is unknown. With --progress the same command then resumes.

    kvorum list --json > all.json
    kvorum import all.json --progress all.progress
    printf '%s\n' Ada Eve | kvorum import --lines -`
}

// Run imports the file.
func (c *importCmd) Run(p *program) error {
	if c.Parallel < 1 || c.Parallel > 1000 || c.Batch < 1 || c.Batch > 10000 {
		return cli.Usagef("--parallel goes from 1 to 1000, --batch from 1 to 10000")
	}
	state, err := loadProgress(c.Progress, c.Lines, c.Parallel)
	if err != nil {
		return err
	}
	kv, err := c.open(state.requireCluster)
	if err != nil {
		return err
	}
	defer kv.Close()
	in, size, err := openInput(p, c.File)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := state.checkCluster(p.ctx, kv, c.Progress); err != nil {
		return err
	}
	source := newSource(in, c.Lines)
	if err := source.resume(state); err != nil {
		return err
	}
	if state.Line > 0 {
		fmt.Fprintf(p.stderr, "going on after line %d, as %s says\n", state.Line, c.Progress)
	}
	job := &importJob{cmd: c, id: state.ImportID, lanes: state.Lanes, kv: kv, source: source, tracker: newTracker(state), meter: newMeter(p.stderr, "importing", "lines stored", size), stderr: p.stderr}
	started := time.Now()
	failure := job.run(p.ctx)
	return c.report(p, job.tracker.state(), state, time.Since(started), failure)
}

// openInput opens a file, or standard input for -. The size is -1 if it is not known.
func openInput(p *program, path string) (in io.ReadCloser, size int64, err error) {
	if path == "-" {
		return io.NopCloser(p.input()), -1, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return file, -1, nil // a pipe, say: it may have no size
	}
	return file, info.Size(), nil
}

// report prints the counts on standard output and returns what went wrong as the error.
func (c *importCmd) report(p *program, now, before progressState, took time.Duration, failure error) error {
	stored, refused := now.Stored-before.Stored, now.Refused-before.Refused
	fmt.Fprintf(p.stdout, "%s stored in %s (%.0f/s), %d refused", counted(stored, "line"), took.Round(10*time.Millisecond), float64(stored)/took.Seconds(), refused)
	if before.Line > 0 {
		fmt.Fprintf(p.stdout, "; %d stored, %d refused with the earlier runs", now.Stored, now.Refused)
	}
	fmt.Fprintln(p.stdout)
	switch {
	case failure != nil && c.Progress != "":
		return fmt.Errorf("import stopped; all is stored up to line %d, run the same command again to go on: %w", now.Line, failure)
	case failure != nil:
		return fmt.Errorf("import stopped; all is stored up to line %d (with --progress FILE the command could go on there): %w", now.Line, failure)
	case refused > 0:
		return fmt.Errorf("%s refused", counted(refused, "line was", "lines were"))
	}
	return nil
}

// importJob is one run of the command. Its goroutines end before run returns.
type importJob struct {
	cmd            *importCmd
	id             string
	lanes          int
	kv             *client.Client
	source         *source
	tracker        *tracker
	meter          progressMeter
	stderr         io.Writer
	unknownOutcome atomic.Bool        // an interrupted batch has lines whose outcome is unknown
	mu             sync.Mutex         // guards stderr and what follows
	told           int                // number of refused lines so far
	waits          map[wire.Code]bool // reasons for waiting that were already printed
}

func (j *importJob) run(outside context.Context) error {
	ctx, cancel := context.WithCancelCause(outside)
	defer cancel(nil)
	queues := make([]chan importLine, j.cmd.Parallel)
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
	j.meter.end(j.tracker.state())
	saved := j.save()
	if cause := context.Cause(ctx); cause != nil {
		if outside.Err() != nil {
			cause = stopped{"interrupted: " + cause.Error(), j.unknownOutcome.Load()}
		}
		return errors.Join(cause, saved) // readError only repeats the cause
	}
	return errors.Join(readError, saved)
}

// feed gives each line to the worker of its lane, so that lines of one key stay in order. One
// worker can have several lanes.
func (j *importJob) feed(ctx context.Context, queues []chan importLine) error {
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
func (j *importJob) watch(over <-chan struct{}) error {
	ticker := time.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for n := 1; ; n++ {
		select {
		case <-over:
			return nil
		case <-ticker.C:
		}
		j.mu.Lock()
		j.meter.show(j.tracker.state())
		j.mu.Unlock()
		if n%5 == 0 {
			if err := j.save(); err != nil {
				return err
			}
		}
	}
}

func (j *importJob) save() error {
	if j.cmd.Progress == "" {
		return nil
	}
	state := j.tracker.state()
	state.ClusterID = cmp.Or(state.ClusterID, j.kv.ClusterID())
	size, sum := j.source.headSum(state.Offset)
	return state.save(j.cmd.Progress, size, sum)
}

// refuse reports a line that will never be stored. After ten reports it only counts.
func (j *importJob) refuse(line importLine, reason string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.told++
	switch {
	case j.told <= 10:
		j.meter.say(fmt.Sprintf("line %d refused: %s", line.number, reason))
	case j.told == 11:
		j.meter.say("more lines are refused; they are only counted")
	}
}

// stopped is the reason why an import ended early. unknown is set if lines were sent and not
// answered.
type stopped struct {
	reason  string
	unknown bool
}

func (s stopped) Error() string { return s.reason }

// Is lets exitCode recognize an unknown outcome.
func (s stopped) Is(target error) bool { return s.unknown && target == client.ErrUnknownOutcome }
