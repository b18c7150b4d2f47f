package sim

import (
	"strings"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/wire"
)

// reachedBy counts the situations that an operation shows when it ends.
func (w *Simulation) reachedBy(o *lin.Operation) {
	switch {
	case o.Kind == lin.List:
	case o.Kind == lin.Get:
		w.reachedByRead(o)
	case o.Outcome == lin.NotApplied && o.Receipt == nil:
		w.reach("write refused for certain")
	case o.Output.Result == lin.PreconditionFailed:
		w.reach("write whose condition failed")
	}
}

func (w *Simulation) reachedByRead(o *lin.Operation) {
	n, shard := w.node(o.Node), w.shardOf(o)
	if n == nil || o.Outcome != lin.Applied {
		return
	}
	if leader := tap.NodeOf(w.monitor.tap.Leader(uint32(shard))); n.up && n.leads[shard] && leader != n.Name && leader != "" {
		w.reach("read at a deposed leader")
	}
	linearizable, atFollower := !o.Weak(), o.Receipt != nil && strings.HasSuffix(o.Receipt.Consistency, "; follower")
	if linearizable && atFollower {
		w.reach("linearizable read at a follower")
	}
	if o.Input.Consistency == string(wire.Bounded) {
		w.reach("bounded read answered")
	}
}

// reachedByCommits counts the situations that the committed log of a shard shows.
func (w *Simulation) reachedByCommits(commits []lin.Commit, log committedLog) {
	// term in which a write was executed, by key and idempotency key
	first := map[string]uint64{}
	for i := range commits {
		c := &commits[i]
		if c.Input.IdempotencyKey == "" {
			continue
		}
		name := c.Key + "\x00" + c.Input.IdempotencyKey
		switch {
		case !c.Replayed:
			first[name] = log.entry(c.Index).Term
		case log.entry(c.Index).Term > first[name]:
			w.reach("retry under a key after failover")
			fallthrough
		default:
			w.reach("write repeated under its idempotency key")
		}
	}
}

// reachedByOutcomes counts whether writes with an unknown outcome were executed.
func (w *Simulation) reachedByOutcomes(commits []lin.Commit) {
	executed := map[string]bool{} // by value and idempotency key, which clients use only once
	for i := range commits {
		executed[commits[i].Input.Value+"\x00"+commits[i].Input.IdempotencyKey] = true
	}
	for i := range w.history.ops {
		o := &w.history.ops[i]
		name := o.Input.Value + "\x00" + o.Input.IdempotencyKey
		switch {
		case o.Outcome != lin.Unknown || o.Kind == lin.Get || o.Kind == lin.List || name == "\x00":
		case executed[name]:
			w.reach("write of unknown outcome executed")
		default:
			w.reach("write of unknown outcome not executed")
		}
	}
}
