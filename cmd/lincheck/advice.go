package main

import (
	"fmt"

	"github.com/kvorum/kvorum/linearizability"
)

// advice names the flags that may help to decide undecided keys.
func (c *check) advice(r linearizability.Report) []string {
	reached := map[linearizability.Limit]bool{}
	for _, k := range r.Keys {
		if k.Verdict == linearizability.Undecided {
			reached[k.StoppedBy] = true
		}
	}
	if len(reached) == 0 {
		return nil
	}
	lines := []string{"To decide the undecided keys, try:"}
	if reached[linearizability.MemoryLimit] {
		lines = append(lines,
			fmt.Sprintf("  --memory %d: more memory (MiB; the process can use twice as much)", 4*c.Memory))
		if c.Workers != 1 {
			lines = append(lines, "  --workers 1: all memory for one key at a time")
		}
	}
	if reached[linearizability.TimeLimit] {
		lines = append(lines, fmt.Sprintf("  --timeout %s: more time (0: no limit)", 4*c.Timeout))
	}
	if reached[linearizability.Canceled] {
		lines = append(lines, "  a run that is not interrupted")
	}
	if c.Commits == "" {
		return append(lines, "  --commits FILE: the commit log of the store; its replay needs little time and memory")
	}
	return append(lines, "  a history in which each value is written once, or writes have idempotency keys: "+
		"the replay can tell them apart")
}
