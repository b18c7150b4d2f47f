package node

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/memlimit"
)

// fallbackMemory is assumed if the amount of memory cannot be determined.
const fallbackMemory = 2 << 30

// AvailableMemory returns how many bytes this process may use. That is the smallest of GOMEMLIMIT,
// the limits of its cgroup and the parent cgroups, and the machine's memory.
func AvailableMemory() uint64 {
	limit := memlimit.Find(os.DirFS("/"))
	if os.Getenv("GOMEMLIMIT") != "" {
		// The runtime parsed GOMEMLIMIT at startup, and TuneCollector does not override it. The
		// value "off" is reported as math.MaxInt64.
		if given := uint64(debug.SetMemoryLimit(-1)); given < math.MaxInt64 && (limit == 0 || given < limit) {
			return given
		}
	}
	if limit == 0 {
		return fallbackMemory
	}
	return limit
}

// MemoryPlan says how the memory of a process is divided, in bytes. docs/configuration.md explains
// how the parts add up.
type MemoryPlan struct {
	Available uint64
	// Rows is for data and for the results of writes that may be repeated; see Config.withMemory.
	// The plan leaves the same amount free again, because a snapshot is restored while the old data
	// is still in memory.
	Rows        uint64
	Requests    uint64 // memory held for clients; the default of --max-request-bytes
	Replication uint64 // log entries in transit: the queue, the messages, and their copies
	Heap        uint64 // the soft memory limit of the Go runtime
}

// Parts of the memory.
const (
	programMemory  = 32 << 20 // the program itself, its threads and tables
	maxRequestPart = 1 << 30  // upper limit of Requests and Replication; more would not make a node faster

	// maxIdempotencyBytes is the upper limit of the default. With three shards it lets one token
	// have more than 100,000 writers in each shard.
	maxIdempotencyBytes = 128 << 20
)

// PlanMemory divides what is available.
func PlanMemory(available uint64) MemoryPlan {
	free := available - min(available/2, programMemory)
	return MemoryPlan{
		Available:   available,
		Rows:        free / 7 * 2,
		Requests:    min(free/8, maxRequestPart),
		Replication: min(free/8, maxRequestPart),
		// The remaining eighth is left for the executable and for the page cache of the log.
		Heap: available - available/8,
	}
}

// withMemory fills in the memory limits that are 0, for a node that is one of the given number of
// nodes in the process. The node's part of p.Rows is divided between IdempotencyBytes and the quota
// for data. A configured IdempotencyBytes is lowered to half of that part if it is larger.
func (c Config) withMemory(p MemoryPlan, nodes uint64) Config {
	rows := p.Rows / nodes
	switch most := rows / 2; {
	case c.IdempotencyBytes == 0:
		c.IdempotencyBytes = min(rows/4, maxIdempotencyBytes)
	case c.IdempotencyBytes > most:
		c.Logger.Warn("idempotency-bytes is lowered: there is not enough memory for it",
			"asked", c.IdempotencyBytes, "bytes", most)
		c.IdempotencyBytes = most
	}
	if c.MemoryQuota == 0 {
		c.MemoryQuota = rows - c.IdempotencyBytes
	}
	c.Tuning = cmp.Or(c.Tuning, DefaultTuning()).WithMemory(p.Replication / nodes)
	return c
}

// newBudget creates the memory budget of a process. If bytes is 0, the size comes from PlanMemory.
func newBudget(bytes int64) *budget.Budget {
	if bytes <= 0 {
		bytes = int64(PlanMemory(AvailableMemory()).Requests)
	}
	return budget.New(bytes)
}
