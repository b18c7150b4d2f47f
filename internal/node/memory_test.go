package node

import (
	"log/slog"
	"runtime/debug"
	"testing"
)

// TestMemoryPlanFits: the parts together fit into the memory, of the smallest container and of a
// large machine.
func TestMemoryPlanFits(t *testing.T) {
	for _, available := range []uint64{128 << 20, 256 << 20, 768 << 20, 2 << 30, 64 << 30, 1 << 40} {
		p := PlanMemory(available)
		program := min(available/2, programMemory)
		if sum := program + 2*p.Rows + p.Requests + p.Replication; sum > p.Heap || p.Heap > available/8*7 {
			t.Errorf("%d MiB: program, two times the rows, requests and replication take %d MiB of a heap of %d MiB",
				available>>20, sum>>20, p.Heap>>20)
		}
		if p.Rows < available/8 || (p.Requests < available/32 && p.Requests < maxRequestPart) {
			t.Errorf("%d MiB: a part is too small to be of use: %+v", available>>20, p)
		}
	}
	if p := PlanMemory(256 << 20); p.Requests < 16<<20 {
		t.Errorf("in 256 MiB requests get %d bytes: no space for many values of 1 MiB", p.Requests)
	}
}

// TestRowsFitThePlan: the memory for data and for idempotency keys fits into the plan, and neither
// is too small to be useful. Given limits are kept, unless there is not enough memory for
// idempotency keys.
func TestRowsFitThePlan(t *testing.T) {
	for _, available := range []uint64{128 << 20, 256 << 20, 2 << 30, 64 << 30} {
		p := PlanMemory(available)
		for _, nodes := range []uint64{1, 9} {
			for _, asked := range []uint64{0, 1 << 20, 64 << 20, 1 << 40} {
				c := Config{IdempotencyBytes: asked, Logger: slog.New(slog.DiscardHandler)}.withMemory(p, nodes)
				if (c.MemoryQuota+c.IdempotencyBytes)*nodes > p.Rows || c.MemoryQuota < p.Rows/nodes/2 ||
					c.IdempotencyBytes < min(1<<19, p.Rows/nodes/4) {
					t.Errorf("%d MiB, %d nodes, %d bytes asked: data %d, idempotency keys %d",
						available>>20, nodes, asked, c.MemoryQuota, c.IdempotencyBytes)
				}
				if asked == 1<<20 && c.IdempotencyBytes != asked && asked <= p.Rows/nodes/2 {
					t.Errorf("%d bytes asked, %d given", asked, c.IdempotencyBytes)
				}
			}
		}
	}
	if c := (Config{MemoryQuota: 12 << 20}).withDefaults(); c.MemoryQuota != 12<<20 || c.IdempotencyBytes == 0 {
		t.Errorf("quota %d, idempotency keys %d", c.MemoryQuota, c.IdempotencyBytes)
	}
}

// TestAvailableMemory: GOMEMLIMIT counts if it is lower than the machine's memory.
func TestAvailableMemory(t *testing.T) {
	limit := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(limit) })
	t.Setenv("GOMEMLIMIT", "")
	machine := AvailableMemory()
	debug.SetMemoryLimit(100 << 20) // as the runtime does with the environment at its start
	if got := AvailableMemory(); got != machine {
		t.Errorf("%d bytes without GOMEMLIMIT, want %d", got, machine)
	}
	t.Setenv("GOMEMLIMIT", "100MiB")
	if got := AvailableMemory(); got != 100<<20 {
		t.Errorf("%d bytes with GOMEMLIMIT, want 100 MiB", got)
	}
	debug.SetMemoryLimit(1 << 62)
	if got := AvailableMemory(); got != machine {
		t.Errorf("%d bytes with a GOMEMLIMIT above the machine's memory, want %d", got, machine)
	}
}
