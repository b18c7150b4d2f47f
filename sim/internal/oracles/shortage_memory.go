package oracles

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// memoryChecker judges the writes that are refused for lack of memory. It implements the oracle
// room-is-used, and the part of own-work that is about copies.
type memoryChecker struct {
	circumstances
	resources *resourceChecker
	// refusedSince has, by shard, the time since which each addition was refused for lack of
	// memory.
	refusedSince map[int]timeline.Time
	// replicasWithRoom has, by shard, the replicas that all nodes had when the shard last accepted
	// an addition. It has no entry if clients have added data since then.
	replicasWithRoom map[int][]cluster.Replica
}

func newMemoryChecker(c circumstances, resources *resourceChecker) *memoryChecker {
	return &memoryChecker{
		circumstances:    c,
		resources:        resources,
		refusedSince:     map[int]timeline.Time{},
		replicasWithRoom: map[int][]cluster.Replica{},
	}
}

// additionBytes returns the size of the modest application's new values. With small quotas it is a
// twentieth of the smallest, so that a refusal shows that a node is almost full.
func (m *memoryChecker) additionBytes() int64 {
	const smallValue, largeValue = 64, 16 << 10
	if len(m.Schedule.Quotas) == 0 {
		return smallValue
	}
	return min(slices.Min(m.Schedule.Quotas)/20, largeValue)
}

// refusedFor is how long additions must be refused before the oracles believe that the memory stays
// full. While a replica moves, two nodes hold it for a short time.
const refusedFor = 9 * time.Second

func (m *memoryChecker) observe(o shortage.Observation) {
	if len(m.active(faults.FillUp, faults.Greedy, faults.LargeWrites, faults.StalledClients)) > 0 {
		clear(m.replicasWithRoom)
	} else if o.Call == shortage.Addition && o.Error == "" && m.replicasWithRoom[o.Shard] == nil {
		m.replicasWithRoom[o.Shard] = m.Topology.AllReplicas()
	}
	switch since, isRefused := m.refusedSince[o.Shard]; {
	case o.Call != shortage.Addition:
	case o.Code != wire.CodeMemoryQuota:
		delete(m.refusedSince, o.Shard)
	case !isRefused:
		m.refusedSince[o.Shard] = m.Timeline.Now()
	case m.Timeline.Now().Sub(since) >= refusedFor:
		m.checkCopies(o.Shard, since)
	}
}

// filledByCopies is the share of its quota beyond which no copy may fill a node.
const filledByCopies = 0.9

// checkCopies looks for a copy that has taken the memory of a shard that refuses additions.
func (m *memoryChecker) checkCopies(shard int, since timeline.Time) {
	before, hadRoom := m.replicasWithRoom[shard]
	for _, r := range m.Topology.AllReplicas() {
		isNew := hadRoom && !slices.Contains(before, r)
		if share := m.resources.fullness(r.Node); isNew && m.Topology.HasReplica(r.Node, shard) &&
			share > filledByCopies {
			m.report(since, ownWork, "copy", "the cluster has copied shard %d to %s, which is now %.0f %% full, "+
				"so shard %d refuses new keys although no client has added data",
				r.Shard, r.Node.Name, 100*share, shard)
		}
	}
}

// checkRoomIsUsed waits until all shards accept additions, if the cluster has got a new node and so
// has room for its data. It skips runs in which nodes leave or zones restrict the placement.
func (m *memoryChecker) checkRoomIsUsed() {
	s := m.Schedule
	if !s.HasFault("new-node") || s.HasFault("lost-node") || s.HasFault("drain") || s.HasFault("remove-node") ||
		len(s.Zones) > 0 || len(s.NonVoting) > 0 {
		return
	}
	m.Advance(m.Timeline.Now().Add(convergenceTime), func() bool { return len(m.refusedSince) == 0 })
	for _, shard := range m.Topology.ShardNumbers() {
		if since, isRefused := m.refusedSince[shard]; isRefused && m.dataFits() {
			m.report(since, roomIsUsed, "", "shard %d has refused new keys for %s, although the data would fill "+
				"no node beyond 80 %% if it were spread evenly", shard, m.Timeline.Now().Sub(since).Round(time.Second))
		}
	}
}

// dataFits reports whether all replicas of the data could be placed without filling any node beyond
// almostFull, if shards were split as needed. A node can hold at most one copy of the data.
func (m *memoryChecker) dataFits() bool {
	var data, room float64
	for _, log := range m.resources.logs.Replay() {
		data += float64(dataBytes(log))
	}
	for _, n := range m.Topology.Alive() {
		room += min(almostFull*float64(m.Schedule.Quota(n.Name)), data)
	}
	return room >= data*float64(m.Schedule.Replicas())
}
