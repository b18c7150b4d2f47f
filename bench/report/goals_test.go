package report

import (
	"encoding/json"
	"strings"
	"testing"
)

func series(scenario, side string, m Metric, values ...float64) Series {
	s := Series{Scenario: scenario, Side: side}
	for _, value := range values {
		s.Rounds = append(s.Rounds, Round{Values: map[Metric]float64{m: value}})
	}
	return s
}

func puts(side string, rates ...float64) Series { return series("put-64", side, Rate, rates...) }

func withError(s Series) Series {
	s.Rounds[0].Errors = map[string]int{"EOF": 1}
	return s
}

func TestTableSaysWhichGoalsAreReached(t *testing.T) {
	for want, measured := range map[string][]Series{
		"| 5,000/s | 12,300/s | 9,880/s (0.80 ×) | 2.47 × etcd | ≥ 2 × | reached |": {
			puts("etcd", 5000), puts("kvorum", 12345), puts("secure", 9876),
		},
		// The ratio of the medians would be 2.25.
		"| 1.50 × etcd | ≥ 2 × | **missed** |": {puts("etcd", 10, 20, 30), puts("kvorum", 15, 90, 45)},
		"| 3.00 × etcd | ≥ 2 × | **errors** |": {puts("etcd", 1), withError(puts("kvorum", 3))},
		"| 4.00 × etcd | ≥ 2 × | **errors** |": {withError(puts("etcd", 1)), puts("kvorum", 4)},
		"| not judged: the host was busy |": {
			puts("etcd", 1),
			{Scenario: "put-64", Side: "kvorum", Rounds: []Round{{Values: map[Metric]float64{Rate: 3, Others: 70}}}},
		},
		"| ≥ 2 × | not judged |": {puts("kvorum", 3)},
		"| 0.60 × etcd | ≤ 0.5 × | **missed** |": {
			series("put-64", "etcd", ServerCPU, 10), series("put-64", "kvorum", ServerCPU, 6),
		},
		"| ≤ 277 MB | **missed** |": {
			series("memory", "redis", Resident, 200), series("memory", "kvorum", Resident, 301),
		},
		"| 190 ms | 64.0 ms |  | 0.34 × etcd | ≤ 75.0 ms | reached |": {
			series("regions", "etcd", Median, 62),
			series("regions", "etcd-get-follower", Median, 190),
			series("regions", "kvorum-get-follower", Median, 64),
		},
		"| 1.50 × 3 nodes (100/s) | ≥ 2 × | **missed** |": {
			series("nodes", "kvorum-get-forwarded-3", Rate, 100), series("nodes", "kvorum-get-forwarded-9", Rate, 150),
		},
		"| ≤ 20.0 KB | not judged |": {series("idle", "kvorum", Connection, 5)},
		"| 0.70 × peak (100/s) |": {
			series("overload", "kvorum-1", Rate, 100),
			series("overload", "kvorum-2", Rate, 80),
			series("overload", "kvorum", Rate, 70),
		},
	} {
		r := Results{Series: measured, Sizes: Sizes{ManyKeys: 1_000_000, IdleConnections: 500}}
		if !strings.Contains(r.Table(), want) {
			t.Errorf("no %q in\n%s", want, r.Table())
		}
	}
}

func TestSummaryHasNoRatioWithErrors(t *testing.T) {
	r := Results{Series: []Series{puts("etcd", 2), puts("kvorum", 3), puts("kvorum-default", 5),
		series("put-1", "etcd", Rate, 1), withError(series("put-1", "kvorum", Rate, 9))}}
	var got map[string]any
	err := json.Unmarshal([]byte(r.Summary()), &got)
	if err != nil || got["put_64"] != 1.5 || got["put_64_default"] != 2.5 || got["put_1"] != nil ||
		got["cpu_put"] != nil {
		t.Errorf("%s: %v", r.Summary(), err)
	}
}
