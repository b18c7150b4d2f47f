package oracles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
)

// LogChecker compares the nodes' replies, digests and snapshots with the committed logs.
type LogChecker struct {
	*cluster.Cluster
	disks           *diskChecker
	disasters       *disasters
	splits          *splitWatch
	logs            CommittedLogs // as of the last Replay
	reportedDigests []reportedDigest
}

// CommittedLog is the log of one shard, as the reference model has executed it.
type CommittedLog struct {
	*commitlog.Replay
	Sent []tap.Entry // the committed entries in index order, including Raft's internal entries
}

// Entry returns the committed entry at index, or the zero Entry if there is none.
func (l CommittedLog) Entry(index uint64) tap.Entry {
	i, found := slices.BinarySearchFunc(l.Sent, index, func(e tap.Entry, index uint64) int {
		return cmp.Compare(e.Index, index)
	})
	if !found {
		return tap.Entry{}
	}
	return l.Sent[i]
}

// CommittedLogs are the logs of all shards, ascending by shard.
type CommittedLogs []CommittedLog

func (logs CommittedLogs) of(shard wire.Shard) (log CommittedLog, exists bool) {
	i := slices.IndexFunc(logs, func(l CommittedLog) bool { return l.Shard == shard })
	if i < 0 {
		return log, false
	}
	return logs[i], true
}

func (logs CommittedLogs) proposed(shard wire.Shard, index uint64) int64 {
	log, _ := logs.of(shard)
	return int64(log.Entry(index).Sent)
}

// Replay executes the entries that were committed since its last call, with the reference model
// and with store.
func (lc *LogChecker) Replay() (logs CommittedLogs) {
	parts, haveSent := map[wire.Shard]*commitlog.SplitSnapshot{}, lc.Topology.ShardNumbers()
	for shard := range wire.Shard(store.MaxShards) { // a new shard has a higher number than its parent
		log, _ := lc.logs.of(shard)
		if slices.Contains(haveSent, int(shard)) {
			log.Sent = lc.Tap.Committed(shard)
		} else if parts[shard] == nil {
			continue
		}
		if parts[shard] == nil && int(shard) >= lc.Schedule.Shards {
			lc.Journal.Fail("commit log", fmt.Sprintf("there is a shard %d, and no committed split has made it", shard))
		}
		if log.Replay == nil {
			log.Replay, _ = commitlog.New(shard, parts[shard], nil) // only entries cause errors
		}
		lc.replayNewEntries(log)
		maps.Copy(parts, log.SplitSnapshots)
		logs = append(logs, log)
	}
	lc.logs = logs
	return logs
}

func (lc *LogChecker) replayNewEntries(log CommittedLog) {
	var entries []commitlog.Entry
	for _, e := range log.Sent {
		if e.Index > log.Final.Index {
			entries = append(entries, e.Entry)
		}
	}
	wasEqual := log.Difference == nil
	if err := log.Append(entries); err != nil {
		lc.Journal.Fail("commit log", err.Error())
	}
	if wasEqual && log.Difference != nil {
		lc.Journal.FailSince(log.Entry(log.DifferenceIndex).Sent, "model", log.Difference.Error())
	}
}

// Check compares the logs with each other and with the nodes' replies, digests and snapshots. It
// returns the committed writes, which CheckHistory needs.
func (lc *LogChecker) Check(logs CommittedLogs) (all []lin.Commit) {
	if lc.Schedule.Nodes == 1 { // a single replica sends no entries, so its log is not known
		return nil
	}
	var replays []*commitlog.Replay
	for _, log := range logs {
		lc.checkElapsedTime(log)
		lc.checkSnapshots(log)
		lc.checkDigests(log)
		commits := workload.WithoutApplications(log.Commits)
		lc.reachedByCommits(commits, log)
		lc.reachedByTransactions(log.Steps)
		lc.reachedBySplits(log)
		all, replays = append(all, commits...), append(replays, log.Replay)
	}
	if err := commitlog.CheckSplits(replays); err != nil {
		lc.Journal.Fail("slot-one-owner", err.Error())
	}
	err := cmp.Or(commitlog.CheckTransactions(replays), commitlog.CheckForgetting(replays, logs.proposed))
	if err != nil {
		lc.Journal.Fail("one decision", err.Error())
	}
	lc.checkOwnership(logs)
	lc.splits.check(logs)
	lc.disasters.checkRecoveries(logs)
	return all
}

