package report

import (
	"fmt"
	"math"
	"strings"
)

// row is a line of the table of goals.
type row struct {
	title, scenario string
	variant         string // selects the sides of the row: their names are a system followed by this suffix
	metric          Metric
	against         reference
	goal            goal
}

// reference is the side that kvorum is compared with.
type reference struct{ side, title string }

type goal struct {
	bound    float64 // 0: the row has no goal
	atMost   bool
	absolute bool // the bound applies to kvorum's value itself, not to its ratio to the reference
}

func atLeast(ratio float64) goal { return goal{bound: ratio} }
func atMost(ratio float64) goal  { return goal{bound: ratio, atMost: true} }
func limit(value float64) goal   { return goal{bound: value, atMost: true, absolute: true} }

var (
	etcd     = reference{"etcd", "etcd"}
	bareHTTP = reference{"bare", "bare server"}
)

// defaults is the variant in which kvorum runs with its default number of shards.
const defaults = "-default"

func (r *Results) defaultRows() []row {
	keys := whole(r.Sizes.ManyKeys) + " keys: "
	return []row{
		{"put, 1 client: median", "put-1", defaults, Median, etcd, atMost(0.65)},
		{"put, 64 clients", "put-64", defaults, Rate, etcd, atLeast(1.2)},
		{"the same at any node (etcd: at the leader)", "put-64", defaults + "-forwarded", Rate, etcd, goal{}},
		{"put, 256 clients", "put-256", defaults, Rate, etcd, atLeast(1.5)},
		{"the same at any node (etcd: at the leader)", "put-256", defaults + "-forwarded", Rate, etcd, goal{}},
		{"get, 64 clients", "get-64", defaults, Rate, etcd, goal{}},
		{"get, 256 clients", "get-256", defaults, Rate, etcd, goal{}},
		{"one Go client, 256 goroutines: put", "client-put", defaults, Rate, etcd, goal{}},
		{"one Go client, 256 goroutines: get", "client-get", defaults, Rate, etcd, goal{}},
		{"puts in batches of 128, 16 clients", "batch", defaults, Rate, etcd, goal{}},
		{"put, 60 ms between nodes: median", "regions", defaults, Median, etcd, atMost(1.1)},
		{keys + "put for 60 s, 64 clients", "sustained", defaults, Rate, etcd, atLeast(1)},
		{"the same: slowest put", "sustained", defaults, Slowest, etcd, goal{}},
		{"the same: written to disk for one", "sustained", defaults, Written, etcd, goal{}},
		{keys + "longest stall while loading", "memory", defaults, Stall, etcd, limit(0.5)},
		{keys + "resident after loading", "memory", defaults, Resident, etcd, goal{}},
		{keys + "all killed, ready again", "memory", defaults, Ready, etcd, goal{}},
	}
}

func speedRows() []row {
	return []row{
		{"put, 1 client: median", "put-1", "", Median, etcd, atMost(0.65)},
		{"put, 64 clients", "put-64", "", Rate, etcd, atLeast(2)},
		{"the same: servers' CPU for one", "put-64", "", ServerCPU, etcd, atMost(0.5)},
		{"the same: written to disk for one", "put-64", "", Written, etcd, atMost(1)},
		{"put, 256 clients", "put-256", "", Rate, etcd, atLeast(2)},
		{"get, 64 clients", "get-64", "", Rate, bareHTTP, atLeast(0.8)},
		{"the same: servers' CPU for one", "get-64", "", ServerCPU, etcd, atMost(0.4)},
		{"get, 256 clients", "get-256", "", Rate, bareHTTP, atLeast(0.8)},
		{"one Go client, 256 goroutines: put", "client-put", "", Rate, etcd, atLeast(4)},
		{"one Go client, 256 goroutines: get", "client-get", "", Rate, etcd, atLeast(4)},
		{"puts in batches of 128, 16 clients", "batch", "", Rate, etcd, atLeast(2.5)},
		{"put, 60 ms between nodes: median", "regions", "", Median, etcd, atMost(1.1)},
	}
}

func manyShardsRows() []row {
	const title = "12 shards, 1,024 clients: put to "
	return []row{
		{title + "the leader", "shards-many", "-12-shards", Rate, reference{"kvorum", "1 shard"}, atLeast(0.8)},
		{
			title + "any node", "shards-many", "-12-shards-forwarded", Rate,
			reference{"kvorum-forwarded", "1 shard"}, atLeast(0.8),
		},
	}
}

