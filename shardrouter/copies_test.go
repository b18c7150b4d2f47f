package shardrouter

import (
	"encoding/json"
	"testing"

	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/wire"
)

func TestProgressOfCopies(t *testing.T) {
	learner := func(id string, applied uint64) *wire.NodeReport {
		return &wire.NodeReport{Joined: true, Has: map[uint32]string{1: id}, Replicas: []wire.NodeStatus{{Shard: 1, ReplicaID: id, AppliedIndex: applied}}}
	}
	toLearner, toVoter := wire.SnapshotTransfer{To: "n4~a", SentBytes: 30, Bytes: 80}, wire.SnapshotTransfer{To: "n2", SentBytes: 1, Bytes: 80}
	for name, test := range map[string]struct {
		transfers []wire.SnapshotTransfer
		report    *wire.NodeReport
		want      string
	}{
		"snapshot":                {[]wire.SnapshotTransfer{toLearner, toVoter}, learner("n4~a", 0), `[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80,"entries_behind":900}]`},
		"log, or an older leader": {nil, learner("n4~a", 700), `[{"shard":1,"node":"n4","entries_behind":200}]`},
		"answered later":          {nil, learner("n4~a", 905), `[{"shard":1,"node":"n4","entries_behind":0}]`},
		"silent":                  {[]wire.SnapshotTransfer{toLearner}, nil, `[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80}]`},
		"lost":                    {nil, learner("n4~b", 0), `null`},
	} {
		leader := wire.NodeStatus{Shard: 1, CommitIndex: 900, SnapshotTransfers: test.transfers, Configuration: wire.ShardMembers{Learners: []string{"n4~a"}}}
		o := observed{
			leaders: map[uint32]wire.NodeStatus{1: leader}, reports: map[string]*wire.NodeReport{"n4": test.report},
			cluster: placement.Cluster{Shards: []placement.Shard{{Number: 1}}},
		}
		if got, err := json.Marshal(o.copies()); err != nil || string(got) != test.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, test.want)
		}
	}
}
