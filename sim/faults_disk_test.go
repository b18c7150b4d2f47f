//go:build integration

package sim

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/schedule"
)

// TestSlowDiskCallBlocksOnlyItsCaller: if a read or write of a file is slow or hangs, only the
// calling goroutine waits. Sockets and standard output use the same system calls and are not
// affected.
func TestSlowDiskCallBlocksOnlyItsCaller(t *testing.T) {
	one := []string{"n2"}
	// took checks that the calls took at least so many milliseconds, and all other calls of the
	// machine no time.
	took := func(ms int64, slow ...string) func(t *testing.T, p *probed) {
		return func(t *testing.T, p *probed) {
			for _, call := range []string{"pread", "read", "write"} {
				var worst int64
				for _, l := range p.of("n2", "took", 0, p.now()) {
					if l.what[1] == call {
						worst = max(worst, l.number(2))
					}
				}
				isSlow := strings.Contains(" "+strings.Join(slow, " ")+" ", " "+call+" ")
				want(t, isSlow && worst >= ms || !isSlow && worst < 10, "a %s took %d ms at most, should be slow: %t", call, worst, isSlow)
			}
			want(t, most(p.of("n2", "beat", 0, p.now()), 3) < 103_000, "a beat took %d us while the disk was slow", most(p.of("n2", "beat", 0, p.now()), 3))
			want(t, count(p.during("n2", "ping"), "<nil>") == len(p.during("n2", "ping")), "pings fail while the disk is slow")
			want(t, most(p.of("n2", "ping", 0, p.now()), 2) < 10, "a ping took %d ms", most(p.of("n2", "ping", 0, p.now()), 2))
			want(t, most(p.of("n1", "took", 0, p.now()), 2) < 10, "another disk is slow, too")
		}
	}
	// hangs checks that the first of the calls took so many milliseconds, and that everything else
	// continued.
	hangs := func(ms int64) func(t *testing.T, p *probed) {
		return func(t *testing.T, p *probed) {
			hung := 0
			for _, l := range append(p.of("n2", "took", 0, p.now()), p.of("n2", "disk", 0, p.now())...) {
				if l.number(2) >= 10 {
					hung++
					want(t, l.number(2) >= ms && l.number(2) < ms+30, "%s, want %d ms", l.text(0), ms)
				}
			}
			want(t, hung == 1, "%d calls hung", hung)
			want(t, most(p.of("n2", "beat", 0, p.now()), 3) < 103_000, "a beat took %d us while the disk hung", most(p.of("n2", "beat", 0, p.now()), 3))
		}
	}
	for id, modes := range map[string]map[string]observation{
		"slow-disk": {
			"read":  {schedule.Fault{Nodes: one, For: 4 * second, Amount: 0.2}, took(100, "pread", "read")},
			"write": {schedule.Fault{Nodes: one, For: 4 * second, Amount: 0.2}, took(100, "write")},
		},
		"disk-stall": {
			"read":  {schedule.Fault{Nodes: one, For: 4 * second, Amount: 3}, hangs(3000)},
			"write": {schedule.Fault{Nodes: one, For: 4 * second, Amount: 3}, hangs(3000)},
		},
		"stall-on-event": {
			"read": {schedule.Fault{On: &schedule.Event{Kind: "sync", Node: "n2", Match: "raft.db", Count: 10}, For: 4 * second, Amount: 3}, hangs(3000)},
		},
	} {
		for mode, s := range modes {
			t.Run(id+" "+mode, func(t *testing.T) {
				t.Parallel()
				s.fault.Mode = mode
				s.run(t, id)
			})
		}
	}
}
