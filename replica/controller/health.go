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

// run looks after the disk and the size of the log, and repairs states of raft that do
// not end by themselves.
func (h *health) run(supervisor *raftguard.Supervisor) {
	for await.Sleep(h.ctx, h.disk.UntilNextThreshold(await.UntilBeat(h.cfg.pollInterval()))) {
		h.disk.Probe(h.cfg.Tuning.DiskProbeInterval)
		if h.mustCheckMapping.CompareAndSwap(true, false) {
			if err := h.stores.CheckMapping(); err != nil {
				h.life.fail(err)
			}
		}
		if err := h.stores.Damage(); err != nil { // a write may have found it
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

// diskFailed is called when a write of any replica fails on a disk that was ok before.
func (h *health) diskFailed(err error) {
	h.log.Error("the disk refused a write: this replica gives up leadership and takes no writes until the disk has space", "error", err)
	// before raft hears of the error and steps down: only a leader can do this
	h.successors.sendTimeoutNow()
	h.mustCheckMapping.Store(true)
}

func (h *health) isDiskSlowOrFull() bool {
	return h.disk.Slow() || h.disk.State() == raftstore.DiskFull
}
