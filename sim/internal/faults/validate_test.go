package faults

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

const second = schedule.Duration(time.Second)

// TestScheduleWithUnknownNamesIsRefused: the error for an unknown name contains this name.
func TestScheduleWithUnknownNamesIsRefused(t *testing.T) {
	good := func() *schedule.Schedule {
		return &schedule.Schedule{
			Version:  schedule.Version,
			Seed:     1,
			Shards:   2,
			Nodes:    3,
			Duration: second,
			Workload: schedule.Workload{Clients: 1, Keys: 1},
			Faults: []schedule.Fault{
				{ID: "kill", Nodes: []string{"all", "n3", "leader:1", "follower:0", "shard:0"}},
				{
					ID: "crash-on-event",
					On: &schedule.Event{
						Kind:  "wire",
						Match: "sends entries",
						Node:  "n1",
						Then:  &schedule.Event{Kind: "fd_write", Count: 3},
					},
				},
			},
		}
	}
	if err := CheckSchedule(good()); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(s *schedule.Schedule){
		`"kil"`:       func(s *schedule.Schedule) { s.Faults[0].ID = "kil" },
		`"leder:0"`:   func(s *schedule.Schedule) { s.Faults[0].Nodes[2] = "leder:0" },
		`from 0 to 1`: func(s *schedule.Schedule) { s.Faults[0].Nodes[2] = "leader:2" },
		`"n9"`:        func(s *schedule.Schedule) { s.Faults[0].Nodes[1] = "n9" },
		`no shard 2`: func(s *schedule.Schedule) {
			two := 2
			s.Faults[1].On.Shard = &two
		},
		`fault 2`:             func(s *schedule.Schedule) { s.Faults[1].On.Node = "n4" },
		`"sents"`:             func(s *schedule.Schedule) { s.Faults[1].On.Match = "sents" },
		`"fd_wriet"`:          func(s *schedule.Schedule) { s.Faults[1].On.Then.Kind = "fd_wriet" },
		`counted from 1`:      func(s *schedule.Schedule) { s.Faults[1].On.Then.Count = -1 },
		`0 shards`:            func(s *schedule.Schedule) { s.Shards = 0 },
		`duration 0s`:         func(s *schedule.Schedule) { s.Duration = 0 },
		`negative`:            func(s *schedule.Schedule) { s.Workload.Keys = -1 },
		`drift 0.5`:           func(s *schedule.Schedule) { s.Drift = 0.5 },
		`speed of the clocks`: func(s *schedule.Schedule) { s.Faults[0].ID = "clock-drift" },
	} {
		s := good()
		change(s)
		if err := CheckSchedule(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s in the error: %v", want, err)
		}
	}
}

// TestDrawnSchedulesAreValid: CheckSchedule accepts every schedule that a seed gives.
func TestDrawnSchedulesAreValid(t *testing.T) {
	for seed := range uint64(300) {
		d := schedule.Defaults{
			Classes:  ClassesOf(Tolerated),
			Rare:     ClassesOf(Detectable),
			Common:   CommonClasses(),
			Lasting:  LastingClasses(),
			Creation: CreationClasses(),
			Topology: DrawTopology,
			Aimed:    DrawAimed,
		}
		if err := CheckSchedule(schedule.Draw(seed, d, DrawFault)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// TestEveryClassIsDescribed: SCHEDULE.md describes every fault and every Raft message.
func TestEveryClassIsDescribed(t *testing.T) {
	text, err := os.ReadFile("../../SCHEDULE.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range Classes() {
		mark := map[Tier]string{Detectable: " D", Beyond: " B"}[c.Tier]
		if row := "\n| `" + c.ID + "`" + mark + " "; !strings.Contains(string(text), row) {
			t.Errorf("SCHEDULE.md has no row that begins with %q", row[1:])
		}
	}
	for _, event := range tap.MessageEvents() {
		if !strings.Contains(string(text), "`"+event+"`") {
			t.Errorf("SCHEDULE.md does not have the message %q", event)
		}
	}
}
