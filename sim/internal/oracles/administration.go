package oracles

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
)

// administration implements the oracle "administration": an administrator's action that was
// acknowledged must have taken effect, and an action that was refused must not.
type administration struct {
	*cluster.Cluster
	actions []*action
}

// exitNotApplied is the exit code of sim/internal/guest for an action that was refused.
const exitNotApplied = 3

// action is one command of an administrator.
type action struct {
	words        []string // see the flag -action of sim/internal/guest
	outcome      wire.Outcome
	began, ended time.Duration
	newShard     wire.Shard // the shard created by an acknowledged split
}

// recordAction records the command of an administrator's client that has just been started, and
// checks the client's reply when it exits.
func (ad *administration) recordAction(command string, c *cluster.Client) {
	a := &action{words: strings.Split(command, " "), outcome: wire.Unknown, began: ad.Timeline.Elapsed()}
	ad.actions = append(ad.actions, a)
	c.OnExit = func() {
		a.ended = ad.Timeline.Elapsed()
		if c.Code == exitNotApplied {
			a.outcome = wire.NotApplied
		} else if c.Code == 0 && len(c.Replies) > 0 {
			a.outcome = wire.Applied
			if why := ad.wrongReply(a, c.Replies[0]); why != "" {
				ad.Journal.Fail("administration",
					fmt.Sprintf("%q was answered with %s, but %s", command, c.Replies[0], why))
			}
		}
		ad.Journal.LogEvent("action %q: %s %s", command, a.outcome, strings.TrimSpace(c.Errors.String()))
	}
}

func (ad *administration) wrongReply(a *action, text json.RawMessage) string {
	if !slices.Contains([]string{"split", "transfer", "snapshot"}, a.words[0]) {
		return "" // the slot table shows their effect at the end
	}
	var reply struct {
		wire.TransferReply
		NewShard wire.Shard        `json:"new_shard"`
		Replicas map[string]uint64 `json:"replicas"`
	}
	if err := json.Unmarshal(text, &reply); err != nil {
		return err.Error()
	}
	switch a.words[0] {
	case "split":
		if slices.ContainsFunc(ad.actions, func(other *action) bool { return other.newShard == reply.NewShard }) {
			return "that shard is not new"
		}
		a.newShard = reply.NewShard
	case "transfer":
		return ad.wrongTransfer(a, reply.TransferReply)
	case "snapshot":
		return ad.missingSnapshot(int(reply.Shard), reply.Replicas)
	}
	return ""
}

// wrongTransfer returns what is wrong with the reply to a leadership transfer, or "". A reply that
// says that no transfer was needed may name an outdated leader, because any replica may give that
// reply.
func (ad *administration) wrongTransfer(a *action, reply wire.TransferReply) string {
	leader := ad.Topology.Node(reply.Leader)
	switch shard := int(reply.Shard); {
	case len(a.words) > 2 && reply.Leader != a.words[2]:
		return "that is another node"
	case leader != nil && reply.From != reply.Leader && !leader.Leads[shard] &&
		ad.Topology.Elected[cluster.Replica{Shard: shard, Node: leader}] < a.began:
		return "that node has not led since"
	}
	return ""
}

func (ad *administration) missingSnapshot(shard int, indexes map[string]uint64) string {
	for _, n := range ad.Topology.Voters(shard) {
		if indexes[n.Name] == 0 || n.IsDamaged() || ad.Rules.IsDisturbed(n) {
			continue
		}
		image, err := (cluster.Replica{Shard: shard, Node: n}).Image()
		if err == nil && image.HasLog && image.SnapshotIndex() < indexes[n.Name] {
			return fmt.Sprintf("the newest durable snapshot of %s has the index %d", n.Name, image.SnapshotIndex())
		}
	}
	return ""
}

// contradictedAction checks that the slot table, which must have no unfinished split, agrees with
// the outcomes of the administrators' actions. It returns a description of the first contradiction,
// or "".
func (ad *administration) contradictedAction(table wire.Table, automaticSplits int) string {
	most := ad.Schedule.Shards + automaticSplits
	for _, a := range ad.actions {
		if a.words[0] == "split" && a.outcome != wire.NotApplied {
			most++
		}
		if a.newShard > 0 && !table.HasKeys(a.newShard) {
			return fmt.Sprintf("a split into shard %d was acknowledged, and that shard has no slot", a.newShard)
		}
	}
	if len(table.Shards) > most {
		return fmt.Sprintf("there are %d shards, and the splits that were not refused give at most %d",
			len(table.Shards), most)
	}
	for _, n := range ad.Topology.Alive() {
		last, state := "remove", "no node of the cluster"
		i := slices.IndexFunc(table.Nodes, func(known wire.Node) bool { return known.Name == n.Name })
		if i >= 0 && table.Nodes[i].Draining {
			last, state = "drain", "being drained"
		} else if i >= 0 {
			last, state = "undrain", "an ordinary node"
		}
		if possible := ad.possibleLastActions(n); !slices.Contains(possible, last) {
			return fmt.Sprintf("%s is %s, and the last action for it was one of %q", n.Name, state, possible)
		}
	}
	return ad.contradictedSettings(table.Settings)
}

// possibleLastActions lists the actions on node n that may have been the last to take effect.
// Joining the cluster counts as "undrain". An action with an unknown outcome can take effect at any
// later time.
func (ad *administration) possibleLastActions(n *cluster.Node) (names []string) {
	join := &action{words: []string{"undrain"}, outcome: wire.Applied}
	if n.Damage == cluster.DamageWiped {
		join.outcome = wire.Unknown
	}
	own := []*action{join}
	for _, a := range ad.actions {
		if a.words[1] == n.Name && a.outcome != wire.NotApplied {
			own = append(own, a)
		}
	}
	for _, a := range own {
		replaces := func(b *action) bool {
			return b.outcome == wire.Applied && (b.began > a.ended || b.words[0] == "remove") && a.words[0] != "remove"
		}
		if a.outcome == wire.Unknown || !slices.ContainsFunc(own, replaces) {
			names = append(names, a.words[0])
		}
	}
	return names
}
