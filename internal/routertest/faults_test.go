package routertest

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

type faultKind string

const (
	split         faultKind = "split"
	transfer      faultKind = "transfer"
	snapshot      faultKind = "snapshot"
	restart       faultKind = "restart"
	cut           faultKind = "cut"
	reset         faultKind = "reset" // closes the connections of one server after the other
	delay         faultKind = "delay"
	limitRequests faultKind = "limit requests"
	disturbCalls  faultKind = "disturb calls" // delays or loses some kinds of calls between servers
)

// maxShards limits the splits, because each shard costs CPU time even while it is idle.
const maxShards = 6

// fault is a failure, or a command of an operator.
type fault struct {
	Kind     faultKind
	Start    time.Duration // after the start of the burst
	Duration time.Duration
	Server   int // a node, if the fault does not apply to routers
	Key      int // a command goes to the shard that has this key

	SplitBy     wire.SplitBy // "" hands over half of the buckets
	IsGraceful  bool         // of a restart
	Latency     time.Duration
	MaxRequests int64
	Times       int // of a reset or a transfer, with pauses of Duration
	Calls       []testcluster.CallFault
}

// drawFaults draws the faults of one burst.
func (d *drawer) drawFaults() (faults []fault) {
	add := func(f fault) {
		if !slices.ContainsFunc(faults, func(other fault) bool { return other.Kind == f.Kind }) {
			faults = append(faults, f)
		}
	}
	for range 1 + d.below(3) {
		f := d.drawFault(oneOf(d, d.faultKinds...))
		add(f)
		if f.Kind == split && d.chance(0.4) {
			// Without a delay, routers learn of a split so quickly that few requests miss the keys.
			slow := d.drawFault(delay)
			slow.Latency, slow.Duration = d.duration(2*time.Millisecond, 30*time.Millisecond), time.Second
			add(slow)
		}
	}
	return faults
}

func (d *drawer) drawFault(kind faultKind) fault {
	f := fault{
		Kind:     kind,
		Start:    d.duration(100*time.Microsecond, 50*time.Millisecond),
		Duration: d.duration(time.Millisecond, 6*time.Second),
		Server:   d.below(d.settings.Nodes),
		Key:      d.below(len(d.keys)),
	}
	switch f.Kind {
	case split:
		f.SplitBy = oneOf(d, "", wire.BySize, wire.BySize)
	case restart:
		f.IsGraceful = d.chance(0.3)
	case cut:
		f.Server = d.server()
	case delay:
		f.Server, f.Latency = d.server(), d.duration(time.Millisecond, 3*time.Second)
	case limitRequests:
		f.MaxRequests = int64(1 + d.below(3))
	case reset:
		f.Times, f.Duration = d.size(2, 20), d.duration(time.Millisecond, 100*time.Millisecond)
	case transfer:
		f.Times, f.Duration = d.size(1, 4), d.duration(time.Millisecond, 100*time.Millisecond)
	case disturbCalls:
		step := oneOf(d, stepsOfCalls[oneOf(d, d.callKinds...)]...)
		f.Calls = d.drawCallFaults(step, d.duration(time.Millisecond, time.Second))
	case snapshot:
	}
	return f
}

// inject starts a fault, and returns when the fault has ended.
func (r *run) inject(f fault, callersDone <-chan struct{}) {
	wait(f.Start)
	host := r.hosts[f.Server]
	switch f.Kind {
	case split, snapshot:
		r.command(f)
	case transfer:
		for range f.Times {
			r.command(f)
			f.Server = (f.Server + 1) % r.Settings.Nodes
			wait(f.Duration)
		}
	case reset:
		for i := range f.Times {
			r.cluster.Links.Reset(r.hosts[(f.Server+i)%len(r.hosts)])
			wait(f.Duration)
		}
	case restart:
		r.restart(f)
	case cut:
		r.cluster.Links.CutOff(host)
		wait(f.Duration)
		r.cluster.Links.CutOff()
	case delay:
		r.shaper.Set(host, memnet.Link{Delay: f.Latency})
		wait(f.Duration)
		r.shaper.Set(host, memnet.Link{})
	case disturbCalls:
		r.disturbCalls(f, callersDone)
	case limitRequests:
		r.setMaxRequests(f.MaxRequests)
		wait(f.Duration)
		r.setMaxRequests(node.DefaultMaxRequests)
	}
}

// disturbCalls ends early if the callers are done, because an idle cluster costs CPU time.
func (r *run) disturbCalls(f fault, callersDone <-chan struct{}) {
	end := r.cluster.Links.DisturbCalls(f.Calls, func(hit testcluster.CallFault) {
		r.coverage.add("disturbed "+hit.Call, 1)
	})
	defer end()
	select {
	case <-time.After(f.Duration):
	case <-callersDone:
	}
}

func (r *run) restart(f fault) {
	n := r.cluster.Nodes[f.Server]
	if f.IsGraceful {
		n.SetDrainTime(time.Millisecond)
		ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
		defer cancel()
		_ = n.Close(ctx) // another fault may keep the node from handing over its leaderships
	} else {
		n.Stop()
	}
	wait(f.Duration)
	r.nodeStart <- struct{}{}
	defer func() { <-r.nodeStart }()
	n.Start()
}

func (r *run) setMaxRequests(limit int64) {
	r.nodeStart <- struct{}{}
	defer func() { <-r.nodeStart }()
	for _, n := range r.cluster.Running() {
		n.SetMaxRequests(limit)
	}
	for _, router := range r.routers {
		router.SetMaxRequests(limit)
	}
}

// command sends a command of an operator. The cluster may refuse the command, for example because
// another split is running. The test only requires that enough commands succeed in all scenarios.
func (r *run) command(f fault) {
	ctx, cancel := context.WithTimeout(r.ctx, 3*time.Second)
	defer cancel()
	operator := r.retrying[len(r.retrying)-1]
	item, _ := operator.Get(ctx, r.Keys[f.Key]) // without a receipt, the command goes to shard 0
	shard := item.Receipt.Shard
	var err error
	switch {
	case f.Kind == transfer:
		_, err = operator.TransferLeader(ctx, shard, r.cluster.Nodes[f.Server].Config.Node)
	case f.Kind == snapshot:
		_, err = operator.Snapshot(ctx, shard)
	case r.Settings.Shards+r.splits >= maxShards:
		return
	default:
		if _, err = operator.SplitShardBy(ctx, shard, f.SplitBy); err == nil {
			r.splits++
		}
	}
	if err == nil {
		r.coverage.add(string(f.Kind), 1)
	}
}