func retryRows() []row {
	cost := func(title, variant string) row {
		without := reference{"kvorum" + variant + "-no-retries", "without retries"}
		return row{title, "retries", variant, Rate, without, atLeast(0.85)}
	}
	growth := func(variant string) row {
		return row{"the same: growth of resident memory", "retries", variant, Growth, reference{}, limit(10)}
	}
	return []row{
		cost("put to random keys", "-random"), growth("-random"),
		cost("put to one key", "-one-key"), growth("-one-key"),
	}
}

func regionRows() []row {
	regional := func(title, variant string, g goal) row {
		return row{title + ": median", "regions", variant, Median, reference{"etcd" + variant, etcd.title}, g}
	}
	return []row{
		regional("linearizable get at a follower", "-get-follower", limit(75)),
		regional("the same with five voters", "-get-follower-of-5", limit(75)),
		regional("linearizable get at the leader", "-get", limit(75)),
		{"get at a follower with max_stale=500ms: p99", "regions", "-bounded-follower", P99, reference{}, limit(10)},
		regional("put at a follower", "-put-follower", limit(130)),
	}
}

// scalings are the loads of the scenario nodes.
var scalings = []struct {
	title, variant string
	goal           goal
}{
	{"puts at the leader", "-put", atLeast(2.7)}, {"gets at the leader", "-get", atLeast(2.6)},
	{"puts at any node", "-put-forwarded", atLeast(2.5)}, {"gets at any node", "-get-forwarded", atLeast(2)},
	{"puts through HAProxy", "-put-haproxy", goal{}}, {"gets through HAProxy", "-get-haproxy", goal{}},
}

func nodeRows() (rows []row) {
	for _, s := range scalings {
		rows = append(rows, row{
			s.title, "nodes", s.variant + "-9", Rate, reference{"kvorum" + s.variant + "-3", "3 nodes"}, s.goal,
		})
	}
	return append(rows, row{
		"3 nodes: puts with write ids through HAProxy", "nodes", "-put-haproxy-ids-3", Rate,
		reference{"kvorum-put-3", "puts at the leader"}, atLeast(0.8),
	})
}

func largeClusterRows() []row {
	small := reference{"kvorum-3", "3 nodes with 6 shards"}
	return []row{
		{"median node", "large-cluster", "-30", IdleNode, small, atMost(2)},
		{"busiest node that does not lead shard 0", "large-cluster", "-30", BusiestIdleNode, small, atMost(2)},
		{"leader of shard 0", "large-cluster", "-30", IdleManager, small, goal{}},
	}
}

func (r *Results) sizeRows() []row {
	keys, clients := whole(r.Sizes.ManyKeys)+" keys: ", whole(r.Sizes.ManyClients)+" clients: "
	without, peak := reference{"kvorum-calm", "without"}, reference{"kvorum-peak", "peak"}
	limited := fmt.Sprintf("the same with --max-requests %d: ", r.Sizes.ManyClients/6)
	return []row{
		{keys + "longest stall while loading", "memory", "", Stall, etcd, limit(0.5)},
		{keys + "resident after loading", "memory", "", Resident, reference{"redis", "Redis"}, limit(277)},
		{"the same without mapped files", "memory", "", Anonymous, etcd, goal{}},
		{keys + "resident after a restart", "memory", "", Restarted, etcd, limit(250)},
		{"the same without mapped files", "memory", "", AnonymousRestarted, etcd, goal{}},
		{keys + "all killed, ready again", "memory", "", Ready, etcd, limit(1.5)},
		{clients + "put", "overload", "", Rate, reference{r.peakSide(), "peak"}, atLeast(0.8)},
		{clients + "p99", "overload", "", P99, etcd, limit(1000)},
		{clients + "p99 of refusals", "overload", "", RefusalP99, etcd, limit(1000)},
		{clients + "until all are connected and answered", "overload", "", Connecting, etcd, goal{}},
		{clients + "resident", "overload", "", Resident, etcd, goal{}},
		{limited + "put", "refusals", "", Rate, peak, atLeast(0.8)},
		{limited + "p99", "refusals", "", P99, peak, limit(1000)},
		{limited + "p99 of refusals", "refusals", "", RefusalP99, peak, limit(1000)},
		{"p99 of gets while puts saturate", "reads-beside-writes", "", P99, without, atMost(1.5)},
		{"p99 of puts while a snapshot is written", "maintenance", "-snapshot", P99, without, atMost(2)},
		{"p99 of puts while a follower catches up", "maintenance", "-catch-up", P99, without, atMost(2)},
		{whole(r.Sizes.IdleConnections) + " idle connections: each", "idle", "", Connection, bareHTTP, limit(20)},
	}
}

// peakSide returns the side with the highest rate among the sides of the scenario overload that
// have fewer clients.
func (r *Results) peakSide() (side string) {
	peak := 0.0
	for _, s := range r.Series {
		if s.Scenario == "overload" && strings.HasPrefix(s.Side, "kvorum-") && s.median(Rate) > peak {
			side, peak = s.Side, s.median(Rate)
		}
	}
	return side
}

