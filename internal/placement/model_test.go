package placement

import (
	"maps"
	"slices"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// model is a cluster that carries out steps and checks each.
type model struct {
	start  Cluster
	nodes  map[string]Node
	shards map[wire.Shard]*modelShard
	// A node that is full, or that other steps would fill, may give a replica to another zone.
	hadFullNode bool
}

type modelShard struct {
	now              Shard
	voters, learners map[string]bool
	reachable, zones int // at the beginning
}

func newModel(c Cluster) *model {
	m := &model{start: c, nodes: map[string]Node{}, shards: map[wire.Shard]*modelShard{}}
	if c.Factor == 0 {
		m.start.Factor = 3
	}
	for _, n := range c.Nodes {
		m.nodes[n.Name] = n
	}
	for _, s := range c.Shards {
		one := &modelShard{now: s, voters: map[string]bool{}, learners: map[string]bool{}}
		for _, name := range s.Voters {
			one.voters[name] = true
		}
		for _, name := range s.Learners {
			one.learners[name] = true
		}
		one.reachable, one.zones = m.reachableVoters(one)
		m.shards[s.Number] = one
	}
	m.noteFullNodes()
	return m
}

func (m *model) noteFullNodes() {
	c := m.cluster()
	m.hadFullNode = m.hadFullNode ||
		slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.fullness(c.stored(n.Name)) > criticallyFull })
}

// reachableVoters counts the voters that answer, and the zones of those that need not leave their
// nodes.
func (m *model) reachableVoters(s *modelShard) (voters, zones int) {
	seen := map[string]bool{}
	for name := range s.voters {
		if n := m.nodes[name]; n.UnreachableFor == 0 {
			voters++
			if !n.Draining {
				seen[n.Zone] = true
			}
		}
	}
	return voters, len(seen)
}

func (m *model) carryOut(t *rapid.T, step Step) {
	s, n := m.shards[step.Shard], m.nodes[step.Node]
	if s.now.Leader == "" {
		t.Errorf("the shard has no leader, which is needed for each step")
	}
	if step.Reason == "" {
		t.Errorf("the step has no reason")
	}
	switch step.Kind {
	case AddReplica:
		if n.UnreachableFor > 0 || n.Draining || s.voters[step.Node] {
			t.Errorf("the node has a replica already, or cannot take one")
		}
		if !s.learners[step.Node] {
			if n.FreeBytes -= s.now.Bytes; (n.FreeBytes < 0 && s.now.Bytes > 0) || step.Bytes != s.now.Bytes {
				t.Errorf("the replica has %d bytes, the step says %d, and %d are left on the node",
					s.now.Bytes, step.Bytes, n.FreeBytes)
			}
		}
		delete(s.learners, step.Node)
		s.voters[step.Node] = true
	case RemoveReplica:
		if s.now.Leader == step.Node || (!s.voters[step.Node] && !s.learners[step.Node]) {
			t.Errorf("the node leads the shard, or has no replica")
		}
		n.FreeBytes += s.now.Bytes
		delete(s.learners, step.Node)
		delete(s.voters, step.Node)
	case MoveLeader:
		if !s.voters[step.Node] || n.UnreachableFor > 0 || s.now.Leader == step.Node {
			t.Errorf("the node cannot take over")
		}
		s.now.Leader = step.Node
	}
	m.nodes[step.Node] = n
	reachable, zones := m.reachableVoters(s)
	if reachable < min(s.reachable, m.start.Factor) || 2*reachable <= len(s.voters) {
		t.Errorf("%d of %d voters answer; before the plan %d did", reachable, len(s.voters), s.reachable)
	}
	if len(s.voters) > m.start.Factor+1 && step.Kind == AddReplica {
		t.Errorf("the shard has %d voters", len(s.voters))
	}
	if step.Kind == RemoveReplica && n.DiskFails && len(s.now.Voters) > m.start.Factor {
		s.zones = min(s.zones, zones) // a majority of working disks comes before zones
	}
	if m.noteFullNodes(); zones < min(s.zones, m.start.Factor) && !m.hadFullNode {
		t.Errorf("the voters that answer are in %d zones; before the plan in %d", zones, s.zones)
	}
}

// checkLearners: where all voters answer, no replica remains that does not vote, unless its node
// has only just become unreachable.
func (m *model) checkLearners(t *rapid.T) {
	for _, s := range m.shards {
		for name := range s.learners {
			unreachable := m.nodes[name].UnreachableFor
			if len(s.now.Voters) == s.reachable && (unreachable == 0 || unreachable >= learnerTimeout) {
				t.Errorf("shard %d still has a learner on node %s", s.now.Number, name)
			}
		}
	}
}

// cluster is the present state.
func (m *model) cluster() Cluster {
	c := m.start
	c.Nodes, c.Shards = nil, nil
	for _, name := range slices.Sorted(maps.Keys(m.nodes)) {
		c.Nodes = append(c.Nodes, m.nodes[name])
	}
	for _, number := range slices.Sorted(maps.Keys(m.shards)) {
		s := m.shards[number].now
		s.Voters = slices.Sorted(maps.Keys(m.shards[number].voters))
		s.Learners = slices.Sorted(maps.Keys(m.shards[number].learners))
		c.Shards = append(c.Shards, s)
	}
	return c
}
