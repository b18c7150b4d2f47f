package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

const allSystems = "etcd,kvorum,secure,baseline,bare,redis"

type options struct {
	only, sides, systems          string
	kvorum, baseline, etcd, redis string // programs
	bare                          string
	kvorumFlags                   string
	out, work                     string
	duration                      time.Duration
	rounds, keys, etcdConnections int
	sizes                         report.Sizes
	quick, profile                bool
}

func parseOptions(args []string) (*options, error) {
	o, full := &options{}, report.FullSizes()
	f := flag.NewFlagSet("bench", flag.ExitOnError)
	f.StringVar(&o.only, "only", "",
		"`regexp` for the names of scenarios (default: all but keys-*, large-cluster and retries)")
	f.StringVar(&o.sides, "sides", "", "`regexp` for the names of sides, as in details.md (default: all)")
	f.StringVar(&o.systems, "systems", allSystems, "which systems to measure")
	f.BoolVar(&o.quick, "quick", false, "fewer scenarios, systems, rounds and keys")
	f.DurationVar(&o.duration, "duration", 0, "of one round (default 700ms, quick 500ms)")
	f.IntVar(&o.rounds, "rounds", 0, "for each side of a scenario (default 9, quick 5)")
	f.IntVar(&o.keys, "keys", 0, "keys in most scenarios (default 100000, quick 10000)")
	f.IntVar(&o.sizes.ManyKeys, "many-keys", full.ManyKeys, "keys in the scenarios sustained, memory and maintenance")
	f.IntVar(&o.sizes.ManyClients, "many-clients", full.ManyClients, "clients in the scenario overload")
	f.IntVar(&o.sizes.IdleConnections, "idle-connections", full.IdleConnections, "connections in the scenario idle")
	f.StringVar(&o.kvorum, "kvorum", "", "`program` to measure (default: built from this repository)")
	f.StringVar(&o.kvorumFlags, "kvorum-flags", "", "more `flags` for kvorum serve; not for the baseline")
	f.StringVar(&o.baseline, "baseline", "", "another kvorum `program`, to see what a change brings")
	f.StringVar(&o.etcd, "etcd", "", "etcd's `program` (default: built from the module in go.mod)")
	f.IntVar(&o.etcdConnections, "etcd-connections", 1, "connections that the clients of etcd share")
	f.StringVar(&o.redis, "redis", "redis-server", "Redis's `program`")
	f.BoolVar(&o.profile, "profile", false, "save CPU and heap profiles of kvorum's nodes")
	f.StringVar(&o.out, "out", time.Now().Format("out/bench-20060102-150405"), "`directory` for the results")
	f.StringVar(&o.work, "work", os.TempDir(), "`directory` for the servers' data, on a real disk")
	_ = f.Parse(args) // exits after an error
	if o.quick {
		o.only = cmp.Or(o.only, "^(put-|get-|client-|batch|memory)")
		o.duration, o.rounds, o.keys = cmp.Or(o.duration, 500*time.Millisecond), cmp.Or(o.rounds, 5),
			cmp.Or(o.keys, 10_000)
	}
	o.duration, o.rounds, o.keys = cmp.Or(o.duration, 700*time.Millisecond), cmp.Or(o.rounds, 9),
		cmp.Or(o.keys, 100_000)
	if f.NArg() > 0 {
		return nil, fmt.Errorf("%q is no flag: choose scenarios with --only", f.Arg(0))
	}
	return o, o.validate()
}

func (o *options) validate() error {
	for system := range strings.SplitSeq(o.systems, ",") {
		if !slices.Contains(strings.Split(allSystems, ","), system) {
			return fmt.Errorf("--systems: %q is not one of %s", system, allSystems)
		}
	}
	if min(o.keys, o.sizes.ManyKeys, o.sizes.ManyClients, o.sizes.IdleConnections) < int(load.Batch) {
		return fmt.Errorf("--keys, --many-keys, --many-clients and --idle-connections must be at least %d", load.Batch)
	}
	if o.duration <= 0 || o.rounds <= 0 || o.etcdConnections <= 0 {
		return errors.New("--duration, --rounds and --etcd-connections must be positive")
	}
	return nil
}

// selectScenarios returns the scenarios that the flags select, each with only the selected sides.
func (o *options) selectScenarios() (selected []scenario, err error) {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	sides, err := regexp.Compile(o.sides)
	if err != nil {
		return nil, fmt.Errorf("--sides: %w", err)
	}
	var names []string
	for _, s := range o.scenarios() {
		names = append(names, s.name)
		s.sides = slices.DeleteFunc(s.sides, func(d side) bool {
			return !slices.Contains(strings.Split(o.systems, ","), d.system) || !sides.MatchString(d.name()) ||
				(d.system == "baseline" && o.baseline == "")
		})
		needsName := strings.HasPrefix(s.name, "keys-") || s.name == largeCluster || s.name == retries
		if len(s.sides) > 0 && only.MatchString(s.name) && (o.only != "" || !needsName) {
			selected = append(selected, s)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("--only, --sides and --systems leave none of the scenarios %s",
			strings.Join(names, ", "))
	}
	return selected, nil
}

func (o *options) describe() string {
	text := fmt.Sprintf(
		"%s, %d cores for servers and generator, %s. Medians of %d rounds of %s, with %d keys and values of %d bytes.",
		time.Now().Format("2 January 2006"), runtime.NumCPU(), runtime.Version(), o.rounds, o.duration,
		o.keys, valueBytes)
	if o.kvorumFlags != "" {
		text += " kvorum ran with `" + o.kvorumFlags + "`."
	}
	return text
}
