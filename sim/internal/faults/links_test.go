//go:build integration

package faults

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// failures counts pings from one node to another that failed while the fault lasted.
func (p *probed) failedPings(from, to string) int {
	list := p.during(from, "ping")
	return count(list, to) - count(list, to, "<nil>")
}

// apart checks that exactly these pairs of nodes could not reach each other. A pair is written as
// "12".
func apart(pairs ...string) func(t *testing.T, p *probed) {
	return func(t *testing.T, p *probed) {
		for _, pair := range []string{"12", "13", "23"} {
			a, b := "n"+pair[:1], "n"+pair[1:]
			failed := p.failedPings(a, b) > 1 && p.failedPings(b, a) > 1
			whole := p.failedPings(a, b) == 0 && p.failedPings(b, a) == 0
			if cut := strings.Contains(strings.Join(pairs, " "), pair); (cut && !failed) || (!cut && !whole) {
				t.Errorf("%s and %s: %d and %d pings failed, cut: %t",
					a, b, p.failedPings(a, b), p.failedPings(b, a), cut)
			}
		}
		for _, line := range strings.Split(strings.TrimSpace(p.guest.Errors.String()), "\n") {
			want(t, strings.Contains(line, "<nil>"), "a client says %s", line)
		}
	}
}

func cutObservations() map[string]observation {
	one := []string{"n2"}
	return map[string]observation{
		"partition": {schedule.Fault{Nodes: []string{"n1", "n3"}, For: 4 * second}, apart("12", "23")},
		"isolate":   {schedule.Fault{Nodes: one, For: 4 * second, Mode: "in"}, apart("12", "23")},
		"thirds":    {schedule.Fault{For: 4 * second}, apart("12", "13", "23")},
		"bridge": {schedule.Fault{For: 4 * second}, func(t *testing.T, p *probed) {
			cut := 0
			for _, pair := range []string{"12", "13", "23"} {
				if p.failedPings("n"+pair[:1], "n"+pair[1:]) > 1 {
					cut++
				}
			}
			want(t, cut == 1, "%d pairs are apart, want 1", cut)
		}},
		"ring": {schedule.Fault{For: 7 * second}, func(t *testing.T, p *probed) {
			cut := 0
			for _, pair := range []string{"12", "13", "23"} {
				list := p.during("n"+pair[:1], "ping")
				if p.failedPings("n"+pair[:1], "n"+pair[1:]) > 0 && count(list, "n"+pair[1:], "<nil>") > 10 {
					cut++
				}
			}
			want(t, cut >= 2, "%d pairs were apart and together again, want 2 at least", cut)
		}},
		"flapping": {
			schedule.Fault{Nodes: one, For: 7 * second, Amount: 1, Mode: "both"},
			func(t *testing.T, p *probed) {
				ok := count(p.during("n1", "ping"), "n2", "<nil>")
				want(t, p.failedPings("n1", "n2") > 1 && ok > 10, "%d pings failed, %d did not",
					p.failedPings("n1", "n2"), ok)
			},
		},
		"clients-cut": {schedule.Fault{Nodes: one, For: 4 * second, Mode: "both"}, func(t *testing.T, p *probed) {
			failed := 0
			for _, line := range strings.Split(strings.TrimSpace(p.guest.Errors.String()), "\n") {
				if !strings.Contains(line, "<nil>") {
					failed++
					want(t, strings.Contains(line, "n2"), "%s", line)
				}
			}
			want(t, failed > 2, "clients hear it")
			want(t, p.failedPings("n1", "n2") == 0, "the other nodes do not")
		}},
		"left-behind": {schedule.Fault{Nodes: []string{"follower:0"}, For: 6 * second}, func(t *testing.T, p *probed) {
			want(t, most(p.during("n1", "ping"), 2) > 300, "the follower is not cut off")
			late := p.of("n1", "ping", begin+3*time.Second, begin+6*time.Second)
			want(t, count(late, "n2", "<nil>") > 30, "it stays cut off after the leader's log was compacted")
		}},
		"cut-snapshot": {
			schedule.Fault{Nodes: []string{"follower:0"}, For: 6 * second, Bytes: 5500},
			func(t *testing.T, p *probed) {
				list := append(p.during("n1", "ping"), p.during("n2", "ping")...)
				want(t, count(list, "reset") > 0, "no connection broke")
			},
		},
	}
}

