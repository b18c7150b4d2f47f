package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/nodedisk"
	"github.com/kvorum/kvorum/sim/tap"
	"github.com/kvorum/kvorum/wire"
)

// finishTime is the time in which a cluster must finish all splits and moves after the last fault.
// Replicas move one after the other, about one step a second, and leaders stay for 10 s.
const finishTime = 90 * time.Second

// checkChangesEnd checks that splits and moves come to an end, and that lost nodes are replaced.
func (w *Simulation) checkChangesEnd() {
	if !w.grows() || !w.canFinishChanges() {
		return
	}
	why := ""
	for end := w.timeline.Now().Add(finishTime); w.timeline.Now() < end && !w.stopped; {
		if why = w.unfinished(); why == "" {
			w.reach("splits and moves have ended")
			if len(w.alive()) < len(w.present()) {
				w.reach("lost node replaced")
			}
			return
		}
		w.advance(w.timeline.Now().Add(time.Second), nil)
	}
	if !w.stopped {
		w.fail("unfinished-changes", fmt.Sprintf("%s after the last fault: %s", finishTime, why))
	}
}

// canFinishChanges reports whether each node runs or can be replaced. A split ends only when each
// replica of the new shard has a snapshot.
func (w *Simulation) canFinishChanges() bool {
	if slices.ContainsFunc(w.present(), func(n *Node) bool { return n.broken && !n.lost }) {
		return false
	}
	staying := slices.DeleteFunc(w.alive(), func(n *Node) bool { return n.leaves })
	return len(w.alive()) == len(w.present()) || len(staying) >= mostReplicas
}

// unfinished says what is not finished yet, or "".
func (w *Simulation) unfinished() string {
	var plan wire.PlacementPlan
	var status wire.ClusterStatus
	if why := w.ask("plan", &plan); why != "" {
		return why
	}
	if why := w.ask("status", &status); why != "" {
		return why
	}
	switch {
	case len(status.Table.Splits) > 0:
		return fmt.Sprintf("shard %d is still being split: %+v", status.Table.Splits[0].Shard, status.Table.Splits[0])
	case len(plan.Steps) > 0:
		return "there is a step left: " + plan.Steps[0].Step
	case len(plan.Blocked) > 0:
		return plan.Blocked[0]
	}
	return w.misplaced(status.Table.Nodes)
}

// misplaced compares the members of all shards, and the folders on all disks, with the nodes of the
// cluster.
func (w *Simulation) misplaced(nodes []wire.Node) string {
	var usable []string
	for _, n := range nodes {
		if !n.Draining && !w.node(n.Name).lost {
			usable = append(usable, n.Name)
		}
	}
	for _, n := range w.alive() {
		if !n.leaves && !slices.ContainsFunc(nodes, func(known wire.Node) bool { return known.Name == n.Name }) {
			return n.Name + " is no node of the cluster"
		}
	}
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
