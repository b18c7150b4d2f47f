package routertest

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// sendNumberedBatch sends writes as kvorum import does: they have one writer and consecutive
// numbers, and those without a result are sent again, each time to the next server.
func (r *run) sendNumberedBatch(c call) {
	const maxRounds = 4
	left := r.newBatchRecords(c)
	var id wire.WriteID
	for _, rec := range left {
		id = client.NextWriteID(id)
		rec.writeID = id
	}
	// No round may begin so late that a shard could forget the writer before the round ends.
	until := time.Now().Add(wire.WriteIDLifetime - 2*patience)
	for round := 0; round < maxRounds && len(left) > 0 && time.Now().Before(until); round++ {
		r.sendRecords(c, left)
		left = slices.DeleteFunc(left, func(rec *record) bool {
			failure := rec.replies[len(rec.replies)-1].failure
			return failure == nil || failure.Code == wire.CodeValueTooLarge
		})
		c.Server = (c.Server + 1) % len(r.endpoints)
	}
}

// replyOfNumberedLine is replyOfLine for a write of a numbered batch. A shard executes the writes
// of one writer in order and without gaps (rule W2 of package store). So if the number of a write
// has passed, that write was executed, and only its result is no longer known.
func replyOfNumberedLine(o operation, line client.Result) reply {
	p := replyOfLine(o, line)
	if p.failure != nil && p.failure.Code == wire.CodeWriteIDPassed {
		return reply{succeeded: true, replayed: true, results: []result{{}}}
	}
	return p
}
