// Command jobs has a queue of files to compress, and workers that compress them. Start 'kvorum
// dev', then one or more workers, on any machines that share the files:
//
//	go run ./examples/jobs work
//
// and in another terminal:
//
//	go run ./examples/jobs add a.log b.log
package main

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

// compress writes FILE.gz. A job can be processed twice, even by two workers at the same time if
// one of them was paused. So each worker writes its own temporary file, and renames the file when
// it is complete.
func compress(path string) (err error) {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.CreateTemp(filepath.Dir(path), "compress-*")
	if err != nil {
		return err
	}
	defer os.Remove(out.Name()) // has no effect after a successful rename
	packed := gzip.NewWriter(out)
	_, err = io.Copy(packed, in)
	if err := errors.Join(err, packed.Close(), out.Close()); err != nil {
		return err
	}
	return os.Rename(out.Name(), path+".gz")
}

// work does jobs until ctx ends.
func work(ctx context.Context, q *queue.Queue, log io.Writer) error {
	for {
		job, err := q.Take(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		path := string(job.Value)
		if err := compress(path); err != nil { // another try would fail too, so log the error and mark the job as done
			fmt.Fprintf(log, "%s: %v\n", path, err)
		} else {
			fmt.Fprintf(log, "%s is compressed\n", path)
		}
		if err := job.Done(context.WithoutCancel(ctx)); err != nil {
			return err
		}
	}
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
	q, err := queue.New(c, "compress", queue.Options{})
	switch {
	case err != nil:
		return err
	case len(args) == 1 && args[0] == "work":
		return work(ctx, q, out)
	case len(args) < 2 || args[0] != "add":
		return errors.New("usage: jobs work, or jobs add FILE [FILE]")
	}
	for _, path := range args[1:] {
		if _, err := q.Add(ctx, []byte(path)); err != nil {
			return err
		}
	}
	return nil
}
