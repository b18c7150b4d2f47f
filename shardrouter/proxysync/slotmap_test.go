package proxysync

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestReadsGoToTheReplicasInTheZone(t *testing.T) {
	table := wire.Table{
		Shards:       map[wire.Shard][]wire.Member{0: {{ID: "n1"}, {ID: "n2"}}},
		ReadReplicas: map[wire.Shard][]wire.Member{0: {{ID: "r1"}}},
		Nodes:        []wire.Node{{Name: "n1", Zone: "a"}, {Name: "n2", Zone: "b"}, {Name: "r1", Zone: "b"}},
	}
	const voters = "s0/0 one, s0/1 two, s0/replicas 2"
	for zone, want := range map[string]string{"": voters, "c": voters, "b": "s0/0 two, s0/1 three, s0/replicas 2"} {
		got := strings.Join(rows(table, zone, nil, map[string]string{"n1": "one", "n2": "two", "r1": "three"}), ", ")
		if got != want {
			t.Errorf("zone %q: %s, want %s", zone, got, want)
		}
	}
}
