package sim_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Three nodes run for 20 simulated seconds. After 5 seconds, the leader is killed for 2 seconds.
func Example() {
	ctx := context.Background()
	l, err := lab.New(ctx, lab.Config{Build: build.Config{Root: ".."}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer l.Close()
	s := schedule.Schedule{
		Version:  schedule.Version,
		Seed:     42,
		Shards:   1,
		Nodes:    3,
		Duration: schedule.Duration(20 * time.Second),
	}
	s.Workload = schedule.Workload{Clients: 8, Keys: 12, Rate: 50}
	s.Faults = []schedule.Fault{
		{
			ID:    "kill",
			Nodes: []string{"leader:0"},
			At:    schedule.Duration(5 * time.Second),
			For:   schedule.Duration(2 * time.Second),
		},
	}
	result := l.Run(ctx, &s, cluster.Options{})
	fmt.Println(result.Verdict, result.Failures)
}
