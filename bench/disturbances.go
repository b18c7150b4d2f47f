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
		writes, err := load.Run(ctx, load.Plan{
			Clients:   writers,
			Operation: load.Put,
			Data:      r.data,
			Window: func() (err error) {
				round, err = r.measureFor(ctx, t)
				return err
			},
		})
		if err != nil {
			return err
		}
		// Report the errors of the writers, because writers that fail do not saturate the cluster.
		for kind, count := range writes.Errors {
			round.Errors["writers: "+kind] = count
		}
		if len(writes.Refusals) > 0 {
			round.Errors["writers: refused"] = len(writes.Refusals)
		}
		round.Values[report.WriterRate] = float64(writes.Operations) / writes.Elapsed.Seconds()
		return nil
	})
	// Drop the costs per operation, because most of the work was for the writers' puts and not for
	// the measured gets.
	delete(round.Values, report.Written)
	delete(round.Values, report.ServerCPU)
	delete(round.Values, report.GeneratorCPU)
	return round, err
}

// snapshotIsWritten measures for exactly as long as writing a snapshot takes, so that time without
// a snapshot does not lower the p99.
func snapshotIsWritten(ctx context.Context, r *runner, t timing) (report.Round, error) {
	return r.measureDuring(ctx, t.warmUp, func() error { return r.cluster.Snapshot(ctx) })
}

// snapshotHalfway requests a snapshot of each shard halfway through the round, so that the round
// includes at least one. The cluster also takes its usual automatic snapshots.
func snapshotHalfway(ctx context.Context, r *runner, t timing) (report.Round, error) {
	return r.measureDuring(ctx, t.warmUp, func() error {
		end := time.Now().Add(t.window)
		return errors.Join(load.Sleep(ctx, t.window/2), r.cluster.Snapshot(ctx), load.Sleep(ctx, time.Until(end)))
	})
}

// followerCatchesUp kills a follower so that it misses puts. It then measures from the restart of
// the follower until the follower has caught up.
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
