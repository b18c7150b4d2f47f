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
	Rate     int // operations a second that the clients together aim at
	Clients  int
	Through  string   // ThroughHAProxy or ThroughNodes
	TLS      bool     // all clients use TLS and a token; of Processes only
	Program  string   // kvorum; for Compose a static one, or "" to build the Dockerfile
	Flags    []string // of kvorum serve, beyond those that every node needs
	Out      string   // directory, there already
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

// Ways to the cluster.
const (
	ThroughHAProxy = "haproxy"
	ThroughNodes   = "nodes"
)

// Files of the directory.
const (
	Mark         = ".jepsen-lite" // says that the directory is ours to replace
	ScheduleFile = "schedule.json"
	ResultFile   = "result.json"
	HistoryFile  = "history.jsonl"
	// the order in which the shards executed the writes, if it is known
	CommitsFile     = "commits.jsonl"
	ReportDirectory = "report" // index.html to begin with
	logDirectory    = "logs"   // of each node, and of HAProxy and the router
	dataDirectory   = "data"   // kept unless all is well
)