func keyRows() (rows []row) {
	for exponent := 5; exponent <= 7; exponent++ {
		for _, operation := range []string{"put", "get"} {
			rows = append(rows, row{
				fmt.Sprintf("10^%d keys: median of a %s", exponent, operation),
				fmt.Sprint("keys-1e", exponent),
				"-" + operation,
				Median,
				reference{"kvorum-" + operation + "-few", "10^4 keys"},
				atMost(1.4),
			})
		}
		rows = append(rows, row{
			fmt.Sprintf("10^%d keys: longest stall while loading", exponent),
			fmt.Sprint("keys-1e", exponent),
			"-put",
			Stall,
			etcd,
			limit(0.5),
		})
	}
	return rows
}

func (r *Results) column(w row, system string) Series { return r.find(w.scenario, system+w.variant) }

// etcdColumn returns the series for the row's etcd column. This is the row's reference if that is a
// side of etcd, and otherwise the scenario's side named "etcd". It is empty for a row without a
// reference.
func (r *Results) etcdColumn(w row) Series {
	if w.against.title == etcd.title || w.against == (reference{}) {
		return r.find(w.scenario, w.against.side)
	}
	return r.find(w.scenario, etcd.side)
}

// spoiled reports whether requests failed. A refusal counts as a failure, except in the scenarios
// that overload the cluster on purpose.
func (s Series) spoiled() bool {
	return len(s.errors()) > 0 || (s.Scenario != "overload" && s.Scenario != "refusals" && sum(s.values(Refused)) > 0)
}

func (r *Results) hasFullSize(scenario string) bool {
	switch full := FullSizes(); scenario {
	case "sustained", "memory", "maintenance":
		return r.Sizes.ManyKeys >= full.ManyKeys
	case "overload", "refusals":
		return r.Sizes.ManyClients >= full.ManyClients
	case "idle":
		return r.Sizes.IdleConnections >= full.IdleConnections
	}
	return true
}

// If anything other than the servers and the generator used more than busyPercent of the host's CPU
// time, a result is not judged. The limit is above what the kernel needs for disk I/O.
const busyPercent = 25

func (r *Results) verdict(w row) string {
	ours, other := r.column(w, "kvorum"), r.find(w.scenario, w.against.side)
	value, spoiled := ours.median(w.metric), ours.spoiled()
	if !w.goal.absolute {
		value, spoiled = ratio(ours, other, w.metric), spoiled || other.spoiled()
	}
	switch {
	case w.goal.bound == 0:
		return ""
	case math.IsNaN(value) || !r.hasFullSize(w.scenario):
		return "not judged"
	case ours.median(Others) > busyPercent || other.median(Others) > busyPercent:
		return "not judged: the host was busy"
	case w.goal.atMost && value > w.goal.bound, !w.goal.atMost && value < w.goal.bound:
		return "**missed**"
	case spoiled:
		return "**errors**"
	}
	return "reached"
}

// Summary returns one JSON object of ratios, kvorum divided by the other. A ratio is null if it was
// not measured or if requests failed.
func (r *Results) Summary() string {
	var fields []string
	for _, f := range []struct {
		name, scenario, variant, other string
		metric                         Metric
	}{
		{"put_64_default", "put-64", defaults, "etcd", Rate},
		{"put_256_default", "put-256", defaults, "etcd", Rate},
		{"put_1", "put-1", "", "etcd", Rate},
		{"put_64", "put-64", "", "etcd", Rate},
		{"put_256", "put-256", "", "etcd", Rate},
		{"get_64", "get-64", "", "etcd", Rate},
		{"get_256", "get-256", "", "etcd", Rate},
		{"batch_vs_put", "batch", "", "etcd-single", Rate},
		{"batch_vs_txn", "batch", "", "etcd", Rate},
		{"cpu_put", "put-64", "", "etcd", ServerCPU},
		{"cpu_get", "get-64", "", "etcd", ServerCPU},
		{"bytes_vs_redis", "memory", "", "redis", Resident},
		{"get_vs_bare", "get-64", "", "bare", Rate},
	} {
		ours, other, text := r.find(f.scenario, "kvorum"+f.variant), r.find(f.scenario, f.other), "null"
		if value := ratio(ours, other, f.metric); !math.IsNaN(value) && !ours.spoiled() && !other.spoiled() {
			text = fmt.Sprintf("%.3f", value)
		}
		fields = append(fields, fmt.Sprintf("%q:%s", f.name, text))
	}
	return "{" + strings.Join(fields, ",") + "}"
}
