//go:build integration

package wasmtime

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestEnginesGiveTheSameRuns: with wazero and with Wasmtime, a seed gives the same trace, and at
// the end the same bytes in all memories and on all disks.
func TestEnginesGiveTheSameRuns(t *testing.T) {
	root, err := lab.Root()
	if err != nil {
		t.Fatal(err)
	}
	d := schedule.Defaults{Shards: 1, Nodes: 3, Clients: 5, Duration: 8 * time.Second}
	var labs []*lab.Lab
	for _, engine := range []lab.NewEngine{vm.NewWazero, New} {
		l, err := lab.New(t.Context(), lab.Config{Build: build.Config{Root: root}, Engine: engine})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		labs = append(labs, l)
	}
	const seed = 1
	s := lab.Draw(seed, d)
	s.Faults = append(s.Faults, schedule.Fault{
		ID:    "kill",
		At:    schedule.Duration(2500 * time.Millisecond),
		For:   schedule.Duration(time.Second),
		Nodes: []string{"n1", "n2"},
	})
	wazero, wasmtime := labs[0].Run(t.Context(), s, cluster.Options{}), labs[1].Run(t.Context(), s, cluster.Options{})
	if wazero.Fired["kill"] == 0 {
		t.Errorf("seed %d: nobody was killed", seed)
	}
	if wazero.Records < 10_000 || wazero.Trace != wasmtime.Trace || wazero.Memory != wasmtime.Memory {
		t.Errorf("seed %d: wazero %d records, trace %s, memory %s; wasmtime %d, %s, %s",
			seed, wazero.Records, wazero.Trace, wazero.Memory, wasmtime.Records, wasmtime.Trace, wasmtime.Memory)
	}
}
