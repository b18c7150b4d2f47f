package faults

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
)

// scenario is a fault with several steps: it waits for events and then begins further faults.
// Ending a scenario cancels its waits and ends all its steps in the order in which they began.
type scenario struct {
	events   *cluster.Events
	timeline *timeline.Timeline
	ended    bool
	waits    []*cluster.Waiting
	ends     []func()
}

func (inj *injection) scenario() *scenario {
	return &scenario{events: inj.Events, timeline: inj.Timeline}
}

// on calls do once, when the event occurs.
func (c *scenario) on(event schedule.Event, do func(on *cluster.Node)) {
	c.waits = append(c.waits, c.events.Await(&event, func(on *cluster.Node) {
		if !c.ended { // the event and the end may come at the same instant
			do(on)
		}
	}))
}

// after calls do after a simulated delay.
func (c *scenario) after(delay time.Duration, do func()) {
	c.timeline.After(delay, func() {
		if !c.ended {
			do()
		}
	})
}

// began registers a step that has just begun; end is the function that ends the step. The step ends
// with the scenario, or earlier if the returned function is called.
func (c *scenario) began(end func()) (endNow func()) {
	end = sync.OnceFunc(end)
	c.ends = append(c.ends, end)
	return end
}

func (c *scenario) end() {
	if c.ended {
		return
	}
	c.ended = true
	for _, w := range c.waits {
		c.events.Cancel(w)
	}
	for _, end := range c.ends {
		end()
	}
}
