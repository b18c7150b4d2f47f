package sim

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

func TestDeadlinesAreJudgedByTheClocksOfNodes(t *testing.T) {
	start := time.Unix(0, vm.NewClock().Wall(0))
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	period := func(second int, ahead time.Duration, rate float64) clockPeriod {
		return clockPeriod{vm.TimeOf(at(second)), ahead, rate}
	}
	w := &Simulation{nodes: []*Node{
		{clockPeriods: []clockPeriod{period(0, 0, 1)}},
		{clockPeriods: []clockPeriod{period(0, time.Hour, 1), period(10, 0, 0), period(20, 0, 0.5)}},
	}}
	for name, c := range map[string]struct {
		written, deadline, read int
		present, wrong          bool
	}{
		"early by a clock that was ahead":     {9, 15, 12, false, false},
		"early after the clock was corrected": {11, 15, 12, false, true},
		"late while a node is frozen":         {11, 15, 16, true, true},
		"late by a slow clock":                {21, 26, 30, true, false},
		"later than by the slow clock":        {21, 24, 30, true, true},
	} {
		read := workload.DeadlineRead{Written: at(c.written), Deadline: at(c.deadline), Call: at(c.read), Return: at(c.read), Present: c.present}
		if err := read.Check(w.wallClockErrors); (err != nil) != c.wrong {
			t.Errorf("%s: %v", name, err)
		}
	}
}
