//go:build nightly

package sim_test

import (
	"bytes"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestAdminActionsAreCarriedOut: at 4 s an administrator transfers the leadership and asks for a
// snapshot. According to the logs of the nodes, both happen, and not earlier.
func TestAdminActionsAreCarriedOut(t *testing.T) {
	l := openLab(t)
	second := schedule.Duration(1e9)
	for id, word := range map[string]string{
		"transfer-leader": "entering leader state",
		"snapshot":        "snapshot complete up to",
	} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			var log bytes.Buffer
			r := l.Run(t.Context(), &schedule.Schedule{
				Version:  schedule.Version,
				Seed:     1,
				Shards:   1,
				Nodes:    3,
				Duration: 8 * second,
				Workload: schedule.Workload{Clients: 3, Keys: 4, Rate: 20, ValueBytes: 64},
				Flags:    []string{"--snapshot-interval=1h", "--snapshot-threshold=1000000"},
				Faults:   []schedule.Fault{{ID: id, At: 4 * second, For: 3 * second, Mode: "0"}},
			},
				cluster.Options{Log: &log})
			if r.Fired[id] != 1 || len(r.Failures) > 0 {
				t.Errorf("fired %v, failures %v", r.Fired, r.Failures)
			}
			asked, ended := false, false
			// number of lines by node, before and after the request
			who := map[bool]map[string]int{true: {}, false: {}}
			line := regexp.MustCompile(`^\s*[0-9.]+ (\w+)\s`)
			for text := range strings.Lines(log.String()) {
				asked = asked || strings.Contains(text, "fault "+id)
				ended = ended || strings.HasSuffix(strings.TrimSpace(text), " ends")
				if m := line.FindStringSubmatch(text); m != nil && strings.Contains(text, word) && !ended {
					who[asked][m[1]]++
				}
			}
			before, after := who[false], who[true]
			want := map[string][2]int{"transfer-leader": {1, 1}, "snapshot": {0, 3}}[id]
			if len(before) != want[0] || len(after) != want[1] {
				t.Errorf("%q is said by %v after it was asked for, and by %v before, want %d nodes",
					word, after, before, want)
			}
			if id == "transfer-leader" && maps.Equal(before, after) {
				t.Errorf("%v leads before and after", before)
			}
		})
	}
}

// TestNodeSurvivesUnreadableSnapshot: a follower cannot read the snapshot that it has received. It
// continues with its old state, and with the snapshot after its disk works again.
func TestNodeSurvivesUnreadableSnapshot(t *testing.T) {
	l := openLab(t)
	second := schedule.Duration(1e9)
	var log bytes.Buffer
	r := l.Run(t.Context(), &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     1,
		Shards:   1,
		Nodes:    3,
		Duration: 16 * second,
		Workload: schedule.Workload{Clients: 3, Keys: 4, Rate: 30, ValueBytes: 64},
		Flags:    []string{"--snapshot-threshold=8", "--trailing-logs=4"},
		Faults: []schedule.Fault{
			{
				ID:     "left-behind",
				At:     3 * second,
				For:    12 * second,
				Nodes:  []string{"follower:0"},
				Mode:   "bad sector",
				Bytes:  1500,
				Amount: 1,
			},
		},
	}, cluster.Options{Log: &log})
	if r.Fired["left-behind"] < 2 || len(r.Failures) > 0 {
		t.Errorf("fired %v, failures %v", r.Fired, r.Failures)
	}
	broken := strings.Index(log.String(), "restore: read snapshot")
	if broken < 0 || !strings.Contains(log.String()[:broken], "copied to local snapshot") ||
		!strings.Contains(log.String()[broken:], "snapshot restored") {
		t.Errorf("no restore broke off midway (at %d), or none succeeded later", broken)
	}
}

// TestLeadersAreCutOffInARow: one of three nodes is cut off while it leads, and then the next
// leader. Each of them returns to nodes that have continued without it.
func TestLeadersAreCutOffInARow(t *testing.T) {
	l := openLab(t)
	second := schedule.Duration(1e9)
	r := l.Run(t.Context(), &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     1,
		Shards:   1,
		Nodes:    3,
		Duration: 14 * second,
		Workload: schedule.Workload{Clients: 8, Keys: 3, Rate: 50, ValueBytes: 64},
		Flags:    []string{"--heartbeat-timeout=500ms", "--election-timeout=500ms", "--leader-lease-timeout=500ms"},
		Faults: []schedule.Fault{
			{
				ID:   "cut-on-event",
				On:   &schedule.Event{Kind: "wire", Match: "has its entries taken", Count: 20},
				At:   3 * second,
				For:  8 * second,
				Mode: "in a row",
			},
		},
	}, cluster.Options{})
	if len(r.Failures) > 0 {
		t.Errorf("failures %v", r.Failures)
	}
	deposed := r.Reached["leader deposed"]
	if r.Fired["cut-on-event"] < 2 || deposed < 2 ||
		r.Reached["entries refused: the follower's log does not fit"] == 0 {
		t.Errorf("cut off %d times, %d leaders deposed, reached %v: want two leaders at least, "+
			"whose logs do not fit any more", r.Fired["cut-on-event"], deposed, r.Reached)
	}
}
