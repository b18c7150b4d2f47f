package controller

import (
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// health reacts to a disk that is slow, full or damaged.
type health struct {
	*env
	role             *role
	proposer         *proposer
	successors       *successors
	diskUse          *diskUse
	mustCheckMapping atomic.Bool // a write has failed since run last called CheckMapping
}

// run monitors the disk and the size of the log, and repairs a raft instance that is stuck. It
// returns when the controller closes.
func (h *health) run(supervisor *raftguard.Supervisor) {
	for await.Sleep(h.ctx, h.disk.UntilNextThreshold(await.UntilBeat(h.cfg.pollInterval()))) {
		h.disk.Probe(h.cfg.Tuning.DiskProbeInterval)
		if h.mustCheckMapping.CompareAndSwap(true, false) {
			if err := h.stores.CheckMapping(); err != nil {
				h.life.fail(err)
			}
		}
		if err := h.stores.Damage(); err != nil { // a write may have detected damage
			h.life.fail(err)
		}
		switch h.disk.State() {
		case raftstore.DiskOK:
			supervisor.Repair()
			h.diskUse.bound()
			if h.disk.Slow() && h.role.ledFor() > 2*h.cfg.Tuning.DiskStallTimeout {
				h.successors.sendTimeoutNowIf(h.isDiskSlowOrFull)
			}
		case raftstore.DiskStalled:
			h.proposer.stalled.Fire()
		}
	}
}

// diskFailed is called when a write by any replica of the node fails on a disk that was healthy
// until then.
func (h *health) diskFailed(err error) {
	h.log.Error(
		"the disk refused a write: this replica gives up leadership and takes no writes until the disk has space",
		"error", err)
	// Pick a successor now, before raft sees the error and steps down, because only a leader can do
	// that.
	h.successors.sendTimeoutNow()
	h.mustCheckMapping.Store(true)
}

func (h *health) isDiskSlowOrFull() bool {
	return h.disk.Slow() || h.disk.State() == raftstore.DiskFull
}
