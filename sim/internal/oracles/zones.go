package oracles

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
)

// misplacedInZones compares voters, read replicas and leaders with the zones of the schedule. It
// does not use package placement.
func (lv *liveness) misplacedInZones(status wire.ClusterStatus) (why string) {
	for _, shard := range status.Shards {
		why = cmp.Or(why, lv.misplacedVoters(status.Table, shard), lv.misplacedReadReplicas(status.Table, shard),
			lv.misplacedLeader(status, shard))
	}
	return why
}

// zonesOf returns the sorted zones of the nodes. A zone appears once for each of its nodes.
func (lv *liveness) zonesOf(nodes []string) (zones []string) {
	for _, name := range nodes {
		zones = append(zones, lv.Schedule.ZoneOf(name))
	}
	slices.Sort(zones)
	return zones
}

func namesOf(nodes []*cluster.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return names
}

// misplacedVoters checks that the voters of a shard are spread evenly over the zones. It returns an
// error text if one zone has at least two more voters than another zone that still has a usable
// node without a voter of the shard.
func (lv *liveness) misplacedVoters(table wire.Table, shard wire.ShardStatus) string {
	voters, in := namesOf(lv.Topology.Voters(int(shard.Shard))), map[string]int{}
	most := 0
	for _, zone := range lv.zonesOf(voters) {
		in[zone]++
		most = max(most, in[zone])
	}
	for _, name := range lv.usable(table, false) {
		if !slices.Contains(voters, name) && in[lv.Schedule.ZoneOf(name)]+1 < most {
			return fmt.Sprintf("shard %d has its voters in the zones %q, and none on %s",
				shard.Shard, lv.zonesOf(voters), name)
		}
	}
	return ""
}

func (lv *liveness) misplacedReadReplicas(table wire.Table, shard wire.ShardStatus) string {
	has, usable := namesOf(lv.Topology.ReadReplicas(int(shard.Shard))), lv.usable(table, true)
	isUnusable := func(name string) bool { return !slices.Contains(usable, name) }
	if !slices.Equal(lv.zonesOf(has), slices.Compact(lv.zonesOf(usable))) || slices.ContainsFunc(has, isUnusable) {
		return fmt.Sprintf("shard %d has read replicas on %q, and should have one in each zone of %q",
			shard.Shard, has, usable)
	}
	listed := table.ReadReplicas[shard.Shard]
	if !slices.EqualFunc(listed, has, func(m wire.Member, name string) bool { return m.ID == name }) {
		return fmt.Sprintf("shard %d has read replicas on %q, and the slot table has %v", shard.Shard, has, listed)
	}
	return ""
}

// misplacedLeader returns an error text if the shard's leader is outside the configured leader
// zone. It reports nothing while any replica reports slow links, because leaders then avoid the
// affected nodes.
func (lv *liveness) misplacedLeader(status wire.ClusterStatus, shard wire.ShardStatus) string {
	zone := status.Table.Settings.LeaderZone
	if zone == "" || lv.Schedule.ZoneOf(shard.Leader) == zone ||
		!slices.Contains(lv.zonesOf(lv.usable(status.Table, false)), zone) {
		return ""
	}
	for _, other := range status.Shards {
		if slices.ContainsFunc(other.Replicas, func(r wire.ReplicaStatus) bool {
			return r.Status != nil && len(r.Status.SlowLinks) > 0
		}) {
			return ""
		}
	}
	return fmt.Sprintf("%s leads shard %d, and is not in zone %s", shard.Leader, shard.Shard, zone)
}

// checkNearestReads reads all keys at each node once more, when all replicas are in place.
func (lv *liveness) checkNearestReads() {
	if len(lv.Schedule.Zones)+len(lv.Schedule.NonVoting) > 0 {
		lv.finalReads("nearest reads", 4000, lv.Topology.Alive(), lv.nearest)
	}
}

// nearest returns the nodes that may answer a read at n: n itself if it has a replica, or else
// those of its zone that have one.
func (lv *liveness) nearest(n *cluster.Node, shard int) []*cluster.Node {
	all, zone := slices.Concat(lv.Topology.Voters(shard), lv.Topology.ReadReplicas(shard)), lv.Schedule.ZoneOf(n.Name)
	if slices.Contains(all, n) {
		return []*cluster.Node{n}
	}
	return slices.DeleteFunc(all, func(other *cluster.Node) bool {
		return zone == "" || lv.Schedule.ZoneOf(other.Name) != zone
	})
}

// contradictedSettings checks that each current setting has a value that its initial value and the
// administrators' actions can explain. It returns an error text or "".
func (ad *administration) contradictedSettings(now wire.Settings) string {
	for _, setting := range []struct{ action, first, now string }{
		{"replicas", fmt.Sprint(ad.Schedule.Replicas()), fmt.Sprint(now.Replicas)},
		{"leader-zone", "", now.LeaderZone},
		{"auto-split", "on", map[bool]string{true: "on", false: "off"}[now.AutoSplit]},
	} {
		if possible := ad.possibleValues(setting.action, setting.first); !slices.Contains(possible, setting.now) {
			return fmt.Sprintf("the setting %s is %q, and its last value was one of %q",
				setting.action, setting.now, possible)
		}
	}
	return ""
}

// possibleValues lists the values that a setting may have now. kind names the action that changes
// the setting, and first is its initial value. An action with an unknown outcome can take effect at
// any later time.
func (ad *administration) possibleValues(kind, first string) (values []string) {
	own := []*action{{words: []string{kind, first}, outcome: wire.Applied, began: -1, ended: -1}}
	for _, a := range ad.actions {
		if a.words[0] == kind && a.outcome != wire.NotApplied {
			own = append(own, a)
		}
	}
	for _, a := range own {
		replaces := func(b *action) bool { return b.outcome == wire.Applied && b.began > a.ended }
		if a.outcome == wire.Unknown || !slices.ContainsFunc(own, replaces) {
			values = append(values, a.words[1])
		}
	}
	return values
}
