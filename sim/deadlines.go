package sim

import (
	"math"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

// clockPeriod is a time in which a wall clock neither jumps nor changes its rate.
type clockPeriod struct {
	since timeline.Time
	ahead time.Duration // of the correct time, at since
	rate  float64
}

func (p clockPeriod) aheadAt(at timeline.Time) time.Duration {
	return p.ahead + time.Duration(float64(at.Sub(p.since))*(p.rate-1))
}

// noteClock must be called after each jump of the node's clock, and each change of its rate.
func (n *Node) noteClock() {
	now := n.simulation.timeline.Now()
	n.clockPeriods = append(n.clockPeriods, clockPeriod{now, n.clock.Ahead(now), n.clock.Rate()})
}

// clockMargin widens a span of time, because a running machine is ahead of the timeline.
const clockMargin = 500 * time.Millisecond

// wallClockErrors is a workload.WallClockErrors. A frozen node answers nothing, so its clock does
// not count.
func (w *Simulation) wallClockErrors(from, to time.Time) (least, most time.Duration) {
	least, most = math.MaxInt64, math.MinInt64
	for _, n := range w.nodes {
		for i, p := range n.clockPeriods {
			begin, end := max(p.since, vm.TimeOf(from).Add(-clockMargin)), vm.TimeOf(to).Add(clockMargin)
			if i+1 < len(n.clockPeriods) {
				end = min(end, n.clockPeriods[i+1].since)
			}
			if begin < end && p.rate > 0 {
				least, most = min(least, p.aheadAt(begin), p.aheadAt(end)), max(most, p.aheadAt(begin), p.aheadAt(end))
			}
		}
	}
	return least, most
}

// checkDeadlines is the oracle "deadline".
func (w *Simulation) checkDeadlines(reads []workload.DeadlineRead) {
	for _, r := range reads {
		if err := r.Check(w.wallClockErrors); err != nil {
			w.failSince(vm.TimeOf(r.Return), string(workload.DeadlineKept), err.Error())
			return
		}
	}
}