func (lc *LogChecker) checkElapsedTime(log CommittedLog) {
	if reason := tooMuchTime(log.Final.Elapsed, lc.Timeline.Elapsed()); reason != "" {
		lc.Journal.Fail("elapsed time", fmt.Sprintf("shard %d: %s", log.Shard, reason))
	}
	if at, reason := fastStopwatch(log.Sent); reason != "" {
		lc.Journal.FailSince(at, "elapsed time", fmt.Sprintf("shard %d: %s", log.Shard, reason))
	}
}

// tooMuchTime returns an error text if the replicated clock of a shard has counted more time, in
// ms, than has passed by the fastest possible clock.
func tooMuchTime(counted uint64, passed time.Duration) string {
	if counted <= maxCounted(passed) {
		return ""
	}
	return fmt.Sprintf("the state machine has counted %d ms, and %s have passed", counted, passed)
}

// maxCounted returns the milliseconds that the fastest possible clock counts while the time passed
// elapses. MaxDrift is applied twice: for the clock's own drift, and for the drift added by a
// fault.
func maxCounted(passed time.Duration) uint64 {
	return uint64(time.Duration(float64(passed) * (1 + cluster.MaxDrift) * (1 + cluster.MaxDrift)).Milliseconds())
}

// coarseClock is an upper bound, in ms, on the error of a time measured with a coarse clock. The
// fault clock-coarse causes errors of up to 16 ms.
const coarseClock = 20

// inheritedTime is how much of the time before its election a leader may count, in ms.
const inheritedTime = 5000

// fastStopwatch finds the first entry in which the timer of the leader shows too much time. It
// returns when this entry was sent, and an error text. A leader counts at most inheritedTime from
// before its election.
func fastStopwatch(entries []tap.Entry) (at timeline.Time, reason string) {
	for i := range entries {
		e := &entries[i]
		if e.Type != 0 {
			continue
		}
		decoded, err := store.DecodeEntry(e.Data)
		if err != nil || decoded.Stopwatch.Term != e.Term { // the state machine ignores the stopwatch of such an entry
			continue
		}
		if passed := e.Sent.Sub(e.Election); decoded.Stopwatch.Elapsed > maxCounted(passed)+inheritedTime+coarseClock {
			return e.Sent, fmt.Sprintf(
				"entry %d was sent %s after the election of its term %d, and the leader's stopwatch showed %d ms",
				e.Index, passed, e.Term, decoded.Stopwatch.Elapsed)
		}
	}
	return 0, ""
}

// checkOwnership checks that each reply to a client came from the shard that, according to the
// model, owned the key.
func (lc *LogChecker) checkOwnership(logs CommittedLogs) {
	for i := range lc.History.Ops {
		if op := &lc.History.Ops[i]; !logs.mayAnswer(op) {
			lc.Journal.FailSince(timeline.Time(op.Return), "slot-owned",
				fmt.Sprintf("shard %d did not own the key at index %d: %s", op.Receipt.Shard, op.Receipt.Index, op))
		}
	}
}

// mayAnswer reports whether the shard that answered op owned the key at the log index of the
// answer. A write may have the same index as the split that moved its key, because it can precede
// the split within one log entry.
func (logs CommittedLogs) mayAnswer(op *lin.Operation) bool {
	if op.Receipt == nil || op.Key == "" || op.Output.Result == "" {
		return true
	}
	log, exists := logs.of(wire.Shard(op.Receipt.Shard))
	if !exists {
		return false
	}
	if split := log.SplitThatMoved(op.Key); split != nil {
		return op.Receipt.Index < split.Index || (op.Receipt.Index == split.Index && op.Kind != lin.Get)
	}
	return log.Final.Owned.Has(op.Key) // no key is added to a shard later
}
