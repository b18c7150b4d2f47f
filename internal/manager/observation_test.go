package manager

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
)

// A member whose node answers and does not have it has lost its disk, except while its node may
// still make it from the split.
func TestLostMembers(t *testing.T) {
	for name, test := range map[string]struct {
		has  map[wire.Shard]string // of node n3; nil: it does not answer
		want bool
	}{
		"has it":                       {map[wire.Shard]string{0: "n3", 1: "n3"}, false},
		"does not answer":              {nil, false},
		"lost its disk":                {map[wire.Shard]string{}, true},
		"has got other replicas since": {map[wire.Shard]string{0: "n3~a", 1: "n3~b"}, true},
		"has not applied the split":    {map[wire.Shard]string{0: "n3"}, false},
		"has only a new parent":        {map[wire.Shard]string{0: "n3~a"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			o := observation{reports: map[string]*wire.NodeReport{}, parents: map[wire.Shard]wire.Shard{1: 0}}
			if test.has != nil {
				o.reports["n3"] = &wire.NodeReport{Joined: true, Has: test.has}
			}
			if got := o.isLost(1, "n3"); got != test.want {
				t.Errorf("lost: %t, want %t", got, test.want)
			}
			if o.parents = nil; test.has != nil && o.isLost(1, "n3") != (test.has[1] != "n3") {
				t.Error("after the split, only the replica itself counts")
			}
		})
	}
}

// TestOnlyReadyMembersVote: a learner gets a vote, and another node may be stopped, only when the
// member itself has caught up.
func TestOnlyReadyMembersVote(t *testing.T) {
	for name, test := range map[string]struct {
		replicas []wire.NodeStatus
		want     bool
	}{
		"ready":      {[]wire.NodeStatus{{Shard: 1, ReplicaID: "n4~a", Ready: true}}, true},
		"catches up": {[]wire.NodeStatus{{Shard: 1, ReplicaID: "n4~a"}}, false},
		"another one is ready": {
			[]wire.NodeStatus{{Shard: 1, ReplicaID: "n4", Ready: true}, {Shard: 2, ReplicaID: "n4~a", Ready: true}},
			false,
		},
		"not made yet": {nil, false},
	} {
		o := observation{reports: map[string]*wire.NodeReport{"n4": {Replicas: test.replicas}}}
		if got := o.isReady(1, "n4~a"); got != test.want {
			t.Errorf("%s: %t, want %t", name, got, test.want)
		}
	}
}

// TestOutageEndsWithChecks: a node that was seen unreachable a week ago, and has not been checked
// since, is not unreachable for a week. Its replicas would be replaced at once.
func TestOutageEndsWithChecks(t *testing.T) {
	var s outages
	start := time.Now()
	for _, step := range []struct {
		after   time.Duration
		answers bool
		want    time.Duration
	}{
		{0, false, 1},
		{20 * time.Second, false, 20 * time.Second},
		{40 * time.Second, false, 40 * time.Second},
		{time.Hour, false, 1},
		{time.Hour + time.Second, false, time.Second},
		{time.Hour + 2*time.Second, true, 0},
		{time.Hour + 3*time.Second, false, 1},
	} {
		if got := s.note("n", step.answers, start.Add(step.after)); got != step.want {
			t.Errorf("after %s: unreachable for %s, want %s", step.after, got, step.want)
		}
	}
}

func TestReplicaThatLagsCannotReplaceOneThatStops(t *testing.T) {
	for name, test := range map[string]struct {
		leader    string
		followers []wire.Follower
		want      bool
	}{
		"follows":          {"n1", []wire.Follower{{ID: "n2", LagBytes: 4 << 20, LagSeconds: 0.1}}, true},
		"is far behind":    {"n1", []wire.Follower{{ID: "n2", LagBytes: 4 << 20, LagSeconds: 8}}, false},
		"has not answered": {"n1", nil, false},
		"is cut off":       {"", []wire.Follower{{ID: "n2"}}, false},
	} {
		leader := wire.NodeStatus{Node: "n1", ReplicaID: "n1", Followers: test.followers}
		replica := wire.NodeStatus{ReplicaID: "n2", Ready: true, Leader: test.leader}
		o := observation{reports: map[string]*wire.NodeReport{"n2": {Replicas: []wire.NodeStatus{replica}}}}
		if got := o.isUpToDate(leader, "n2"); got != test.want {
			t.Errorf("one that %s: %t, want %t", name, got, test.want)
		}
	}
}

