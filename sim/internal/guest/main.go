// Command guest is the program of the simulated clients. It runs many clients, or one action of an
// administrator, and prints one JSON line for each event. The simulator adds the time.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/shortage"
)

func main() {
	var c workload.Config
	var endpoints, action string
	var keys, shards int
	var lifetime, catchUp time.Duration
	flag.Uint64Var(&c.Seed, "seed", 0, "seed of the operations")
	flag.IntVar(&c.Clients, "clients", 8, "number of clients")
	flag.IntVar(&c.Bound, "bound", 0, "number of further clients that use only one endpoint each")
	flag.IntVar(&c.First, "first", 0, "number of the first client")
	flag.IntVar(&keys, "keys", 12, "number of keys")
	flag.IntVar(&shards, "shards", 1, "number of shards with which the cluster was created")
	flag.IntVar(&c.ValueBytes, "value-bytes", 64, "size of the largest values")
	flag.Int64Var(&c.Operations, "operations", 0, "stop after this number of operations; 0: no limit")
	flag.DurationVar(&c.Pause, "pause", 50*time.Millisecond, "average time between two operations of a client")
	flag.StringVar(&endpoints, "endpoints", "", "base URLs, separated by commas")
	flag.StringVar(&c.Zone, "zone", "", "zone of the clients that look up the addresses of the nodes")
	flag.DurationVar(&c.Tick, "tick", 0, "begin operations only at multiples of this time; 0: at any time")
	flag.Float64Var(&c.Rate, "rate", 0, "operations a second of all clients together, instead of -pause")
	flag.BoolVar(&c.Shared, "shared", false, "use one Go client, which auto-batches the calls")
	flag.BoolVar(&c.Backups, "backups", false, "take backups from time to time")
	flag.BoolVar(&c.Restore, "restore", false, "begin with a restore of some keys")
	flag.DurationVar(&c.ShortAttemptTimeout, "short-timeout", 300*time.Millisecond,
		"how long one client in four waits for each reply; 0: as long as the others")
	flag.DurationVar(&lifetime, "for", time.Minute, "duration")
	flag.DurationVar(&catchUp, "catch-up", 0,
		"how long the watchers of the applications may take to see the last writes")
	flag.StringVar(&action, "action", "", "run one action instead of operations: init, applications FEATURES, "+
		"read-all, write-all, put-expiring, transfer SHARD [NODE], replicas N, leader-zone ZONE, snapshot SHARD, "+
		"split SHARD [size|load], fill SHARD BYTES, auto-split on|off, drain NODE, undrain NODE, "+
		"remove NODE, plan, status, shortage CLIENT ARGUMENTS")
	flag.Func("secret", "the cluster's secret, in hexadecimal", func(text string) (err error) {
		c.Credentials, err = credentialsOf(text)
		return err
	})
	flag.Parse()
	c.Endpoints, c.Keys = strings.Split(endpoints, ","), workload.DefaultKeys(keys)
	ctx, cancel := context.WithTimeout(context.Background(), lifetime)
	defer cancel()
	if err := run(ctx, c, action, shards, catchUp); err != nil {
		fmt.Fprintln(os.Stderr, err)
		if errors.Is(err, errRefused) {
			os.Exit(3)
		}
		os.Exit(1)
	}
}

// errRefused marks an action of an administrator that was certainly not applied.
var errRefused = errors.New("refused")

func run(ctx context.Context, c workload.Config, action string, shards int, catchUp time.Duration) error {
	r := &printer{}
	name, rest, _ := strings.Cut(action, " ")
	switch name {
	case "":
		c.Unexpected = r.broken
		return workload.Run(ctx, c, r)
	case "applications":
		features, err := workload.FeaturesNamed(strings.Split(rest, ","))
		if err != nil {
			return err
		}
		report, err := workload.Applications{
			Features:        features,
			Pause:           c.Pause,
			Tick:            c.Tick,
			Seed:            c.Seed,
			Endpoints:       c.Endpoints,
			Credentials:     c.Credentials,
			Broken:          r.broken,
			ClockError:      0.25,
			WrongWallClocks: true,
			CatchUp:         catchUp,
		}.Run(ctx)
		return errors.Join(err, r.print(map[string]any{"action": name, "reply": report}))
	case "shortage":
		name, arguments, _ := strings.Cut(rest, " ")
		cluster := shortage.Cluster{Endpoints: c.Endpoints, Credentials: c.Credentials, Shards: shards}
		return runShortage(ctx, cluster, name, arguments, r)
	case "init":
		return initCluster(ctx, c)
	case "read-all":
		return workload.ReadAll(ctx, c, r)
	case "write-all":
		return workload.WriteAll(ctx, c, r)
	}
	cl, err := client.New(client.Config{
		Endpoints: c.Endpoints,
		Dial:      network.Dial,
		Token:     c.Token,
		TLS:       c.TLS,
		Timeout:   5 * time.Second,
	})
	if err != nil {
		return err
	}
	defer cl.Close()
	reply, err := administer(ctx, cl, name, rest)
	if err != nil && client.OutcomeOf(err) == wire.NotApplied {
		return fmt.Errorf("%w: %w", errRefused, err)
	} else if err != nil {
		return err
	}
	return r.print(map[string]any{"action": name, "reply": reply})
}

