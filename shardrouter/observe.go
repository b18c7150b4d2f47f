package shardrouter

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// observed is the cluster as one round sees it.
type observed struct {
	reports map[string]*wire.NodeReport // by node; nil: it did not answer
	leaders map[uint32]wire.NodeStatus  // by shard: what its leader says
	cluster placement.Cluster
	parents map[uint32]uint32 // of shards whose split is not finished
	blank   []wire.Node       // nodes that have lost their data, and belong to no cluster now

	registered []wire.Node // the nodes in the slot table
}

// silentNodes remembers since when nodes do not answer.
type silentNodes struct {
	mu     sync.Mutex
	byName map[string]silence
}

type silence struct{ since, checked time.Time }

// silenceGap is the longest time between two checks of a node for which it counts as silent in
// between. A router checks all the time only while its node leads shard 0.
const silenceGap = 30 * time.Second

// note records whether a node has answered at now, and returns for how long it has been silent: at
// least 1 ns if it has not answered.
func (s *silentNodes) note(node string, answers bool, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if answers {
		delete(s.byName, node)
		return 0
	}
	if s.byName == nil {
		s.byName = map[string]silence{}
	}
	last, known := s.byName[node]
	if !known || now.Sub(last.checked) > silenceGap {
		last.since = now
	}
	last.checked = now
	s.byName[node] = last
	return max(now.Sub(last.since), 1)
}

// observe asks all nodes how they are.
func (r *Router) observe(ctx context.Context) observed {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	// The table must be older than the reports. Otherwise a split may have ended since a node said
	// that it has no replica of the new shard yet, and that replica would count as lost.
	routing := r.routing()
	nodes := routing.table.Nodes
	reports, errs := make([]*wire.NodeReport, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			reports[i], errs[i] = r.reportOf(ctx, n)
		})
	}
	asking.Wait()
	o := observed{reports: map[string]*wire.NodeReport{}, leaders: map[uint32]wire.NodeStatus{}, parents: map[uint32]uint32{}}
	o.registered, o.cluster.ReplaceAfter = nodes, r.cfg.ReplaceAfter
	for _, split := range routing.table.Splits {
		o.parents[split.NewShard] = split.Shard
	}
	for i, n := range nodes {
		o.reports[n.Name] = reports[i]
		o.addNode(n, reports[i], r.silent.note(n.Name, reports[i] != nil, time.Now()))
		o.cluster.Nodes[i].DiskFails = r.diskFails(n.Name, reports[i])
		o.cluster.Nodes[i].SlowLink = hasSlowLink(n.Name, reports)
		if errs[i] == errBlank {
			o.blank = append(o.blank, n)
		}
	}
	for _, shard := range routing.shards() {
		if leader, known := o.leaders[shard]; known {
			s := o.shard(leader)
			s.Load = r.loads.note(leader, time.Now())
			o.cluster.Shards = append(o.cluster.Shards, s)
			o.reserveForLearners(s)
			r.noteUnregistered(&o, s.Voters)
		}
	}
	if !r.loads.settled(time.Now()) {
		for i := range o.cluster.Shards {
			o.cluster.Shards[i].Load = 0
		}
	}
	return o
}

// hasSlowLink reports whether any replica avoids a node as a leader.
func hasSlowLink(node string, reports []*wire.NodeReport) bool {
	avoids := func(s wire.NodeStatus) bool { return slices.Contains(s.SlowLinks, node) }
	return slices.ContainsFunc(reports, func(r *wire.NodeReport) bool { return r != nil && slices.ContainsFunc(r.Replicas, avoids) })
}

// diskPatience is how long a disk may be full or stalled before its node gets nothing more to do.
const diskPatience = 10 * time.Second

// diskFails notes the state of a node's disk, and reports whether it has not been ok for long.
func (r *Router) diskFails(node string, report *wire.NodeReport) bool {
	isOK := report == nil || report.DiskState == "" || report.DiskState == "ok"
	return r.failingDisks.note(node, isOK, time.Now()) >= diskPatience
}

// reserveForLearners takes what is still to be copied from the room of their nodes.
func (o *observed) reserveForLearners(s placement.Shard) {
	for i := range o.cluster.Nodes {
		if n := &o.cluster.Nodes[i]; slices.Contains(s.Learners, n.Name) {
			n.FreeBytes -= max(0, s.Bytes-int64(o.replicaOn(n.Name, uint32(s.Number)).Bytes))
		}
	}
}

