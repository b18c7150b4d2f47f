// Command bench compares the performance of kvorum with etcd, Redis and a minimal HTTP server. Run
// it in the root of the repository. README.md says what is measured, and how.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/bench/report"
)

func main() {
	// The load generator shares the CPUs with the servers, so collect garbage less often to save
	// CPU time. This mainly helps etcd's clients, which allocate the most.
	debug.SetGCPercent(800)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	o, err := parseOptions(os.Args[1:])
	if err == nil {
		err = run(ctx, o)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o *options) error {
	start := time.Now()
	scenarios, err := o.selectScenarios()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(o.out, "logs"), 0o755); err != nil {
		return err
	}
	if err := o.preparePrograms(ctx, scenarios); err != nil {
		return err
	}
	results := &report.Results{Setup: o.describe(), Sizes: o.sizes}
	for i, s := range scenarios {
		progress("%s (%d of %d, after %s)", s.name, i+1, len(scenarios), time.Since(start).Round(time.Second))
		series, err := s.measure(ctx, o, s)
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted; %s has the scenarios that were complete", o.out)
		case err != nil:
			progress("  FAILED: %v", err)
			results.Failed = append(results.Failed, fmt.Sprintf("%s: %v", s.name, err))
		default:
			results.Series = append(results.Series, series...)
		}
		if err := results.Write(o.out); err != nil {
			return err
		}
	}
	progress("done after %s: see %s", time.Since(start).Round(time.Second), o.out)
	fmt.Printf("\n%s\n%s\n%s\n", results.Details(), results.Table(), results.Summary())
	if len(results.Failed) > 0 {
		return errors.New("some scenarios failed")
	}
	return nil
}

func progress(format string, values ...any) { fmt.Fprintf(os.Stderr, format+"\n", values...) }
