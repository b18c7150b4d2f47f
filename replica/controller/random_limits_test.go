package controller

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// Each of these events says that a scenario has reached the limit of a flag.
const (
	limitQueueOperations   = "reached --queue-operations"
	limitQueueBytes        = "reached --queue-bytes"
	limitBatchOperations   = "reached --batch-operations"
	limitBatchBytes        = "reached --batch-bytes"
	limitAppendEntries     = "reached --max-append-entries"
	limitLogCache          = "reached --log-cache-bytes"
	limitJournal           = "reached --journal-bytes"
	limitSnapshotThreshold = "reached --snapshot-threshold"
	limitSnapshotBytes     = "reached --snapshot-bytes"
	limitSnapshotRetain    = "reached --snapshot-retain"
	limitTrailingLogs      = "reached --trailing-logs"
	limitTrailingBytes     = "reached --trailing-bytes"
	limitProposalTimeout   = "reached --proposal-timeout"
	limitConfirmTimeout    = "reached --confirm-timeout"
	limitDiskStall         = "reached --disk-stall-timeout"
	limitDiskReserve       = "reached --disk-reserve-bytes"
)

var allLimits = []string{
	limitQueueOperations, limitQueueBytes, limitBatchOperations, limitBatchBytes, limitAppendEntries, limitLogCache,
	limitJournal, limitSnapshotThreshold, limitSnapshotBytes, limitSnapshotRetain, limitTrailingLogs,
	limitTrailingBytes, limitProposalTimeout, limitConfirmTimeout, limitDiskStall, limitDiskReserve,
}

// checkAtRest checks each process while all its goroutines wait.
func (s *randomShard) checkAtRest() {
	synctest.Wait()
	for _, p := range s.running() {
		s.checkNotFailed(p)
		s.checkStall(p)
	}
}

// checkNotFailed reports a process that has given up. All faults of the scenarios must be
// tolerated.
func (s *randomShard) checkNotFailed(p *nodeProcess) {
	if err := p.life.failed(); err != nil {
		s.violations.report("%s has failed: %v", p.ID(), err)
	}
}

// checkStall checks that a process whose log has hung for too long refuses a write at once.
func (s *randomShard) checkStall(p *nodeProcess) {
	p.watched.mu.Lock()
	since := p.watched.writingSince
	p.watched.mu.Unlock()
	if since.IsZero() || time.Since(since) <= p.cfg.Tuning.DiskStallTimeout {
		return
	}
	s.seen.add(limitDiskStall)
	proposal := p.Start(put("stalled", "refused"))
	if !proposal.HasEnded() || proposal.err == nil || proposal.err.Outcome() != wire.NotApplied {
		s.violations.report("%s takes a write although its disk has hung for %v", p.ID(), time.Since(since))
	}
	if len(p.NotReady()) == 0 {
		s.violations.report("%s is ready although its disk has hung for %v", p.ID(), time.Since(since))
	}
}

// checkDuration checks that a call has ended in time, and counts the calls that a timeout of the
// replica has ended.
func (s *randomShard) checkDuration(call *recordedCall, timeout time.Duration) {
	took, tuning := call.endedAt-call.beganAt, &s.scenario.Tuning
	if took > timeout {
		s.violations.report("%v has exceeded its timeout of %v", call, timeout)
	}
	if call.err != nil && took < timeout {
		s.seen.addIf(call.isRead() && took == tuning.ConfirmTimeout, limitConfirmTimeout)
		s.seen.addIf(call.outcome == wire.Unknown && took == tuning.ProposalTimeout, limitProposalTimeout)
	}
}

// checkQueue checks the leader's queue after a write of this size was started. A single write may
// exceed the limit of bytes.
func (s *randomShard) checkQueue(p *nodeProcess, size int) {
	operations, bytes := p.queue.queued()
	tuning := &s.scenario.Tuning
	if operations > tuning.QueueOperations || (operations > 1 && bytes > tuning.QueueBytes) {
		s.violations.report("%s has queued %d writes of %d bytes; the limits are %d and %d",
			p.ID(), operations, bytes, tuning.QueueOperations, tuning.QueueBytes)
	}
	s.seen.addIf(operations == tuning.QueueOperations, limitQueueOperations)
	s.seen.addIf(operations > 1 && bytes+size > tuning.QueueBytes, limitQueueBytes)
}

