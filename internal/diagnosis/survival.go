package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// Survival says in one sentence which failures all shards would currently survive. Only voters that
// answer and keep up are counted. It returns "" if a shard has already lost its majority, because
// the findings report that.
func Survival(status wire.ClusterStatus) string {
	spare, more := len(status.Table.Nodes), ""
	for _, shard := range status.Shards {
		up := len(votersOf(shard, answers))
		if up < len(shard.Replicas) {
			more = "more "
		}
		current := countConnected(status,
			votersOf(shard, func(voter wire.ReplicaStatus) bool { return keepsUp(shard, voter) }))
		spare = min(spare, up-majority(shard), max(current-majority(shard), 0))
	}
	if spare < 0 || len(status.Shards) == 0 {
		return ""
	}
	nodes := "any " + counted(spare, more+"node")
	zones := votingZones(status.Table)
	vital := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool {
		return len(stoppedWithout(status, zone, keepsUp)) == 0
	})
	switch {
	case spare == 0:
		return "the loss of one " + more + "node can stop a shard"
	case len(zones) == 0 || (len(zones) == 1 && zones[0] == ""):
		return "survives the loss of " + nodes
	case len(vital) == 0:
		return "survives the loss of " + nodes + ", or of any one zone"
	}
	for i, zone := range vital {
		vital[i] = zoneName(zone)
	}
	return "survives the loss of " + nodes + ", but not that of " + strings.Join(vital, " or ")
}

// countConnected returns the size of a subset of the voters in which all reach each other directly.
func countConnected(status wire.ClusterStatus, voters []wire.ReplicaStatus) int {
	relays := func(from, to string) bool {
		return slices.ContainsFunc(status.Symptoms, func(of wire.Symptoms) bool {
			return of.Server == from && slices.Contains(of.RelayedNodes, to)
		})
	}
	var connected []string
	for _, voter := range voters {
		if !slices.ContainsFunc(connected, func(n string) bool { return relays(n, voter.ID) || relays(voter.ID, n) }) {
			connected = append(connected, voter.ID)
		}
	}
	return len(connected)
}

// ServesAllKeys reports whether the status shows that every key can be read and written. It errs on
// the side of false: a split blocks some keys for a while, and a node whose memory is almost full
// refuses some puts.
func ServesAllKeys(status wire.ClusterStatus) bool {
	return len(status.Shards) > 0 && len(status.Table.Splits) == 0 && len(ofMemory(Nodes(status))) == 0 &&
		len(ofRequests(status.Symptoms)) == 0 &&
		!slices.ContainsFunc(status.Shards, func(shard wire.ShardStatus) bool { return !serves(shard) })
}

// serves reports whether a shard has a ready leader and a majority of ready voters in that leader's
// term. Checking for a leader is not enough, because a leader that has lost its followers keeps its
// role for about a second.
func serves(shard wire.ShardStatus) bool {
	ready := func(r wire.ReplicaStatus) bool { return answers(r) && r.Status.Ready }
	leader := votersOf(shard, func(r wire.ReplicaStatus) bool { return ready(r) && r.ID == shard.Leader })
	follows := func(r wire.ReplicaStatus) bool {
		return ready(r) && r.Status.Leader != "" && r.Status.Term == leader[0].Status.Term
	}
	return len(leader) > 0 && len(votersOf(shard, follows)) >= majority(shard)
}

func answers(r wire.ReplicaStatus) bool { return r.Status != nil }

func majority(shard wire.ShardStatus) int { return len(shard.Replicas)/2 + 1 }

func votersOf(shard wire.ShardStatus, counts func(wire.ReplicaStatus) bool) []wire.ReplicaStatus {
	return slices.DeleteFunc(slices.Clone(shard.Replicas), func(r wire.ReplicaStatus) bool { return !counts(r) })
}

// votingZones returns the sorted zones of the voting nodes. Nodes without a zone are in the zone
// "".
func votingZones(table wire.Table) (zones []string) {
	for _, n := range table.Nodes {
		if !n.NonVoting {
			zones = append(zones, n.Zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

func zoneName(zone string) string {
	if zone == "" {
		return "the nodes without a zone"
	}
	return "zone " + zone
}

// stoppedWithout lists the shards that would have no majority if a zone failed. Only voters for
// which counts returns true are considered.
func stoppedWithout(
	status wire.ClusterStatus, zone string, counts func(wire.ShardStatus, wire.ReplicaStatus) bool,
) (shards []wire.Shard) {
	for _, shard := range status.Shards {
		remains := func(r wire.ReplicaStatus) bool { return counts(shard, r) && status.Table.ZoneOf(r.ID) != zone }
		if len(shard.Replicas) > 0 && len(votersOf(shard, remains)) < majority(shard) {
			shards = append(shards, shard.Shard)
		}
	}
	return shards
}

// ofZones reports zones whose loss would stop a shard, even if all other nodes work. It reports
// nothing for a cluster with a single zone or a single replica per shard, whose operator already
// knows this.
func ofZones(status wire.ClusterStatus) (all []Finding) {
	zones := votingZones(status.Table)
	if len(zones) < 2 || status.Table.Settings.Replicas == 1 {
		return nil
	}
	advice := "unless replicas are still moving, add nodes in other zones"
	if len(zones) == 2 {
		advice = "add a voting node in a third zone"
	}
	everyVoter := func(wire.ShardStatus, wire.ReplicaStatus) bool { return true }
	for _, zone := range zones {
		if shards := stoppedWithout(status, zone, everyVoter); len(shards) > 0 {
			text := fmt.Sprintf("the loss of %s would stop %s: %s", zoneName(zone), ShardList(shards), advice)
			all = append(all, Finding{ID: "zone/" + zone, Severity: Warning, Text: text})
		}
	}
	return all
}

const usualReplicas = 3

// ofReplicaCount reports that more replicas are configured than there are voting nodes. It stays
// silent up to the default number of replicas, because a small cluster with default settings is not
// a mistake.
func ofReplicaCount(table wire.Table) []Finding {
	voting := slices.DeleteFunc(slices.Clone(table.Nodes), func(n wire.Node) bool { return n.NonVoting })
	wanted := int(table.Settings.Replicas)
	if wanted <= max(len(voting), usualReplicas) {
		return nil
	}
	text := fmt.Sprintf("each shard shall have %d replicas, but only %s can vote: add %s",
		wanted, counted(len(voting), "node"), counted(wanted-len(voting), "node"))
	return []Finding{{ID: "too-few-nodes", Severity: Warning, Text: text}}
}

// ofLeaderZone reports a leader zone that has no effect because it no longer has a voting node.
func ofLeaderZone(table wire.Table) []Finding {
	zone := table.Settings.LeaderZone
	if zone == "" || slices.Contains(votingZones(table), zone) {
		return nil
	}
	text := fmt.Sprintf("leaders shall be in zone %s, but no node votes there: add one, or choose another zone", zone)
	return []Finding{{ID: "leader-zone", Severity: Warning, Text: text}}
}
