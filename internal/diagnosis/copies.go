package diagnosis

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// ofCopies reports the progress of each replica that is being copied.
func ofCopies(plan wire.PlacementPlan) (all []Finding) {
	for _, c := range plan.Copies {
		text := fmt.Sprintf("shard %d is being copied to node %s: %s", c.Shard, c.Node, progressOf(c))
		all = append(all, Finding{ID: fmt.Sprintf("copy/%d/%s", c.Shard, c.Node), Severity: Progress, Text: text})
	}
	return all
}

func progressOf(c wire.ReplicaCopy) string {
	const mebibyte = 1 << 20
	switch {
	case c.SnapshotBytes > 0:
		// The percentage is rounded down, so 100 means that all is sent.
		return fmt.Sprintf("%.1fMiB of %.1fMiB of the snapshot sent (%d %%)",
			float64(c.SnapshotSentBytes)/mebibyte, float64(c.SnapshotBytes)/mebibyte,
			100*c.SnapshotSentBytes/c.SnapshotBytes)
	case c.EntriesBehind == nil:
		return "the new replica does not answer"
	case *c.EntriesBehind == 1:
		return "1 log entry behind"
	}
	return fmt.Sprintf("%d log entries behind", *c.EntriesBehind)
}