// checkBatch checks the size of an entry. A single write may exceed the limit of bytes.
func (r *commitRecord) checkBatch(index uint64, writes, bytes int) {
	tuning := &r.scenario.Tuning
	if writes > tuning.BatchOperations || (writes > 1 && bytes > tuning.BatchBytes) {
		r.violations.report("entry %d has %d writes of %d bytes; the limits are %d and %d",
			index, writes, bytes, tuning.BatchOperations, tuning.BatchBytes)
	}
	r.seen.addIf(writes > 1 && writes == tuning.BatchOperations, limitBatchOperations)
	r.seen.addIf(writes > 1 && bytes+bytes/writes > tuning.BatchBytes, limitBatchBytes)
}

// checkMessage checks the number of entries in a message from the leader. A process that has never
// led stores the entries of one message in each write.
func (l *watchedLog) checkMessage(logs []*raft.Log) {
	r, most := l.process.raft(), l.shard.scenario.Tuning.MaxAppendEntries
	if l.hasLed = l.hasLed || (r != nil && r.State() == raft.Leader); l.hasLed {
		return
	}
	if len(logs) > most {
		l.shard.violations.report("%s got %d entries at once; the limit is %d", l.process.ID(), len(logs), most)
	}
	l.shard.seen.addIf(most > 1 && len(logs) == most, limitAppendEntries)
}

// checkCache checks the size of the log cache after entries were stored.
func (l *watchedLog) checkCache(before uint64, logs []*raft.Log) {
	most := l.shard.scenario.Tuning.LogCacheBytes
	if cached := l.process.stores.Log.CachedBytes(); cached > most {
		l.shard.violations.report("%s caches %d bytes of its log; the limit is %d", l.process.ID(), cached, most)
	}
	l.shard.seen.addIf(before > 0 && before+uint64(len(logs[0].Data)) > most, limitLogCache)
}

// checkJournalWrite checks that a write stays within the ring, and counts the turns of the ring.
func (s *randomShard) checkJournalWrite(from, to int64) {
	blocks := (int64(s.scenario.Tuning.JournalBytes) + journalBlockBytes - 1) / journalBlockBytes
	end := journalHeaderBytes + blocks*journalBlockBytes
	if to > end {
		s.violations.report("the bytes %d to %d of a journal are written, which should end at %d", from, to, end)
	}
	s.seen.addIf(to == end, limitJournal)
}

// checkDiskUse checks the files of all members after the faults and the calls have ended. It waits,
// because snapshots are taken in the background.
func (s *randomShard) checkDiskUse() error {
	s.tasks.Wait()
	if err := s.awaitMembers("take the snapshots that are due", s.checkSnapshotIsRecent); err != nil {
		return err
	}
	// A fault may have interrupted the last compaction, and only a new snapshot repeats it.
	if err := s.awaitFullService(); err != nil {
		return err
	}
	if err := s.awaitMembers("shorten its logs", s.checkCompaction); err != nil {
		return err
	}
	return s.awaitMembers("converge", s.checkConverged)
}

func (s *randomShard) awaitMembers(what string, check func(*nodeProcess) error) error {
	return s.await(what, func() error {
		for _, p := range s.runningMembers() {
			if err := check(p); err != nil {
				return fmt.Errorf("%s: %w", p.ID(), err)
			}
		}
		return nil
	})
}

// logSizeError is by how many bytes a replica may misjudge the size of a part of its log. A replica
// records sizes only in steps, and only between writes: see raftstore.LogSize.
func (s *randomShard) logSizeError() uint64 {
	tuning := &s.scenario.Tuning
	step := min(tuning.LogLeastBytes, tuning.TrailingBytes) / 32
	return 2 * (step + s.commits.largestWrite.Load())
}

