package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/wire"
)

// finishTime is the time in which a cluster must finish all splits and moves after the last fault.
// Replicas move one after the other, about one step a second, and leaders stay for 10 s.
const finishTime = 90 * time.Second

// eventually fails the oracle unless problem returns "" within the limit. It asks less and less
// often, because each question takes CPU time.
func (w *Simulation) eventually(oracle string, limit time.Duration, problem func() string) {
	end := w.timeline.Now().Add(limit)
	for pause := 500 * time.Millisecond; !w.stopped; pause += pause / 4 {
		why := problem()
		if why == "" {
			return
		}
		if w.timeline.Now() >= end {
			w.fail(oracle, fmt.Sprintf("after %s without faults: %s", limit, why))
			return
		}
		w.advance(w.timeline.Now().Add(pause), nil)
	}
}

// checkChangesEnd repairs all nodes. Then splits and moves must end as the administrators were
// told, lost replicas must be replaced, and logs compacted.
func (w *Simulation) checkChangesEnd() {
	if w.stopped || slices.ContainsFunc(w.nodes, func(n *Node) bool { return n.beyondRaft }) {
		return
	}
	w.nemesis.healAll()
	var status wire.ClusterStatus
	w.eventually("unfinished-changes", finishTime, func() string {
		w.replaceDisks(status.Table.Nodes)
		return w.unfinished(&status)
	})
	w.reach("splits and moves have ended")
	if len(w.alive()) < len(w.present()) {
		w.reach("lost node replaced")
	}
	w.eventually("administration", convergenceTime, func() string {
		if w.contradictedAction(status.Table) == "" {
			return ""
		}
		return cmp.Or(w.unfinished(&status), w.contradictedAction(status.Table)) // it may be old
	})
	w.checkCompaction()
}

// replaceDisks starts the nodes that have refused their disks with empty ones, as an administrator
// would. It does the same for a lost node if too few others are left to take its replicas.
func (w *Simulation) replaceDisks(registered []wire.Node) {
	tooFew := len(registered) > 0 && len(w.usable(registered)) < mostReplicas
	for _, n := range w.present() {
		if n.broken && (!n.lost || tooFew) {
			start := w.nemesis.wipeDisk(n)
			n.broken, n.lost, n.mustRefuse = false, false, false
			start()
		}
	}
}

// leadersMoveIn: one seed in this many also waits for leaders to move, which takes 10 s.
const leadersMoveIn = 10

// unfinished says what is not finished yet, or "". It stores the status of the cluster.
func (w *Simulation) unfinished(status *wire.ClusterStatus) (why string) {
	if *status, why = w.disagreement(w.alive()); why != "" {
		return why
	}
	if splits := status.Table.Splits; len(splits) > 0 {
		return fmt.Sprintf("shard %d is still being split: %+v", splits[0].Shard, splits[0])
	}
	if why := w.misplaced(status.Table.Nodes); why != "" {
		return why
	}
	var plan wire.PlacementPlan
	if why := w.ask("plan", &plan); why != "" {
		return why
	}
	for _, step := range plan.Steps {
		if w.Seed%leadersMoveIn == 0 || !strings.HasPrefix(step.Step, "hand over") {
			return "there is a step left: " + step.Step
		}
	}
	return strings.Join(plan.Blocked, "; ")
}

// usable names the nodes that can have replicas.
func (w *Simulation) usable(nodes []wire.Node) (names []string) {
	for _, n := range nodes {
		if !n.Draining && !w.node(n.Name).lost {
			names = append(names, n.Name)
		}
	}
	return names
}

// misplaced compares the members of all shards, and the folders on all disks, with the nodes of the
// cluster.
func (w *Simulation) misplaced(nodes []wire.Node) string {
	usable := w.usable(nodes)
	for _, shard := range w.shardNumbers() {
		voters := w.monitor.tap.Voters(uint32(shard))
		on := map[string]bool{}
		for _, id := range voters {
			on[tap.NodeOf(id)] = slices.Contains(usable, tap.NodeOf(id))
		}
		if want := min(mostReplicas, len(usable)); len(voters) != want || len(on) != want || slices.ContainsFunc(voters, func(id string) bool { return !on[tap.NodeOf(id)] }) {
			return fmt.Sprintf("shard %d has the voters %q, and should have %d of the nodes %q", shard, voters, want, usable)
		}
		for _, n := range w.alive() {
			_, missing := n.disk.Stat(dataFolder + "/" + nodedisk.ReplicaFolder(uint32(shard)))
			has := missing == 0
			if _, votes := on[n.Name]; has != votes {
				return fmt.Sprintf("shard %d has the voters %q, and %s has a folder for it: %t", shard, voters, n.Name, has)
			}
		}
	}
	return ""
}

// ask gets the reply to an administrator's question. It returns an error text or "".
func (w *Simulation) ask(action string, reply any) string {
	c := w.startClient(w.clientHost, w.endpoints(w.alive()), "-action", action, "-for", "5s")
	w.advance(w.timeline.Now().Add(6*time.Second), func() bool { return c.done })
	c.machine.Kill()
	if len(c.replies) == 0 {
		return fmt.Sprintf("no node answers %q: %s", action, c.lastOutput())
	}
	if err := json.Unmarshal(c.replies[0], reply); err != nil {
		return err.Error()
	}
	return ""
}