func linkObservations() map[string]observation {
	one := []string{"n2"}
	slow := func(ms int64) func(t *testing.T, p *probed) {
		return func(t *testing.T, p *probed) {
			want(t, most(p.before("n2", "ping"), 2) < 10, "a ping takes %d ms without the fault",
				most(p.before("n2", "ping"), 2))
			want(t, most(p.during("n2", "ping"), 2) >= ms, "a ping takes %d ms at most",
				most(p.during("n2", "ping"), 2))
			want(t, count(p.during("n2", "ping"), "other bytes") == 0, "bytes were changed")
		}
	}
	silent := func(t *testing.T, p *probed) {
		want(t, p.failedPings("n1", "n2") > 0 &&
			count(p.during("n1", "ping"), "n2", "timeout") > 0, "%d pings failed", p.failedPings("n1", "n2"))
		want(t, p.failedPings("n1", "n3") == 0, "pings between others failed")
	}
	broken := func(text string, pair bool) func(t *testing.T, p *probed) {
		return func(t *testing.T, p *probed) {
			list := append(p.during("n1", "ping"), p.during("n2", "ping")...)
			want(t, count(list, text) > 0, "nobody says %q", text)
			want(t, count(p.during("n3", "ping"), "n1", text)+count(p.during("n1", "ping"), "n3", text) == 0,
				"others are hit")
			want(t, !pair || count(p.during("n3", "ping"), text) == 0, "a third one is hit")
		}
	}
	return map[string]observation{
		"latency":   {schedule.Fault{Nodes: one, For: 3 * second, Amount: 0.1}, slow(200)},
		"jitter":    {schedule.Fault{Nodes: one, For: 3 * second, Amount: 0.1}, slow(100)},
		"tail":      {schedule.Fault{Nodes: one, For: 5 * second, Amount: 0.5}, slow(500)},
		"loss":      {schedule.Fault{Nodes: one, For: 3 * second, Amount: 0.2}, slow(200)},
		SlowLink:    {schedule.Fault{Nodes: one, For: 3 * second, Bytes: 6000}, slow(300)},
		BrokenLink:  {schedule.Fault{Nodes: []string{"n1", "n2"}, For: 4 * second}, apart("12")},
		"bandwidth": {schedule.Fault{Nodes: one, For: 3 * second, Bytes: 6000}, slow(300)},
		"clog":      {schedule.Fault{Nodes: one, For: 3 * second, Mode: "in"}, silent},
		"clog-pair": {schedule.Fault{Nodes: []string{"n1", "n2"}, For: 3 * second}, func(t *testing.T, p *probed) {
			silent(t, p)
			want(t, p.failedPings("n3", "n2") == 0, "a third one is hit")
		}},
		"swizzle-clog": {schedule.Fault{Nodes: []string{"n1", "n2"}, For: 6 * second}, func(t *testing.T, p *probed) {
			want(t, p.failedPings("n3", "n2") > 0 && p.failedPings("n3", "n1") > 0, "not both are clogged")
		}},
		"reset": {schedule.Fault{Nodes: one, For: 3 * second, Amount: 0.5}, broken("reset", false)},
		"cut-stream": {
			schedule.Fault{Nodes: []string{"n1", "n2"}, For: 3 * second, Bytes: 5500}, broken("reset", true),
		},
		"refuse": {schedule.Fault{Nodes: one, For: 3 * second, Mode: "reset"}, broken("refused", false)},
		"late-connection": {schedule.Fault{Nodes: one, For: 2 * second, Amount: 1}, func(t *testing.T, p *probed) {
			soon := p.of("n1", "ping", begin, begin+time.Second)
			later := p.of("n1", "ping", begin+time.Second, begin+4*time.Second)
			want(t, count(soon, "n2", "timeout") == 1, "the held connection times out %d times",
				count(soon, "n2", "timeout"))
			want(t, count(later, "n2", "<nil>") > 20 &&
				count(later, "n2", "timeout") == 0, "a new connection does not work")
		}},
		"stale-connection": {schedule.Fault{Nodes: one, Amount: 1}, func(t *testing.T, p *probed) {
			soon := p.of("n1", "ping", begin, begin+time.Second)
			later := p.of("n1", "ping", begin+time.Second, begin+3*time.Second)
			want(t, count(soon, "n2", "timeout") == 1, "the old connection times out %d times",
				count(soon, "n2", "timeout"))
			want(t, count(later, "n2", "<nil>") > 20, "a new connection does not work")
		}},
	}
}