func (s *randomShard) checkSnapshotIsRecent(p *nodeProcess) error {
	status, tuning := p.Status(), &s.scenario.Tuning
	entries := status.AppliedIndex - min(status.SnapshotIndex, status.AppliedIndex)
	bytes := s.commits.bytesBetween(status.SnapshotIndex, status.AppliedIndex)
	if entries >= tuning.SnapshotThreshold || bytes > tuning.SnapshotBytes+s.logSizeError() {
		return fmt.Errorf("%d entries of %d bytes follow its snapshot; the limits are %d and %d",
			entries, bytes, tuning.SnapshotThreshold, tuning.SnapshotBytes)
	}
	s.seen.addIf(status.AppliedIndex >= tuning.SnapshotThreshold, limitSnapshotThreshold)
	s.seen.addIf(s.commits.bytesBetween(0, status.AppliedIndex) > tuning.SnapshotBytes+s.logSizeError(),
		limitSnapshotBytes)
	return nil
}

// checkCompaction takes a snapshot, and checks what remains of the log and of older snapshots.
func (s *randomShard) checkCompaction(p *nodeProcess) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	tuning, before := &s.scenario.Tuning, countSnapshots(p)
	index, err := p.Snapshot(ctx)
	if err != nil {
		return err
	}
	first, err := p.stores.Log.FirstIndex()
	if err != nil {
		return err
	}
	// The log keeps one entry more than Raft asks for, so that entry is not counted.
	entries, bytes := index-min(first, index), s.commits.bytesBetween(first+1, index)
	if first > 0 && (entries > tuning.TrailingLogs || bytes > tuning.TrailingBytes+s.logSizeError()) {
		return fmt.Errorf("its log keeps %d entries of %d bytes that its snapshot has; the limits are %d and %d",
			entries, bytes, tuning.TrailingLogs, tuning.TrailingBytes)
	}
	if after := countSnapshots(p); after > tuning.SnapshotRetain {
		return fmt.Errorf("it keeps %d snapshots; the limit is %d", after, tuning.SnapshotRetain)
	}
	s.seen.addIf(before == tuning.SnapshotRetain, limitSnapshotRetain)
	s.seen.addIf(first > 1 && entries == tuning.TrailingLogs, limitTrailingLogs)
	wouldExceedBytes := s.commits.bytesBetween(0, index) > tuning.TrailingBytes+s.logSizeError()
	s.seen.addIf(index < tuning.TrailingLogs && wouldExceedBytes, limitTrailingBytes)
	return nil
}

// countSnapshots counts directories, because the store does not list the snapshots beyond its
// limit.
func countSnapshots(p *nodeProcess) (count int) {
	entries, _ := os.ReadDir(filepath.Join(p.cfg.DataDir, "snapshots")) // a missing directory has none
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".tmp") {
			count++
		}
	}
	return count
}

// checkConverged checks that an idle replica has all entries, holds nothing for writes, and has its
// reserve again. The commitRecord compares the digests.
func (s *randomShard) checkConverged(p *nodeProcess) error {
	if own, highest := p.View().Index(), s.commits.highestIndex(); own != highest {
		return fmt.Errorf("it has applied index %d of %d", own, highest)
	}
	operations, bytes := p.queue.queued()
	if reserved := p.quota.reserved.Load(); operations != 0 || bytes != 0 || reserved != 0 || p.queue.inFlight() != 0 {
		return fmt.Errorf("it still counts %d queued writes of %d bytes, %d reserved bytes and %d entries in flight",
			operations, bytes, reserved, p.queue.inFlight())
	}
	reserve, err := os.Stat(filepath.Join(p.cfg.DataDir, "reserve"))
	if err != nil {
		return err
	}
	if reserve.Size() != s.scenario.Tuning.DiskReserveBytes || p.disk.State() != raftstore.DiskOK {
		return fmt.Errorf("its disk is %v, with a reserve of %d bytes", p.disk.State(), reserve.Size())
	}
	return nil
}