func TestNodeMayNotStopIfTheOthersCannotReachEachOther(t *testing.T) {
	leader := wire.NodeStatus{Node: "n2", ReplicaID: "n2", Followers: []wire.Follower{{ID: "n1"}, {ID: "n3"}}}
	voters := []string{"n1", "n2", "n3"}
	leader.Configuration.Voters = voters
	o := observation{reports: map[string]*wire.NodeReport{}, leaders: map[wire.Shard]wire.NodeStatus{0: leader}}
	o.cluster.Shards = []placement.Shard{{Voters: voters}}
	for _, name := range voters {
		o.reports[name] = &wire.NodeReport{Replicas: []wire.NodeStatus{{ReplicaID: name, Ready: true, Leader: "n2"}}}
		o.cluster.Nodes = append(o.cluster.Nodes, placement.Node{Name: name})
	}
	o.reports["n3"].Symptoms.RelayedNodes = []string{"n1"}
	if err := o.mayStop("n1", nil); err != nil {
		t.Errorf("n1 may not stop: %v", err)
	}
	if err := o.mayStop("n2", nil); err == nil || !strings.Contains(err.Error(), "repair the link") {
		t.Errorf("stopping n2: %v", err)
	}
}

func TestNewNodeHasCapacityForItsQuotaOnly(t *testing.T) {
	o := observation{reports: map[string]*wire.NodeReport{"n4": {Quota: 1000}}}
	o.addNode(wire.Node{Name: "n4"}, o.reports["n4"], 0)
	o.reserveForLearners(placement.Shard{Bytes: 300, Learners: []string{"n4"}})
	if capacity := o.cluster.Nodes[0].FreeBytes; capacity != 700 {
		t.Errorf("capacity for %d bytes, want 700", capacity)
	}
}

// TestSplitDoesNotPreventADrain: but a node that leaves is no reason for moves once it has no
// replicas.
func TestSplitDoesNotPreventADrain(t *testing.T) {
	leaders := map[wire.Shard]wire.NodeStatus{
		0: {Configuration: wire.ShardMembers{Voters: []string{"other"}}},
		1: {Configuration: wire.ShardMembers{Voters: []string{"voter~a"}, Learners: []string{"learner~a"}}},
	}
	for node, want := range map[placement.Node]bool{
		{Name: "voter"}: false,
		{Name: "voter", UnreachableFor: time.Second}: false,
		{Name: "voter", UnreachableFor: time.Hour}:   true,
		{Name: "voter", Draining: true}:              true,
		{Name: "learner", Draining: true}:            true,
		{Name: "other", Draining: true}:              true,
		{Name: "empty", Draining: true}:              false,
		{Name: "empty", UnreachableFor: time.Hour}:   false,
	} {
		o := observation{
			leaders: leaders,
			cluster: placement.Cluster{ReplaceAfter: time.Minute, Nodes: []placement.Node{node}},
		}
		if got := o.isReplacingNode(); got != want {
			t.Errorf("with %+v, replicas of a shard that splits may move: %t", node, got)
		}
	}
}

func TestProgressOfCopies(t *testing.T) {
	learner := func(id string, applied uint64) *wire.NodeReport {
		return &wire.NodeReport{
			Joined:   true,
			Has:      map[wire.Shard]string{1: id},
			Replicas: []wire.NodeStatus{{Shard: 1, ReplicaID: id, AppliedIndex: applied}},
		}
	}
	toLearner := wire.Follower{ID: "n4~a", SnapshotSentBytes: 30, SnapshotBytes: 80}
	toVoter := wire.Follower{ID: "n2", SnapshotSentBytes: 1, SnapshotBytes: 80}
	for name, test := range map[string]struct {
		followers []wire.Follower
		report    *wire.NodeReport
		want      string
	}{
		"snapshot": {
			[]wire.Follower{toLearner, toVoter},
			learner("n4~a", 0),
			`[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80,"entries_behind":900}]`,
		},
		"log":            {nil, learner("n4~a", 700), `[{"shard":1,"node":"n4","entries_behind":200}]`},
		"answered later": {nil, learner("n4~a", 905), `[{"shard":1,"node":"n4","entries_behind":0}]`},
		"unreachable": {
			[]wire.Follower{toLearner},
			nil,
			`[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80}]`,
		},
		"lost": {nil, learner("n4~b", 0), `null`},
	} {
		leader := wire.NodeStatus{
			Shard:         1,
			CommitIndex:   900,
			Followers:     test.followers,
			Configuration: wire.ShardMembers{Learners: []string{"n4~a"}},
		}
		o := observation{
			leaders: map[wire.Shard]wire.NodeStatus{1: leader}, reports: map[string]*wire.NodeReport{"n4": test.report},
			cluster: placement.Cluster{Shards: []placement.Shard{{Number: 1}}},
		}
		if got, err := json.Marshal(o.copies()); err != nil || string(got) != test.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, test.want)
		}
	}
}
