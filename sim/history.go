package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
)

// history collects the operations that the client machines print, and adds the simulated time.
type history struct {
	simulation *Simulation
	open       map[openKey]int // index in ops of each operation that has not ended
	ops        []lin.Operation
}

type openKey struct {
	machine int
	number  uint64
}

func newHistory(w *Simulation) *history { return &history{simulation: w, open: map[openKey]int{}} }

// client is a machine that runs sim/internal/guest.
type client struct {
	simulation *Simulation
	machine    *vm.Machine
	line       []byte
	errors     bytes.Buffer
	replies    []json.RawMessage
	done       bool
	code       int
	onExit     func() // may be nil
}

// startClient starts a client machine on a host.
func (w *Simulation) startClient(host *vnet.Host, endpoints string, args ...string) *client {
	c := &client{simulation: w}
	w.clients = append(w.clients, c)
	if w.isSecured() {
		args = append([]string{"-secret", strings.TrimSpace(clusterSecret)}, args...)
	}
	number := w.machines
	c.machine = w.startMachine(vm.Config{
		Program: w.options.Programs.Client, Args: append([]string{"guest", "-endpoints", endpoints}, args...),
		Disk: disk.New(), Host: host, Clock: vm.NewClock(),
		Random: w.stream("random/client", number), Schedule: w.stream("schedule/client", number),
		Output: c.output,
		Exited: func(code int, err error) {
			c.done, c.code = true, code
			if err != nil {
				fmt.Fprint(&c.errors, err)
			}
			if c.onExit != nil {
				c.onExit()
			}
		},
	})
	return c
}

// lastOutput is the error message of the client.
func (c *client) lastOutput() string {
	if said := strings.TrimSpace(c.errors.String()); said != "" {
		return said
	}
	if !c.done {
		return "its client had not ended"
	}
	return fmt.Sprintf("its client ended without a word, with code %d", c.code)
}

func (c *client) output(fd int, b []byte) {
	if fd == 2 {
		c.errors.Write(b)
		return
	}
	c.line = append(c.line, b...)
	for {
		line, rest, found := bytes.Cut(c.line, []byte("\n"))
		if !found {
			return
		}
		c.simulation.history.event(c, line)
		c.line = rest
	}
}

func (h *history) event(c *client, line []byte) {
	var e struct {
		Event     string
		Number    uint64
		Operation lin.Operation
		Reply     json.RawMessage
		Broken    workload.BrokenPromise
	}
	if err := json.Unmarshal(line, &e); err != nil {
		h.simulation.fail("history", fmt.Sprintf("a client printed %q: %v", line, err))
		return
	}
	now := int64(c.machine.Now())
	k := openKey{c.machine.Number, e.Number}
	switch e.Event {
	case "broken":
		// A node that was frozen does not know the age of its data.
		if e.Broken.Promise != workload.BoundedRead || len(h.simulation.clockStops) == 0 {
			h.simulation.fail(string(e.Broken.Promise), e.Broken.Detail)
		}
	case "call":
		o := e.Operation
		o.Call, o.Return, o.Outcome = now, lin.NoReturn, lin.Unknown
		if h.beside(k, &o) {
			h.simulation.reach("several operations sent in one request")
		}
		h.open[k] = len(h.ops)
		h.ops = append(h.ops, o)
	case "return":
		i, called := h.open[k]
		if !called {
			h.simulation.fail("history", fmt.Sprintf("a client printed the end of operation %d, which it did not begin", e.Number))
			return
		}
		delete(h.open, k)
		call := h.ops[i].Call
		h.ops[i] = e.Operation
		h.ops[i].Call, h.ops[i].Return = call, now
		h.simulation.reachedBy(&h.ops[i])
	default:
		c.replies = append(c.replies, e.Reply)
	}
}

// beside reports whether an operation is in the same batch as the one before: both are from the
// same client, and the first has not ended.
func (h *history) beside(k openKey, o *lin.Operation) bool {
	k.number--
	i, open := h.open[k]
	return open && h.ops[i].Client == o.Client
}

// writes is the number of acknowledged writes.
func (h *history) writes() (n int) {
	for i := range h.ops {
		if o := &h.ops[i]; o.Outcome == lin.Applied && o.Kind != lin.Get && o.Kind != lin.List {
			n++
		}
	}
	return n
}

// outcomes counts the operations by outcome.
func (h *history) outcomes() map[lin.Outcome]int {
	n := map[lin.Outcome]int{}
	for i := range h.ops {
		n[h.ops[i].Outcome]++
	}
	return n
}
