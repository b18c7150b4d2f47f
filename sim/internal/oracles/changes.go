package oracles

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// finishTime is the time in which a cluster must finish all splits and moves after the last fault.
// It is long because replicas move one after the other, at about one step per second, and because
// the cluster waits 10 s before it moves a leadership.
const finishTime = 90 * time.Second

// eventually polls problem until it returns "", and fails the oracle if that does not happen within
// limit. The pauses between the polls grow, because each poll costs CPU time.
func (lv *liveness) eventually(oracle string, limit time.Duration, problem func() string) {
	end := lv.Timeline.Now().Add(limit)
	lv.seenCommits = map[wire.Shard]uint64{}
	for pause := 500 * time.Millisecond; !lv.Journal.Stopped; pause += pause / 4 {
		why := problem()
		if why == "" {
			return
		}
		if lv.Timeline.Now() >= end {
			lv.Journal.Fail(oracle, fmt.Sprintf("after %s without faults: %s", limit, why))
			return
		}
		lv.Advance(lv.Timeline.Now().Add(pause), nil)
	}
}

// checkChangesEnd repairs all nodes. It then checks that splits and moves finish with the results
// that were reported to the administrators, that lost replicas are replaced, and that logs are
// compacted.
func (lv *liveness) checkChangesEnd() {
	if lv.Journal.Stopped ||
		slices.ContainsFunc(lv.Topology.Nodes, func(n *cluster.Node) bool { return n.BeyondRaft }) {
		return
	}
	lv.nemesis.HealAll()
	var status wire.ClusterStatus
	lv.eventually("unfinished-changes", finishTime, func() string {
		lv.replaceDisks(status.Table)
		return lv.unfinished(&status)
	})
	lv.Journal.Reach("splits and moves have ended")
	if len(lv.Topology.Alive()) < len(lv.Topology.Present()) {
		lv.Journal.Reach("lost node replaced")
	}
	contradicted := func() string {
		return lv.administration.contradictedAction(status.Table, len(automaticSplits(lv.logs.Replay())))
	}
	lv.eventually("administration", convergenceTime, func() string {
		if contradicted() == "" {
			return ""
		}
		return cmp.Or(lv.unfinished(&status), contradicted()) // the status may be outdated, so fetch it again first
	})
	lv.checkGrowth(&status)
	lv.checkNearestReads()
	lv.checkCompaction()
}

// replaceDisks restarts, with an empty disk, each node that has refused its damaged disk, as an
// administrator would. It does the same for a permanently lost node if too few other nodes are left
// to take over its replicas.
func (lv *liveness) replaceDisks(table wire.Table) {
	tooFew := len(table.Nodes) > 0 && len(lv.usable(table, false)) < int(table.Settings.Replicas)
	for _, n := range lv.Topology.Present() {
		if n.Broken && (!n.Lost || tooFew) {
			start := lv.Supervisor.WipeDisk(n)
			n.Broken, n.Lost, n.MustRefuse = false, false, false
			start()
		}
	}
}

// One seed in leadersMoveIn also waits for the cluster to balance its leaders, which takes 10 s.
const leadersMoveIn = 10

// unfinished describes a change that the cluster has not finished yet, or returns "". It also
// fetches the cluster's current status into *status.
func (lv *liveness) unfinished(status *wire.ClusterStatus) (why string) {
	if *status, why = lv.disagreement(lv.Topology.Alive()); why != "" {
		return why
	}
	if splits := status.Table.Splits; len(splits) > 0 {
		return fmt.Sprintf("shard %d is still being split: %+v", splits[0].Shard, splits[0])
	}
	if why := cmp.Or(lv.misplaced(status.Table), lv.misplacedInZones(*status)); why != "" {
		return why
	}
	var plan wire.PlacementPlan
	if why := lv.call("plan", &plan); why != "" {
		return why
	}
	for _, step := range plan.Steps {
		if lv.Schedule.Seed%leadersMoveIn == 0 || !strings.HasPrefix(step.Step, "hand over") {
			return "there is a step left: " + step.Step
		}
	}
	return strings.Join(plan.Blocked, "; ")
}

// usable returns the names of the nodes that are neither draining nor lost. It returns the
// non-voting nodes if nonVoting is set, and the voting nodes otherwise.
func (lv *liveness) usable(table wire.Table, nonVoting bool) (names []string) {
	for _, n := range table.Nodes {
		if lv.Schedule.IsNonVoting(n.Name) == nonVoting && !n.Draining && !lv.Topology.Node(n.Name).Lost {
			names = append(names, n.Name)
		}
	}
	return names
}

// misplaced checks that each shard has the right number of voters, each on a different usable node,
// and that exactly the nodes with a replica of the shard have a directory for it. It returns a
// description of the first problem, or "".
func (lv *liveness) misplaced(table wire.Table) string {
	usable := lv.usable(table, false)
	for _, shard := range lv.Topology.ShardNumbers() {
		voters := lv.Tap.Voters(wire.Shard(shard))
		on := map[string]bool{}
		for _, id := range voters {
			on[tap.NodeOf(id)] = slices.Contains(usable, tap.NodeOf(id))
		}
		want := min(int(table.Settings.Replicas), len(usable))
		if len(voters) != want || len(on) != want ||
			slices.ContainsFunc(voters, func(id string) bool { return !on[tap.NodeOf(id)] }) {
			return fmt.Sprintf("shard %d has the voters %q, and should have %d of the nodes %q",
				shard, voters, want, usable)
		}
		for _, n := range lv.Topology.Alive() {
			_, missing := n.Disk.Stat(cluster.DataDir + "/" + nodedisk.ReplicaDirectory(wire.Shard(shard)))
			has := missing == 0
			if _, votes := on[n.Name]; has != (votes || slices.Contains(lv.Topology.ReadReplicas(shard), n)) {
				return fmt.Sprintf("shard %d has the voters %q, and %s has a directory for it: %t",
					shard, voters, n.Name, has)
			}
		}
	}
	return ""
}

// call sends an administrator's request and decodes the response into reply. It returns an error
// text, or "" on success.
func (lv *liveness) call(action string, reply any) string {
	c := lv.query(lv.Topology.Alive(), action)
	if len(c.Replies) == 0 {
		return fmt.Sprintf("no node answers %q: %s", action, c.LastOutput())
	}
	if err := json.Unmarshal(c.Replies[0], reply); err != nil {
		return err.Error()
	}
	return ""
}

// query runs a client for one request of an administrator.
func (lv *liveness) query(nodes []*cluster.Node, action string) *cluster.Client {
	c := lv.Clients.Start(lv.Clients.Host, cluster.Endpoints(nodes), "-action", action, "-for", "5s")
	lv.Advance(lv.Timeline.Now().Add(6*time.Second), func() bool { return c.Done })
	c.VM.Kill()
	return c
}