// replicaOn is what a node says of its replica of a shard; the zero value if it says nothing.
func (o *observed) replicaOn(node string, shard uint32) wire.NodeStatus {
	if report := o.reports[node]; report != nil {
		for _, s := range report.Replicas {
			if s.Shard == shard {
				return s
			}
		}
	}
	return wire.NodeStatus{}
}

var (
	// errBlank says that a node has lost its data: it has another disk, and belongs to no cluster.
	errBlank     = errors.New("the node has lost its data")
	errOtherDisk = errors.New("the node has another disk than the cluster knows")
)

// reportOf asks a node how it is. One with another disk than in the slot table is another node.
func (r *Router) reportOf(ctx context.Context, n wire.Node) (*wire.NodeReport, error) {
	var report wire.NodeReport
	if err := r.ask(ctx, r.nodeTarget(n), http.MethodGet, pathReport, nil, &report); err != nil {
		return nil, err
	}
	if report.Disk != n.Disk && !report.Joined {
		return nil, errBlank
	}
	if report.Disk != n.Disk {
		return nil, errOtherDisk
	}
	return &report, nil
}

// noteUnregistered adds nodes that have replicas but are not in the slot table: those of a new
// cluster register a little later than it begins. They count as silent, and so get the time to do
// that.
func (r *Router) noteUnregistered(o *observed, voters []string) {
	for _, name := range voters {
		if _, known := o.reports[name]; !known {
			o.reports[name] = nil
			o.addNode(wire.Node{Name: name}, nil, r.silent.note(name, false, time.Now()))
		}
	}
}

// nodeTarget is a node itself, not one of its replicas.
func (r *Router) nodeTarget(n wire.Node) target {
	at := r.locate(wire.Member{ID: n.Name, PeerAddress: n.PeerAddress})
	return target{node: n.Name, address: at.PeerAddress, isNode: true}
}

func (o *observed) addNode(n wire.Node, report *wire.NodeReport, silent time.Duration) {
	node := placement.Node{Name: n.Name, Zone: n.Zone, UnreachableFor: silent, Draining: n.Draining}
	if report != nil {
		for _, s := range report.Replicas {
			node.FreeBytes = int64(s.Quota)
			// A leader that has not applied its log yet does not know the members of its shard.
			if known, has := o.leaders[s.Shard]; s.Role == "leader" && s.Configuration.Index > 0 && (!has || s.Term > known.Term) {
				o.leaders[s.Shard] = s
			}
		}
		for _, s := range report.Replicas {
			node.FreeBytes -= int64(s.Bytes)
		}
		if len(report.Replicas) == 0 {
			node.FreeBytes = int64(cmp.Or(report.Quota, 1<<50)) // an older release does not say it
		}
	}
	o.cluster.Nodes = append(o.cluster.Nodes, node)
}

func (o *observed) shard(leader wire.NodeStatus) placement.Shard {
	s := placement.Shard{Number: int(leader.Shard), Bytes: int64(leader.Bytes), Leader: leader.Node}
	for _, id := range leader.Configuration.Voters {
		if !o.isLost(leader.Shard, id) {
			s.Voters = append(s.Voters, controller.NodeOf(id))
		}
	}
	for _, id := range leader.Configuration.Learners {
		if !o.isLost(leader.Shard, id) {
			s.Learners = append(s.Learners, controller.NodeOf(id))
		}
	}
	return s
}

// isLost reports whether a member of a shard is gone for good: its node answers, and does not have
// it. So its disk was lost, or it was never made. A node that was down while the shard was split
// off makes its replica when it has applied the split.
func (o *observed) isLost(shard uint32, id string) bool {
	report := o.reports[controller.NodeOf(id)]
	if report == nil || !report.Joined || report.Has[shard] == id {
		return false
	}
	parent, splitting := o.parents[shard]
	return !splitting || report.Has[parent] != id || report.Has[shard] != ""
}

// isReady reports whether a member of a shard has caught up and can serve.
func (o *observed) isReady(shard uint32, id string) bool {
	report := o.reports[controller.NodeOf(id)]
	return report != nil && slices.ContainsFunc(report.Replicas, func(s wire.NodeStatus) bool { return s.Shard == shard && s.ReplicaID == id && s.Ready })
}
