// Package trial runs one trial of a real cluster. It starts a new cluster, runs clients against it,
// injects the faults of a schedule, repairs everything, reads all keys, checks all that the clients
// saw, and leaves a directory with the results.
package trial

import (
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// Config of a trial.
type Config struct {
	Target   string // Processes or Compose
	Seed     uint64
	Time     time.Duration
	Rate     int // target rate of all clients together, in operations per second
	Clients  int
	Through  string   // ThroughHAProxy or ThroughNodes
	TLS      bool     // all clients use TLS and a token; only with the target Processes
	Program  string   // path of kvorum; for Compose it must be a static binary, or "" to build it with the Dockerfile
	Flags    []string // additional flags for kvorum serve
	Out      string   // output directory, which must exist
	HAProxy  string   // directory of HAProxy's configuration
	Checkout string   // directory of docker-compose.yml
	Nemeses  []nemesis.Nemesis
	LeftOut  map[string]string // nemeses that are not possible here, and why
	Schedule nemesis.Schedule
	NoTime   []string // nemeses for which the time was too short
	Shards   int
	Nodes    int
	Say      func(format string, args ...any) // progress

	limits limits // default: defaultLimits
}

// Values of Config.Through: the routes by which clients reach the cluster.
const (
	ThroughHAProxy = "haproxy"
	ThroughNodes   = "nodes"
)

// Files in the output directory of a trial.
const (
	Mark         = ".jepsen-lite" // marks the directory as the output of a trial, which a later trial may replace
	ScheduleFile = "schedule.json"
	ResultFile   = "result.json"
	HistoryFile  = "history.jsonl"
	// CommitsFile has the order in which the shards executed the writes, if that order is known.
	CommitsFile     = "commits.jsonl"
	ReportDirectory = "report" // its start page is index.html
	logDirectory    = "logs"   // of each node, and of HAProxy and the router
	dataDirectory   = "data"   // deleted if the trial passes
)
