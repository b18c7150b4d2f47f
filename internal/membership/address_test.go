package membership

import (
	"log/slog"
	"os"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestAddressesInThePlanCanBeDialed: nodes that listen on all interfaces are in the plan with a
// host that others can reach.
func TestAddressesInThePlanCanBeDialed(t *testing.T) {
	join := []string{"10.0.0.1:7080", "kv2:7080", "[fd00::3]:7080"}
	var answers []answer
	for i, api := range []string{"[::]:8080", "0.0.0.0:8081", ":8082"} {
		answers = append(answers, answer{
			address: join[i],
			info:    Info{Name: join[i], Disk: join[i], APIAddress: api, Join: join},
		})
	}
	next := decide(record{Disk: join[0]}, answers)
	if len(next.founders) != 3 {
		t.Fatalf("%+v, want a proposal of three nodes", next)
	}
	for i, want := range []string{"10.0.0.1:8080", "kv2:8081", "[fd00::3]:8082"} {
		if got := next.founders[i]; got.APIAddress != want || got.PeerAddress != join[i] {
			t.Errorf("clients reach the node of %s at %s, want %s; other nodes at %s",
				join[i], got.APIAddress, want, got.PeerAddress)
		}
	}
}

// TestNodeAloneIsReachedByItsHostName: a node without --join has no address on a list.
func TestNodeAloneIsReachedByItsHostName(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ api, peers, wantAPI, wantPeers string }{
		{"[::]:8080", "0.0.0.0:7080", hostname + ":8080", hostname + ":7080"},
		{"kv.example.org:80", "127.0.0.1:7080", "kv.example.org:80", "127.0.0.1:7080"},
	} {
		m, err := Open(Config{
			Directory:   memdir.New(t),
			Cluster:     "test",
			Name:        "n1",
			APIAddress:  test.api,
			PeerAddress: test.peers,
			Settings:    Settings{ShardCount: 1, SlotFunction: "last-byte"},
			Logger:      slog.New(slog.DiscardHandler),
			Network:     &testNetwork{},
		})
		if err != nil {
			t.Fatal(err)
		}
		plan, err := m.Join(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if own := plan.Nodes[0]; own.APIAddress != test.wantAPI || own.PeerAddress != test.wantPeers {
			t.Errorf("%+v, want %s and %s", own, test.wantAPI, test.wantPeers)
		}
	}
}
