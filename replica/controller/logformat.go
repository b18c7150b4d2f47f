package controller

import (
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/store"
)

// formatInterval is how often a member is asked that is not known to read store.LogFormat.
const formatInterval = time.Second

// memberFormat is what this replica knows of the log entries that another member reads. A replica
// never goes back to an older program, so the answer "yes" stays true.
type memberFormat struct {
	isCurrent atomic.Bool
	nextAsk   atomic.Int64 // nanoseconds since Controller.started
}

// MembersReadLogFormat reports whether all voters and learners are known to read store.LogFormat.
// It asks those that are not, but does not wait for their answers.
func (c *Controller) MembersReadLogFormat() bool {
	r := c.raft()
	if r == nil {
		return false
	}
	all := true
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if string(s.ID) == c.cfg.ID {
			continue
		}
		if p := c.controlPeer(string(s.ID)); !p.format.isCurrent.Load() {
			all = false
			p.askFormat()
		}
	}
	return all
}

func (p *controlPeer) askFormat() {
	now, next := time.Since(p.c.started), p.format.nextAsk.Load()
	if int64(now) < next || !p.format.nextAsk.CompareAndSwap(next, int64(now+formatInterval)) {
		return
	}
	p.send(controlFrame{kind: controlConfirm}, func(reply controlFrame, ok bool) {
		if ok && reply.index >= store.LogFormat {
			p.format.isCurrent.Store(true)
		}
	})
}
