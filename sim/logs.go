package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/store"
)

// committedLog is the log of one shard, as the reference model has executed it.
type committedLog struct {
	*commitlog.Replay
	sent []tap.Entry // ascending by index, with Raft's own
}

// entry returns the zero Entry if none was committed at the index.
func (l committedLog) entry(index uint64) tap.Entry {
	i, found := slices.BinarySearchFunc(l.sent, index, func(e tap.Entry, index uint64) int { return cmp.Compare(e.Index, index) })
	if !found {
		return tap.Entry{}
	}
	return l.sent[i]
}

// committedLogs are the logs of all shards, ascending by shard.
type committedLogs []committedLog

func (logs committedLogs) of(shard uint32) (log committedLog, exists bool) {
	i := slices.IndexFunc(logs, func(l committedLog) bool { return l.Shard == shard })
	if i < 0 {
		return log, false
	}
	return logs[i], true
}

func (logs committedLogs) proposed(shard uint32, index uint64) int64 {
	log, _ := logs.of(shard)
	return int64(log.entry(index).Sent)
}

// replayLogs executes the entries that were committed since its last call, with the reference model
// and with store.
func (w *Simulation) replayLogs() (logs committedLogs) {
	parts, haveSent := map[uint32]*commitlog.Part{}, w.shardNumbers()
	for shard := range uint32(store.SlotCount) { // a new shard has a higher number than its parent
		log, _ := w.logs.of(shard)
		if slices.Contains(haveSent, int(shard)) {
			log.sent = w.monitor.tap.Committed(shard)
		} else if parts[shard] == nil {
			continue
		}
		if parts[shard] == nil && int(shard) >= w.Shards {
			w.fail("commit log", fmt.Sprintf("there is a shard %d, and no committed split has made it", shard))
		}
		if log.Replay == nil {
			log.Replay, _ = commitlog.New(shard, parts[shard], nil) // only entries cause errors
		}
		w.replayNewEntries(log)
		maps.Copy(parts, log.Parts)
		logs = append(logs, log)
	}
	w.logs = logs
	return logs
}

func (w *Simulation) replayNewEntries(log committedLog) {
	var entries []commitlog.Entry
	for _, e := range log.sent {
		if e.Index > log.Final.Index {
			entries = append(entries, e.Entry)
		}
	}
	wasEqual := log.Difference == nil
	if err := log.Append(entries); err != nil {
		w.fail("commit log", err.Error())
	}
	if wasEqual && log.Difference != nil {
		w.failSince(log.entry(log.DifferenceIndex).Sent, "model", log.Difference.Error())
	}
}

// checkLogs compares the logs with each other and with what the nodes have shown. It returns the
// writes for the check of the history.
func (w *Simulation) checkLogs(logs committedLogs) (all []lin.Commit) {
	if w.Nodes == 1 { // a single replica sends no entries, so its log is not known
		return nil
	}
	var replays []*commitlog.Replay
	for _, log := range logs {
		w.checkElapsedTime(log)
		w.checkSnapshots(log)
		w.checkDigests(log)
		commits := workload.WithoutApplications(log.Commits)
		w.reachedByCommits(commits, log)
		w.reachedByTransactions(log.Steps)
		all, replays = append(all, commits...), append(replays, log.Replay)
	}
	if err := commitlog.CheckSplits(replays); err != nil {
		w.fail("slot-one-owner", err.Error())
	}
	if err := cmp.Or(commitlog.CheckTransactions(replays), commitlog.CheckForgetting(replays, logs.proposed)); err != nil {
		w.fail("one decision", err.Error())
	}
	w.checkOwnership(logs)
	w.checkRecoveries(logs)
	return all
}

func (w *Simulation) checkElapsedTime(log committedLog) {
	if reason := tooMuchTime(log.Final.Elapsed, w.now()); reason != "" {
		w.fail("elapsed time", fmt.Sprintf("shard %d: %s", log.Shard, reason))
	}
	if at, reason := fastStopwatch(log.sent); reason != "" {
		w.failSince(at, "elapsed time", fmt.Sprintf("shard %d: %s", log.Shard, reason))
	}
}
