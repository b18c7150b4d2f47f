package main

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

// disturbance measures a round while something else happens in the cluster.
type disturbance func(context.Context, *runner, timing) (report.Round, error)

func writersSaturate(ctx context.Context, r *runner, t timing) (round report.Round, err error) {
	err = withClients(ctx, r.cluster, 256, func(writers []load.Client) error {
		writes, err := load.Run(ctx, load.Plan{Clients: writers, Operation: load.Put, Data: r.data, Window: func() (err error) {
			round, err = r.measureFor(ctx, t)
			return err
		}})
		if err != nil {
			return err
		}
		// Writers that fail do not saturate anything.
		for kind, count := range writes.Errors {
			round.Errors["writers: "+kind] = count
		}
		if len(writes.Refusals) > 0 {
			round.Errors["writers: refused"] = len(writes.Refusals)
		}
		round.Values[report.WriterRate] = float64(writes.Operations) / writes.Elapsed.Seconds()
		return nil
	})
	// Most of the work was for the puts.
	delete(round.Values, report.Written)
	delete(round.Values, report.ServerCPU)
	delete(round.Values, report.GeneratorCPU)
	return round, err
}

// snapshotIsWritten measures for exactly as long as that takes, so that calm time does not lower
// the p99.
func snapshotIsWritten(ctx context.Context, r *runner, t timing) (report.Round, error) {
	return r.measureDuring(ctx, t.warmUp, func() error { return r.cluster.Snapshot(ctx) })
}

// snapshotHalfway makes sure that a round has a snapshot of each shard, beside those that are due.
func snapshotHalfway(ctx context.Context, r *runner, t timing) (report.Round, error) {
	return r.measureDuring(ctx, t.warmUp, func() error {
		end := time.Now().Add(t.window)
		return errors.Join(load.Sleep(ctx, t.window/2), r.cluster.Snapshot(ctx), load.Sleep(ctx, time.Until(end)))
	})
}

// followerCatchesUp lets a follower miss puts, and measures from its start until it has them.
func followerCatchesUp(ctx context.Context, r *runner, t timing) (report.Round, error) {
	follower := r.follower()
	follower.Kill()
	return r.measureDuring(ctx, t.window, func() error {
		if err := follower.Start(ctx); err != nil {
			return err
		}
		return r.cluster.AwaitCatchUp(ctx)
	})
}
