package controller

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// repair ends states that raft does not leave by itself, by replacing the raft instance on the same
// stores (guard G8). The state machine stays as it is: raft restores a snapshot that the machine
// already contains, which changes nothing.
func (c *Controller) repair() {
	if g := c.group.Load(); g != nil && g.hasUnstoredMembers.Load() {
		c.replaceRaft("raft uses a change of members that it could not store", nil)
		return
	}
	if c.transferStuck() {
		// hashicorp/raft#696: if leadership is lost during a transfer, a flag stays set. When the
		// node is elected again it refuses all writes.
		c.replaceRaft("a leadership transfer does not end", nil)
		c.transferring.since.Store(0)
		return
	}
	if c.halfTruncated() {
		// A TODO in raft's appendEntries: it removed entries that contradict the leader's and then
		// could not store the leader's. It still counts on the removed entries, does not find them,
		// and refuses every message.
		c.replaceRaft("raft counts on log entries that are not there", nil)
		c.missingEntriesSince = time.Time{}
		return
	}
	if c.snapshotForgotten() {
		// A snapshot from the leader was stored but could not be read at once. If the next one ends
		// earlier, raft deletes it as the older one, and can never restore it. Or raft has
		// restored it and then forgotten it. A new instance restores the newest.
		c.replaceRaft("raft does not use the newest snapshot", nil)
		c.unrestoredSince = time.Time{}
		return
	}
	if c.restoredOverConflict() {
		// hashicorp/raft#697: the log has the snapshot's last entry with another term. So the
		// follower refuses the next entries, gets the same snapshot, and so on. That log entry
		// contradicts a committed one, so neither it nor any entry after it was committed. All
		// entries before it are in the snapshot.
		c.replaceRaft("the log contradicts the snapshot that was installed", c.deleteConflictingLog)
	}
}

// transferRefusals is the time, in nanoseconds since the start, of the first and of the last write
// that raft refused because of a leadership transfer, without accepting one in between; 0 = none.
type transferRefusals struct{ since, last atomic.Int64 }

// noteApply remembers whether raft refused a write because of a leadership transfer.
func (c *Controller) noteApply(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		c.transferring.since.Store(0)
		return
	}
	now := max(int64(time.Since(c.started)), 1)
	c.transferring.last.Store(now)
	c.transferring.since.CompareAndSwap(0, now)
}

// transferStuck reports whether this node leads and has refused all writes for three election
// timeouts because of a transfer. Raft ends a transfer itself within one. A transfer that succeeds
// leaves refusals behind, too, but then this node does not lead. A leader that is stuck from the
// start of its term shows it by its first entry.
func (c *Controller) transferStuck() bool {
	r := c.raft()
	if r == nil || r.State() != raft.Leader {
		c.transferring.since.Store(0)
		return false
	}
	since, now := c.transferring.since.Load(), int64(time.Since(c.started))
	timeout := int64(c.cfg.Tuning.ElectionTimeout)
	return since != 0 && now-since > 3*timeout && now-c.transferring.last.Load() < timeout
}

// halfTruncated reports whether raft counts on entries that are not in the log, for longer than a
// truncation may take.
func (c *Controller) halfTruncated() bool {
	r := c.raft()
	if r == nil {
		return false
	}
	believed := r.LastIndex() // read first: an append is stored before raft believes in it
	stored, err := c.stores.Log.LastIndex()
	if err != nil || stored >= believed || c.endsWithSnapshot(r, believed) {
		c.missingEntriesSince = time.Time{}
		return false
	}
	if c.missingEntriesSince.IsZero() {
		c.missingEntriesSince = time.Now()
	}
	return time.Since(c.missingEntriesSince) > 2*c.cfg.Tuning.DiskStallTimeout
}

// snapshotForgotten reports whether a readable snapshot is ahead of what raft knows, for longer
// than it takes to begin restoring it. Either raft never restored it, or it did, and then took an
// older snapshot of its own, which ended later, for the newest.
func (c *Controller) snapshotForgotten() bool {
	r := c.raft()
	if r == nil {
		c.unrestoredSince = time.Time{}
		return false
	}
	known := min(r.AppliedIndex(), r.LastIndex())
	if c.stores.Snapshots.Begun() <= known || c.restoring.Load() || !c.stores.Snapshots.Covers(known+1) {
		c.unrestoredSince = time.Time{}
		return false
	}
	if c.unrestoredSince.IsZero() {
		c.unrestoredSince = time.Now()
	}
	return time.Since(c.unrestoredSince) > 2*c.cfg.Tuning.DiskStallTimeout
}

// endsWithSnapshot reports whether raft has its last index from the newest snapshot, and not from
// the log. If the snapshot can not be read, the answer is yes.
func (c *Controller) endsWithSnapshot(r *raft.Raft, last uint64) bool {
	newest, _, err := c.stores.Snapshots.Newest()
	if err == nil && newest == last {
		// If log and snapshot end at the same index, raft takes the term of the log's entry.
		return r.Stats()["last_log_index"] != strconv.FormatUint(last, 10)
	}
	return err != nil || newest > last
}

// restoredOverConflict is snapshotConflict, once after each restore. After an error the next call
// tries again: a snapshot that comes a second time is not restored.
func (c *Controller) restoredOverConflict() bool {
	restores := c.restores.Load()
	if restores == c.restoresChecked {
		return false
	}
	conflict, err := c.snapshotConflict()
	if err == nil {
		c.restoresChecked = restores
	} else if restores != c.restoresWarned {
		c.restoresWarned = restores
		c.log.Warn("log could not be compared with the newest snapshot", "error", err)
	}
	return conflict
}

// snapshotConflict reports whether the log has the newest snapshot's last entry with another term.
func (c *Controller) snapshotConflict() (bool, error) {
	index, term, err := c.stores.Snapshots.Newest()
	if err != nil || index == 0 {
		return false, err
	}
	var entry raft.Log
	switch err := c.stores.Log.GetLog(index, &entry); {
	case err == raft.ErrLogNotFound:
		return false, nil
	case err != nil:
		return false, err
	}
	return entry.Term != term, nil
}

// deleteConflictingLog compares again: until raft stopped, a leader may have replaced the entries.
func (c *Controller) deleteConflictingLog() error {
	if conflict, err := c.snapshotConflict(); !conflict {
		return err
	}
	first, err := c.stores.Log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := c.stores.Log.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	return c.stores.Log.DeleteRange(first, last)
}

// replaceRaft stops the raft instance, runs fix on the stores unless it is nil, and starts a new
// instance.
func (c *Controller) replaceRaft(reason string, fix func() error) {
	c.log.Warn("replacing the raft instance", "reason", reason)
	c.metrics.repairs.Inc()
	old := c.group.Swap(nil)
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
	defer cancel()
	err := old.close(ctx)
	if err != nil && c.ctx.Err() != nil {
		c.group.Store(old) // closing: Close waits for it
		return
	}
	if err == nil && fix != nil {
		err = fix()
	}
	var g *group
	if err == nil {
		g, err = c.startGroup(c.stores)
	}
	if err != nil {
		c.fail(fmt.Errorf("raft could not be replaced (%s): %w; restart the node", reason, err))
		return
	}
	c.group.Store(g)
}
