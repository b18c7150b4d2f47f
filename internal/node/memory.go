package node

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/memlimit"
)

// fallbackMemory is assumed where nothing tells how much there is.
const fallbackMemory = 2 << 30

// AvailableMemory is what this process may use, in bytes: GOMEMLIMIT, the limits of its container
// and of the groups above it, or the machine's memory, whichever is least.
func AvailableMemory() uint64 {
	limit := memlimit.Find(os.DirFS("/"))
	if os.Getenv("GOMEMLIMIT") != "" {
		// The runtime has read it at the start, and TuneCollector leaves it. "off" is the greatest
		// number.
		if given := uint64(debug.SetMemoryLimit(-1)); given < math.MaxInt64 && (limit == 0 || given < limit) {
			return given
		}
	}
	if limit == 0 {
		return fallbackMemory
	}
	return limit
}

// MemoryPlan divides the memory of a process, in bytes. The parts fit together: see
// docs/configuration.md.
type MemoryPlan struct {
	Available uint64
	// data and idempotency keys, see Config.withMemory; as much again for a snapshot that is
	// restored aside
	Rows        uint64
	Requests    uint64 // the default of --max-request-bytes: what clients make the process hold
	Replication uint64 // log entries on their way: queue, messages, and their copies
	Heap        uint64 // from here on the garbage collector works as hard as it must
}

// Parts of the memory.
const (
	programMemory  = 32 << 20 // the program itself, its threads and tables
	maxRequestPart = 1 << 30  // more would not make a node faster

	maxIdempotencyBytes = 64 << 20 // by default; a million keys in the time that they are kept
)

// PlanMemory divides what is available.
func PlanMemory(available uint64) MemoryPlan {
	free := available - min(available/2, programMemory)
	return MemoryPlan{
		Available:   available,
		Rows:        free / 7 * 2,
		Requests:    min(free/8, maxRequestPart),
		Replication: min(free/8, maxRequestPart),
		// the rest: the program's file, the page cache of the log
		Heap: available - available/8,
	}
}

// withMemory sets the memory limits that are 0, for one of this number of nodes in the process.
// Idempotency keys have their own part besides the quota, which is for data. A larger limit for
// them is lowered to half of what rows may take.
func (c Config) withMemory(p MemoryPlan, nodes uint64) Config {
	rows := p.Rows / nodes
	switch most := rows / 2; {
	case c.IdempotencyBytes == 0:
		c.IdempotencyBytes = min(rows/4, maxIdempotencyBytes)
	case c.IdempotencyBytes > most:
		c.Logger.Warn("idempotency-bytes is lowered: there is not enough memory for it", "asked", c.IdempotencyBytes, "bytes", most)
		c.IdempotencyBytes = most
	}
	if c.MemoryQuota == 0 {
		c.MemoryQuota = rows - c.IdempotencyBytes
	}
	c.Tuning = cmp.Or(c.Tuning, DefaultTuning()).WithMemory(p.Replication / nodes)
	return c
}

// newBudget makes the budget of a process, of so many bytes (0: by the plan).
func newBudget(bytes int64) *budget.Budget {
	if bytes <= 0 {
		bytes = int64(PlanMemory(AvailableMemory()).Requests)
	}
	return budget.New(bytes)
}
