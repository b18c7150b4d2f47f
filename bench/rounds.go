package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kvorum/kvorum/bench/cluster"
	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

// timing describes the number and the length of a scenario's rounds.
type timing struct {
	rounds         int
	warmUp, window time.Duration
	reconnect      bool // close the connections after each round, so that only one side has connections open at a time
}

func inShortRounds(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	return o.inTurn(ctx, s, timing{rounds: o.rounds, warmUp: o.duration / 5, window: o.duration})
}

// inLongRounds is for requests and disturbances that can take seconds.
func inLongRounds(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	return o.inTurn(ctx, s, timing{
		rounds:    (o.rounds + 2) / 3,
		warmUp:    3 * o.duration,
		window:    4 * o.duration,
		reconnect: true,
	})
}

// inRoundsOfSlowNodes is for requests that take a tenth of a second.
func inRoundsOfSlowNodes(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	return o.inTurn(ctx, s, timing{rounds: (o.rounds + 1) / 2, warmUp: o.duration / 2, window: 2 * o.duration})
}

// inRoundsWithRetries uses a long warm-up, so that every client that was refused at first has
// retried before the measurement begins. kvorum may ask a client to wait for 8 s.
func inRoundsWithRetries(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	return o.inTurn(ctx, s, timing{
		rounds:    (o.rounds + 2) / 3,
		warmUp:    12 * o.duration,
		window:    8 * o.duration,
		reconnect: true,
	})
}

// forOneMinute measures a single long round, which includes the work that a system can postpone
// during a short round.
func forOneMinute(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	return o.inTurn(ctx, s, timing{rounds: 1, warmUp: o.duration, window: time.Minute, reconnect: true})
}

// forThreeMinutes measures each side for three minutes in all.
func forThreeMinutes(ctx context.Context, o *options, s scenario) ([]report.Series, error) {
	all, err := o.inTurn(ctx, s, timing{rounds: 18, warmUp: o.duration / 5, window: 10 * time.Second})
	for _, series := range all {
		series.Rounds[0].Values[report.Growth] = series.ResidentGrowth()
	}
	return all, err
}

// inTurn starts the clusters of all sides, and puts load on one at a time.
func (o *options) inTurn(ctx context.Context, s scenario, t timing) ([]report.Series, error) {
	runners, closeAll, err := o.startRunners(ctx, s)
	defer closeAll()
	if err != nil {
		return nil, err
	}
	order := slices.Clone(runners)
	for number := 1; number <= t.rounds; number++ {
		for _, r := range order {
			round, err := r.round(ctx, t)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", r.name(), err)
			}
			progress("  %d/%d %-20s %s", number, t.rounds, r.name(), round)
			r.rounds = append(r.rounds, round)
		}
		slices.Reverse(order) // so that a side does not always run after the same other side
	}
	var series []report.Series
	t.window = 7 * o.duration
	for _, r := range runners {
		if r.stall > 0 {
			r.rounds[0].Values[report.Stall] = r.stall.Seconds()
		}
		series = append(series, report.Series{Scenario: s.name, Side: r.name(), Rounds: r.rounds})
		if o.profiles(r.side) {
			// Profile an extra round that is not reported, because the profiler slows the servers
			// down.
			if err := o.saveProfiles(ctx, s, r.side, r.cluster, func() error {
				_, err := r.round(ctx, t)
				return err
			}); err != nil {
				return nil, err
			}
		}
	}
	return series, nil
}

// startRunners returns a runner for each side, with its keys stored. Call closeAll after an error
// too.
func (o *options) startRunners(ctx context.Context, s scenario) (runners []*runner, closeAll func(), err error) {
	owners := map[setup]*runner{}
	var starting errgroup.Group
	for _, d := range s.sides {
		r := &runner{side: d, data: load.NewData(d.keys, d.valueBytes)}
		runners = append(runners, r)
		if owners[d.setup] == nil {
			owners[d.setup] = r
			starting.Go(func() (err error) {
				r.cluster, err = o.start(ctx, s, d)
				return err
			})
		}
	}
	err = starting.Wait()
	for _, r := range runners {
		r.cluster = owners[r.setup].cluster
		if err == nil && owners[r.setup] == r {
			progress("  loading %d keys into %s", r.keys, r.name())
			if r.stall, err = fill(ctx, r.cluster, r.data); err == nil {
				err = errors.Join(r.cluster.AwaitCalm(ctx), r.cluster.LimitCPU())
			}
		}
	}
	return runners, func() {
		for _, r := range runners {
			r.disconnect()
			if owners[r.setup] == r && r.cluster != nil {
				r.cluster.Close()
			}
		}
	}, err
}

func fill(ctx context.Context, c *cluster.Cluster, data *load.Data) (stall time.Duration, err error) {
	err = withClients(ctx, c, 16, func(clients []load.Client) (err error) {
		stall, err = load.Fill(ctx, clients, data)
		return err
	})
	return stall, err
}

// withClients calls use with clients of the leaders, and closes them afterwards.
func withClients(ctx context.Context, c *cluster.Cluster, count int, use func([]load.Client) error) error {
	target, err := c.Leaders(ctx)
	if err != nil {
		return err
	}
	pool, err := c.Direct(target, count)
	if err != nil {
		return err
	}
	defer pool.Close()
	return use(pool.Clients)
}