// initCluster asks the nodes in turn to create the cluster, until the cluster exists. It ignores
// Retry-After, so that runs begin quickly.
func initCluster(ctx context.Context, c workload.Config) error {
	cl, err := client.New(client.Config{
		Endpoints: c.Endpoints,
		Dial:      network.Dial,
		Token:     c.Token,
		TLS:       c.TLS,
		Timeout:   3 * time.Second,
		Retry:     client.RetryPolicy{MaxAttempts: 1},
	})
	if err != nil {
		return err
	}
	defer cl.Close()
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		if _, err := cl.InitCluster(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(pause)
	}
}

// administer carries out a command about a shard, a node or the cluster.
func administer(ctx context.Context, cl *client.Client, name, about string) (any, error) {
	switch name {
	case "status":
		return cl.ClusterStatus(ctx)
	case "put-expiring": // the key has the prefix of the features' clients, so it is not part of the history
		_, err := cl.Put(ctx, "~expiring", nil, client.TTL(300*time.Millisecond))
		return struct{}{}, err
	case "plan":
		return cl.Plan(ctx)
	case "auto-split":
		return cl.ChangeSettings(ctx, wire.SettingsChange{AutoSplit: new(about == "on")})
	case "drain", "undrain":
		return cl.DrainNode(ctx, about, name == "undrain")
	case "remove":
		return remove(ctx, cl, about)
	case "leader-zone":
		return cl.ChangeSettings(ctx, wire.SettingsChange{LeaderZone: &about})
	}
	var number wire.Shard
	if _, err := fmt.Sscan(about, &number); err != nil {
		return nil, fmt.Errorf("action %q: %w", name, err)
	}
	_, rest, _ := strings.Cut(about, " ")
	switch name {
	case "replicas":
		return cl.ChangeSettings(ctx, wire.SettingsChange{Replicas: new(uint32(number))})
	case "fill":
		bytes, err := strconv.Atoi(rest)
		if err != nil {
			return nil, fmt.Errorf("action %q: %w", name, err)
		}
		return struct{}{}, fill(ctx, cl, number, bytes)
	case "transfer":
		return cl.TransferLeader(ctx, number, rest)
	case "snapshot":
		return cl.Snapshot(ctx, number)
	case "split":
		if rest == "" {
			return cl.SplitShard(ctx, number)
		}
		return cl.SplitShardBy(ctx, number, wire.SplitBy(rest))
	}
	return nil, fmt.Errorf("no action %q", name)
}

// remove requests the removal of a node, and repeats the request for as long as it is refused.
func remove(ctx context.Context, cl *client.Client, node string) (reply any, err error) {
	for {
		if reply, err = cl.RemoveNode(ctx, node); err == nil || client.OutcomeOf(err) != wire.NotApplied {
			return reply, err
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// printer writes events to standard output.
type printer struct {
	mu   sync.Mutex
	next uint64
}

// broken reports a broken promise at once, so that the run can stop.
func (p *printer) broken(err error) {
	var broken *workload.BrokenPromise
	if !errors.As(err, &broken) {
		panic(err) // a bug in the guest program
	}
	p.must(map[string]any{"event": "broken", "broken": broken})
}

func (p *printer) print(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(append(b, '\n'))
	return err
}

// event is one line of output: "call" has the input of an operation, "return" also its result.
type event struct {
	Event     string         `json:"event"`
	Number    uint64         `json:"number"`
	Operation *lin.Operation `json:"operation"`
}

// Called implements workload.Recorder.
func (p *printer) Called(o *lin.Operation) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next++
	asked := *o
	asked.Outcome = lin.Unknown // until the operation returns
	p.must(event{"call", p.next, &asked})
	return p.next
}

// Returned implements workload.Recorder.
func (p *printer) Returned(number uint64, o *lin.Operation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.must(event{"return", number, o})
}

func (p *printer) must(e any) {
	if err := p.print(e); err != nil {
		panic(err) // without its history, the run proves nothing
	}
}
