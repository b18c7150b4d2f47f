package replica

import (
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
)

// Options of a replica.
type Options struct {
	Budget     *budget.Budget // limits the memory that this process holds on behalf of clients; required
	Version    string         // the program's version, reported in the status
	APIAddress string         // where clients reach this node, for the status
	// Late is true if the node was already serving requests when this replica was created. The node
	// then stays ready while the replica catches up for the first time.
	Late bool
	// ClusterID distinguishes clusters that have the same name. By default it is derived from the
	// disk ids of the members of shard 0.
	ClusterID string
	// Tokens returns the tokens of the cluster, so that the status can name them. It may be nil.
	Tokens func() []wire.Token
}

// Replica implements kv.Replica on top of a controller. It runs two background goroutines while any
// keys are watched.
type Replica struct {
	admin      *Admin
	controller *controller.Controller
	shard      wire.Shard
	opt        Options
	slow       *slowReplies
	watches    watches
	// trackValue is the method value slow.trackValue, stored to avoid an allocation per read.
	trackValue func(w kv.Connection, size int64) (sent func())
	traffic    traffic
}

// New returns a Replica that executes requests through c.
func New(c *controller.Controller, opt Options) *Replica {
	r := &Replica{
		controller: c,
		shard:      c.Shard(),
		opt:        opt,
		slow:       newSlowReplies(opt.Budget, c.View),
	}
	r.trackValue = r.slow.trackValue
	r.admin = &Admin{controller: c, shard: r.shard, opt: opt, traffic: &r.traffic}
	r.watches.init(c, r.shard)
	return r
}

// NotReady returns the reasons why the node should get no requests because of this replica.
func (r *Replica) NotReady() []string {
	if r.opt.Late && !r.controller.HasCaughtUp() {
		return nil // other nodes answer for the shard
	}
	return r.controller.NotReady()
}

// Close waits for the end of all watches. The controller must be closed first.
func (r *Replica) Close() { r.watches.joined.Wait() }

// Admin returns the methods that monitor and manage the replica.
func (r *Replica) Admin() *Admin { return r.admin }

// Target returns the kv.Target through which the router and the peer API call this replica.
func (r *Replica) Target() kv.Target {
	return kv.Target{Shard: r.shard, Node: r.controller.Node(), Replica: r, Admin: r.admin, Local: r.controller}
}

// Controller is the replication controller of the replica.
func (r *Replica) Controller() *controller.Controller { return r.controller }

// SlotUsage returns the number of keys, bytes and operations for each slot of which the shard owns
// at least a part.
func (r *Replica) SlotUsage() (all []kv.SlotUsage) {
	view := r.controller.View()
	for slot := range view.Buckets().Slots {
		keys, bytes := view.SlotSize(slot)
		all = append(all, kv.SlotUsage{
			Shard:      r.shard,
			Index:      view.Index(),
			Slot:       slot,
			Keys:       keys,
			Bytes:      bytes,
			Operations: r.traffic.bySlot[slot].Load(),
		})
	}
	return all
}
