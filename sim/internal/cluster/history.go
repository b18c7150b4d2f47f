package cluster

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// History collects the operations that the clients print, and adds the simulated time.
type History struct {
	tap        *tap.Tap
	journal    *Journal
	topology   *Topology
	open       map[openKey]int // index in Ops of each operation that has not ended
	Ops        []lin.Operation
	ClockStops []ClockStop // when clocks of nodes stood still
}

type openKey struct {
	VM     int
	number uint64
}

func (h *History) event(c *Client, line []byte) {
	var e struct {
		Event     string
		Number    uint64
		Operation lin.Operation
		Reply     json.RawMessage
		Broken    workload.BrokenPromise
	}
	if err := json.Unmarshal(line, &e); err != nil {
		h.journal.Fail("history", fmt.Sprintf("a client printed %q: %v", line, err))
		return
	}
	now := int64(c.VM.Now())
	k := openKey{c.VM.Number, e.Number}
	switch e.Event {
	case "broken":
		// A node that was frozen does not know the age of its data.
		if e.Broken.Promise != workload.BoundedRead || len(h.ClockStops) == 0 {
			h.journal.Fail(string(e.Broken.Promise), e.Broken.Detail)
		}
	case "call":
		o := e.Operation
		o.Call, o.Return, o.Outcome = now, lin.NoReturn, lin.Unknown
		if h.beside(k, &o) {
			h.journal.Reach("several operations sent in one request")
		}
		h.open[k] = len(h.Ops)
		h.Ops = append(h.Ops, o)
	case "return":
		i, called := h.open[k]
		if !called {
			h.journal.Fail("history",
				fmt.Sprintf("a client printed the end of operation %d, which it did not begin", e.Number))
			return
		}
		delete(h.open, k)
		call := h.Ops[i].Call
		h.Ops[i] = e.Operation
		h.Ops[i].Call, h.Ops[i].Return = call, now
		h.reachedBy(&h.Ops[i])
	default:
		c.takeReply(e.Reply)
	}
}

// beside reports whether operation o is in the same batch as the previous operation. That is the
// case if both are from the same client and the previous operation has not ended.
func (h *History) beside(k openKey, o *lin.Operation) bool {
	k.number--
	i, open := h.open[k]
	return open && h.Ops[i].Client == o.Client
}

// Writes is the number of acknowledged writes.
func (h *History) Writes() (n int) {
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Outcome == lin.Applied && o.Kind != lin.Get && o.Kind != lin.List {
			n++
		}
	}
	return n
}

// Outcomes counts the operations by outcome.
func (h *History) Outcomes() map[lin.Outcome]int {
	n := map[lin.Outcome]int{}
	for i := range h.Ops {
		n[h.Ops[i].Outcome]++
	}
	return n
}

// ClockStop is a period in which a node's monotonic clock stood still.
type ClockStop struct {
	Node     string
	From, To int64
}

// reachedBy counts the probes (rare situations) that the result of operation o shows.
func (h *History) reachedBy(o *lin.Operation) {
	switch {
	case o.Kind == lin.List:
	case o.Kind == lin.Get:
		h.reachedByRead(o)
	case o.Outcome == lin.NotApplied && o.Receipt == nil:
		h.journal.Reach("write refused for certain")
	case o.Output.Result == lin.PreconditionFailed:
		h.journal.Reach("write whose condition failed")
	}
}

func (h *History) reachedByRead(o *lin.Operation) {
	n, shard := h.topology.Node(o.Node), h.topology.ShardOf(o)
	if n == nil || o.Outcome != lin.Applied {
		return
	}
	leader := tap.NodeOf(h.tap.Leader(wire.Shard(shard)))
	if n.Up && n.Leads[shard] && leader != n.Name && leader != "" {
		h.journal.Reach("read at a deposed leader")
	}
	linearizable, atFollower := !o.Weak(), o.Receipt != nil && strings.HasSuffix(o.Receipt.Consistency, "; follower")
	if linearizable && atFollower {
		h.journal.Reach("linearizable read at a follower")
	}
	if o.Input.Consistency == string(wire.Bounded) {
		h.journal.Reach("bounded read answered")
	}
}
