package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// row is a line of the table of goals.
type row struct {
	title, scenario string
	variant         string // what follows the system in the names of the sides that are shown
	metric          Metric
	against         reference
	goal            goal
}

// reference is the side that kvorum is compared with.
type reference struct{ side, title string }

type goal struct {
	bound    float64 // 0: the row has no goal
	atMost   bool
	absolute bool // bounds kvorum's value, not the ratio
}

func atLeast(ratio float64) goal { return goal{bound: ratio} }
func atMost(ratio float64) goal  { return goal{bound: ratio, atMost: true} }
func limit(value float64) goal   { return goal{bound: value, atMost: true, absolute: true} }

var (
	etcd     = reference{"etcd", "etcd"}
	bareHTTP = reference{"bare", "bare server"}
	bareLog  = reference{"log", "bare log"}
	httpLog  = reference{"http-log", "bare server on bare log"}
)

func speedRows() []row {
	rows := []row{
		{"put, 1 client: median", "put-1", "", Median, etcd, atMost(1)},
		{"put, 1 client: median", "put-1", "", Median, httpLog, goal{}},
	}
	for _, n := range []string{"64", "256"} {
		title, scenario := "put, "+n+" clients", "put-"+n
		rows = append(rows,
			row{title, scenario, "", Rate, etcd, atLeast(2)},
			row{title, scenario, "", Rate, httpLog, goal{}},
			row{title + ": p99", scenario, "", P99, etcd, atMost(0.5)},
			row{title + ": servers' CPU for one", scenario, "", ServerCPU, etcd, atMost(0.4)})
	}
	for _, n := range []string{"64", "256"} {
		rows = append(rows,
			row{"get, " + n + " clients", "get-" + n, "", Rate, etcd, goal{}},
			row{"get, " + n + " clients", "get-" + n, "", Rate, bareHTTP, atLeast(0.8)})
	}
	return append(rows,
		row{"get, 64 clients: servers' CPU for one", "get-64", "", ServerCPU, etcd, atMost(0.4)},
		row{"one Go client, 256 goroutines: put", "client-put", "", Rate, etcd, atLeast(4)},
		row{"one Go client, 256 goroutines: get", "client-get", "", Rate, etcd, atLeast(4)},
		row{"puts in batches of 128, 16 clients", "batch", "", Rate, etcd, atLeast(2.5)},
		row{"puts in batches of 128, 16 clients", "batch", "", Rate, bareLog, atLeast(0.8)})
}

func shardRows(clients string, share float64) []row {
	title, scenario := "3 shards, "+clients+" clients: put to ", "shards-"+clients
	return []row{
		{title + "the leader", scenario, "-3-shards", Rate, reference{"kvorum", "1 shard"}, atLeast(share)},
		{title + "the leader", scenario, "-3-shards", Rate, reference{"log-3-shards", "3 bare logs"}, goal{}},
		{title + "any node", scenario, "-forwarded", Rate, reference{"kvorum-3-shards", "direct"}, atLeast(0.8)},
	}
}

func manyShardsRows() []row {
	const title = "12 shards, 1,024 clients: put to "
	return []row{
		{title + "the leader", "shards-many", "-12-shards", Rate, reference{"kvorum", "1 shard"}, atLeast(0.8)},
		{title + "any node", "shards-many", "-12-shards-forwarded", Rate, reference{"kvorum-forwarded", "1 shard"}, atLeast(0.8)},
	}
}

func (r *Results) sizeRows() []row {
	keys, clients := whole(r.Sizes.ManyKeys)+" keys: ", whole(r.Sizes.ManyClients)+" clients: "
	without, peak := reference{"kvorum-calm", "without"}, reference{"kvorum-peak", "peak"}
	limited := fmt.Sprintf("the same with --max-requests %d: ", r.Sizes.ManyClients/6)
	return []row{
		{keys + "resident after loading", "memory", "", Resident, reference{"redis", "Redis"}, limit(300)},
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

// peakSide finds the number of clients with which kvorum was fastest, short of overload.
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
			rows = append(rows, row{fmt.Sprintf("10^%d keys: median of a %s", exponent, operation), fmt.Sprint("keys-1e", exponent),
				"-" + operation, Median, reference{"kvorum-" + operation + "-few", "10^4 keys"}, atMost(1.3)})
		}
	}
	return rows
}

// rows returns those for which kvorum was measured, unless they only compare it with a bare server
// that was not.
func (r *Results) rows() []row {
	all := slices.Concat(speedRows(), shardRows("64", 0.7), shardRows("256", 0.9), manyShardsRows(), r.sizeRows(), keyRows())
	return slices.DeleteFunc(all, func(w row) bool {
		saysNothing := w.goal.bound == 0 && w.against != etcd && len(r.find(w.scenario, w.against.side).Rounds) == 0
		return saysNothing || len(r.column(w, "kvorum").values(w.metric)) == 0
	})
}

func (r *Results) column(w row, system string) Series { return r.find(w.scenario, system+w.variant) }

// spoiled says that requests failed. Only under overload is a refusal a proper answer.
func (s Series) spoiled() bool {
	return len(s.errors()) > 0 || (s.Scenario != "overload" && s.Scenario != "refusals" && sum(s.values(Refused)) > 0)
}

func (r *Results) hasFullSize(scenario string) bool {
	switch full := FullSizes(); scenario {
	case "memory", "maintenance":
		return r.Sizes.ManyKeys >= full.ManyKeys
	case "overload", "refusals":
		return r.Sizes.ManyClients >= full.ManyClients
	case "idle":
		return r.Sizes.IdleConnections >= full.IdleConnections
	}
	return true
}

// busyPercent of the host, taken by others, is more than its kernel needs for the disk.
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
		name, scenario, other string
		metric                Metric
	}{
		{"put_1", "put-1", "etcd", Rate}, {"put_64", "put-64", "etcd", Rate}, {"put_256", "put-256", "etcd", Rate},
		{"get_64", "get-64", "etcd", Rate}, {"get_256", "get-256", "etcd", Rate},
		{"batch_vs_put", "batch", "etcd-single", Rate}, {"batch_vs_txn", "batch", "etcd", Rate},
		{"cpu_put", "put-64", "etcd", ServerCPU}, {"cpu_get", "get-64", "etcd", ServerCPU},
		{"bytes_vs_redis", "memory", "redis", Resident},
		{"get_vs_bare", "get-64", "bare", Rate}, {"put_vs_log", "batch", "log", Rate},
	} {
		ours, other, text := r.find(f.scenario, "kvorum"), r.find(f.scenario, f.other), "null"
		if value := ratio(ours, other, f.metric); !math.IsNaN(value) && !ours.spoiled() && !other.spoiled() {
			text = fmt.Sprintf("%.3f", value)
		}
		fields = append(fields, fmt.Sprintf("%q:%s", f.name, text))
	}
	return "{" + strings.Join(fields, ",") + "}"
}
