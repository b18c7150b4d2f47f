package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// reportTimeout is how long a node may take to report its state.
const reportTimeout = time.Second

// observer collects the reports of all nodes. It also tracks what a single report cannot show: how
// long a node or disk has been failing, and the average load of each shard.
type observer struct {
	dir          Directory
	replaceAfter time.Duration

	unreachable  outages
	failingDisks outages
	loads        loads
}

// observe requests the reports of all nodes concurrently and combines them.
func (ob *observer) observe(ctx context.Context) observation {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	// Read the slot table before requesting the reports. Otherwise a split could finish after a
	// node has reported that it has no replica of the new shard yet, and that replica would wrongly
	// count as lost.
	routing := ob.dir.Routing()
	nodes := routing.Table.Nodes
	reports, errs := make([]*wire.NodeReport, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() { reports[i], errs[i] = reportOf(ctx, ob.dir, n) })
	}
	calls.Wait()
	o := observation{
		reports: map[string]*wire.NodeReport{},
		leaders: map[wire.Shard]wire.NodeStatus{},
		parents: map[wire.Shard]wire.Shard{},
	}
	o.cluster.ReplaceAfter = ob.replaceAfter
	o.cluster.Factor, o.cluster.LeaderZone = int(routing.Table.Settings.Replicas), routing.Table.Settings.LeaderZone
	o.table, o.shards = routing.Table, routing.Shards()
	for _, split := range routing.Table.Splits {
		o.parents[split.NewShard] = split.Shard
	}
	for i, n := range nodes {
		o.reports[n.Name] = reports[i]
		o.addNode(n, reports[i], ob.unreachable.note(n.Name, reports[i] != nil, time.Now()))
		o.cluster.Nodes[i].DiskFails = ob.diskFails(n.Name, reports[i])
		o.cluster.Nodes[i].SlowLink = hasSlowLink(n.Name, reports)
		if errors.Is(errs[i], errWiped) {
			o.wiped = append(o.wiped, n)
		}
	}
	for _, shard := range routing.Shards() {
		if leader, known := o.leaders[shard]; known {
			s := o.shard(leader)
			s.Load = ob.loads.note(leader, time.Now())
			o.cluster.Shards = append(o.cluster.Shards, s)
			o.reserveForLearners(s)
			ob.noteUnregistered(&o, s.Voters)
		}
	}
	if !ob.loads.settled(time.Now()) {
		for i := range o.cluster.Shards {
			o.cluster.Shards[i].Load = 0
		}
	}
	return o
}

// hasSlowLink reports whether any replica has reported a slow link to node, and therefore avoids
// making it the leader.
func hasSlowLink(node string, reports []*wire.NodeReport) bool {
	avoids := func(s wire.NodeStatus) bool { return slices.Contains(s.SlowLinks, node) }
	return slices.ContainsFunc(reports, func(r *wire.NodeReport) bool {
		return r != nil && slices.ContainsFunc(r.Replicas, avoids)
	})
}

// diskFailureTimeout is how long a disk may be full or stalled before its node stops getting new
// replicas and leaderships.
const diskFailureTimeout = 10 * time.Second

// diskFails records the state of a node's disk, and reports whether the disk has been failing for
// at least diskFailureTimeout.
func (ob *observer) diskFails(node string, report *wire.NodeReport) bool {
	isOK := report == nil || report.DiskState == "ok"
	return ob.failingDisks.note(node, isOK, time.Now()) >= diskFailureTimeout
}

var (
	// errWiped means that a node has lost its data: it reports a different disk id and belongs to
	// no cluster.
	errWiped     = errors.New("the node has lost its data")
	errOtherDisk = errors.New("the node has another disk than the cluster knows")
)

// reportOf fetches the report of a node. It returns an error if the reported disk id differs from
// the one in the slot table, because the process that answered is then a different node.
func reportOf(ctx context.Context, dir Directory, n wire.Node) (*wire.NodeReport, error) {
	report, err := dir.Node(n).Report(ctx)
	if err != nil {
		return nil, err
	}
	if report.Disk != n.Disk && !report.Joined {
		return nil, errWiped
	}
	if report.Disk != n.Disk {
		return nil, errOtherDisk
	}
	return &report, nil
}

// noteUnregistered adds the nodes that hold voters but are not in the slot table. This happens in a
// new cluster, whose nodes register shortly after it is created. Such nodes are treated as
// unreachable, which gives them ReplaceAfter to register before their replicas are replaced.
func (ob *observer) noteUnregistered(o *observation, voters []string) {
	for _, name := range voters {
		if _, known := o.reports[name]; !known {
			o.reports[name] = nil
			o.addNode(wire.Node{Name: name}, nil, ob.unreachable.note(name, false, time.Now()))
		}
	}
}

// outages records, for each name, since when a repeated check has been failing.
type outages struct {
	mu     sync.Mutex
	byName map[string]outage
}

type outage struct{ since, checked time.Time }

// maxCheckGap is the longest gap between two failed checks that still counts as one continuous
// outage. Longer gaps occur because a node checks regularly only while it leads shard 0.
const maxCheckGap = 30 * time.Second

// note records whether the check for a node or shard has passed at the time now. It returns 0 if
// the check has passed, and otherwise for how long it has been failing, which is at least 1 ns.
func (s *outages) note(node string, isOK bool, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isOK {
		delete(s.byName, node)
		return 0
	}
	if s.byName == nil {
		s.byName = map[string]outage{}
	}
	last, known := s.byName[node]
	if !known || now.Sub(last.checked) > maxCheckGap {
		last.since = now
	}
	last.checked = now
	s.byName[node] = last
	return max(now.Sub(last.since), 1)
}
