package growth

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// Config of the measurements. All fields except Previous and Say are needed.
type Config struct {
	Program string // kvorum
	// Previous is the kvorum binary of the previous release, for the measurement "upgrade".
	Previous string
	Out      string // an existing directory for data and logs
	Keys     int    // number of keys stored in each initial shard before the change
	Clients  int    // number of clients that write and read during the change
	// ManyClients is the number of clients in the comparison of many shards with one shard. These
	// clients only put.
	ManyClients int
	// Baseline is how long clients work before and after a change, to get figures for comparison.
	// Measurements without a change use it as their observation period.
	Baseline time.Duration
	Runs     int // of each measurement
	Say      func(format string, args ...any)
}

// Measurement is one row of the table: a change of a cluster, measured in one run.
type Measurement struct {
	Name, What string
	run        func(context.Context, *run) error
}

// Upgrade is the name of the measurement that needs Config.Previous.
const Upgrade = "upgrade"

// Measurements returns all measurements in the order of the table.
func Measurements() []Measurement {
	return []Measurement{
		{"split", "3 -> 6 -> 12 shards", splitShards},
		{"nodes", "3 -> 6 -> 3 nodes", addAndDrainNodes},
		{"disk", "a node loses its disk", replaceDisk},
		{"restart", "rolling restart", restartAll},
		{Upgrade, "rolling upgrade", upgradeAll},
		{"shards", "12 shards against 1", compareShards},
		{"idle", "no clients", compareIdle},
	}
}

// run is one run of a measurement.
type run struct {
	Config
	directory string
	figures   []Figure
	// If upgrades is set, the nodes start with the previous release, and clients use more kinds of
	// requests.
	upgrades bool
	// restarts is set if the nodes restart one after another. A failed operation is then a
	// violation, because docs/operate.md promises that none fails.
	restarts bool
}

// Measure runs a measurement Config.Runs times and returns the worst value of each figure.
func (m Measurement) Measure(ctx context.Context, c Config) (worst []Figure, err error) {
	for number := range c.Runs {
		r := &run{Config: c, directory: filepath.Join(c.Out, fmt.Sprintf("%s-%d", m.Name, number+1))}
		if err := os.MkdirAll(r.directory, 0o755); err != nil {
			return worst, err
		}
		if err := m.runInTime(ctx, r); err != nil {
			return worst, fmt.Errorf("%s, run %d: %w", m.Name, number+1, err)
		}
		var values []string
		for _, f := range r.figures {
			values = append(values, f.Name+" "+f.String())
		}
		c.Say("%s, run %d of %d: %s", m.Name, number+1, c.Runs, strings.Join(values, "; "))
		worst = worstOf(worst, r.figures)
		if err := r.removeData(); err != nil {
			return worst, err
		}
	}
	return worst, nil
}

// runInTime runs the measurement under an overall timeout, so that it ends even if the nodes never
// answer during a step that has no timeout of its own.
func (m Measurement) runInTime(ctx context.Context, r *run) error {
	limit := 2*startTimeout + 10*r.Baseline + time.Duration(r.Keys)*time.Millisecond
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the run has not ended within %s", limit))
	defer cancel()
	return m.run(ctx, r)
}

// removeData deletes the data of the nodes after a run without wrong replies. The logs stay.
func (r *run) removeData() error {
	if slices.ContainsFunc(r.figures, func(f Figure) bool { return f.Correctness && !f.Reached() }) {
		return nil
	}
	directories, err := filepath.Glob(filepath.Join(r.directory, "*", "n*[0-9]"))
	for _, directory := range directories {
		err = errors.Join(err, os.RemoveAll(directory))
	}
	return err
}

// add adds a figure to the result of the run.
func (r *run) add(f Figure) { r.figures = append(r.figures, f) }

// startTimeout is how long the start of a cluster, or one change of it, may take.
const startTimeout = 5 * time.Minute

// start starts a cluster with the given numbers of shards and nodes.
func (r *run) start(ctx context.Context, directory string, shards, nodes int) (*cluster.Cluster, error) {
	program := r.Program
	if r.upgrades {
		program = r.Previous
	}
	c, err := cluster.New(cluster.Options{
		Binary: program,
		Dir:    filepath.Join(r.directory, directory),
		Name:   "growth",
		Shards: shards,
		Nodes:  nodes,
	})
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(r.directory, directory), 0o755); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := c.Start(ctx); err != nil {
		return nil, fmt.Errorf("the cluster does not start: %w\n%s\n%v", err, c.LogTails(5), c.Close())
	}
	return c, nil
}

// waitWhole waits until the cluster has the given number of shards, each with a leader and three
// ready replicas.
func waitWhole(ctx context.Context, n *cluster.Node, shards int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return cluster.WaitFor(ctx, fmt.Sprintf("%d shards with three replicas", shards), func(ctx context.Context) error {
		status, err := n.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		return cluster.Whole(status, shards, 3)
	})
}

func worstOf(worst, now []Figure) []Figure {
	if worst == nil {
		return now
	}
	worst = slices.Clone(worst)
	for i := range worst {
		if now[i].isWorse(worst[i]) {
			worst[i] = now[i]
		}
	}
	return worst
}
