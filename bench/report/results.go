// Package report turns measurements into tables, plots and one line of JSON.
package report

import (
	"math"
	"slices"
)

// Metric names a number that was measured, with its unit.
type Metric string

// The metrics. ServerCPU, GeneratorCPU and Written are per operation. A megabyte has 2^20 bytes.
const (
	Rate         Metric = "operations_per_s"
	WriterRate   Metric = "puts_beside_per_s"
	Median       Metric = "median_ms"
	P99          Metric = "p99_ms"
	Slowest      Metric = "slowest_ms"
	Written      Metric = "written_kb" // to disk, by the machine
	ServerCPU    Metric = "servers_cpu_us"
	GeneratorCPU Metric = "generator_cpu_us"
	Idle         Metric = "idle_percent"   // of the machine
	Others       Metric = "others_percent" // of the machine: neither idle, servers nor generator
	Refused      Metric = "refused_requests"
	RefusalP99   Metric = "refusal_p99_ms"
	Connecting   Metric = "connecting_s" // until each client has ended its first request
	Window       Metric = "window_s"
	Resident     Metric = "resident_mb" // of the largest node
	Restarted    Metric = "resident_after_restart_mb"
	Growth       Metric = "resident_growth_percent" // see Series.ResidentGrowth
	// Anonymous and AnonymousRestarted are Resident and Restarted without memory-mapped files.
	Anonymous          Metric = "anonymous_mb"
	AnonymousRestarted Metric = "anonymous_after_restart_mb"
	Loading            Metric = "loading_s"
	Stall              Metric = "stall_s" // the slowest request while keys were loaded
	Ready              Metric = "ready_s"
	Connection         Metric = "connection_kb"
	// These metrics are CPU time per second in an idle cluster. IdleNode is the median and
	// BusiestIdleNode the maximum over the nodes that do not lead shard 0. IdleManager is the value
	// of the node that leads shard 0.
	IdleNode        Metric = "idle_node_ms"
	BusiestIdleNode Metric = "busiest_idle_node_ms"
	IdleManager     Metric = "idle_leader_of_shard_0_ms"
)

// Round is one measurement.
type Round struct {
	Values map[Metric]float64 `json:"values"`
	Errors map[string]int     `json:"errors,omitempty"`
}

// Series is the rounds of one side of a scenario. Rounds of two sides with the same index were
// measured shortly after each other.
type Series struct {
	Scenario string  `json:"scenario"`
	Side     string  `json:"side"`
	Rounds   []Round `json:"rounds"`
}

// Results is all that a run has measured.
type Results struct {
	Setup  string   `json:"setup"` // machine and settings, in words
	Sizes  Sizes    `json:"sizes"`
	Series []Series `json:"series"`
	Failed []string `json:"failed,omitempty"` // scenarios, with the reason; they have no series
}

// Sizes are those settings that goals depend on.
type Sizes struct {
	ManyKeys        int `json:"many_keys"`
	ManyClients     int `json:"many_clients"`
	IdleConnections int `json:"idle_connections"`
}

// FullSizes returns the sizes that the goals are meant for.
func FullSizes() Sizes { return Sizes{1_000_000, 12_000, 10_000} }

func (r *Results) find(scenario, side string) Series {
	for _, s := range r.Series {
		if s.Scenario == scenario && s.Side == side {
			return s
		}
	}
	return Series{}
}

func (s Series) values(m Metric) (list []float64) {
	for _, round := range s.Rounds {
		if value, measured := round.Values[m]; measured {
			list = append(list, value)
		}
	}
	return list
}

func (s Series) median(m Metric) float64 { return median(s.values(m)) }

// ResidentGrowth returns by how many percent the peak of Resident is higher in the last third of
// the rounds than in the earlier rounds. It compares peaks, because the resident memory rises and
// falls by a fifth between two snapshots.
func (s Series) ResidentGrowth() float64 {
	resident := s.values(Resident)
	late := len(resident) * 2 / 3
	return 100 * (slices.Max(resident[late:])/slices.Max(resident[:late]) - 1)
}

func (s Series) errors() map[string]int {
	all := map[string]int{}
	for _, round := range s.Rounds {
		for kind, count := range round.Errors {
			all[kind] += count
		}
	}
	return all
}

// ratio returns the median of the ratios a/b of the individual rounds. Dividing round by round
// means that a temporary slowdown of the machine affects both sides of a ratio. The result is NaN
// if a side was not measured.
func ratio(a, b Series, m Metric) float64 {
	var ratios []float64
	for i := range min(len(a.Rounds), len(b.Rounds)) {
		if value, measured := a.Rounds[i].Values[m]; measured && b.Rounds[i].Values[m] > 0 {
			ratios = append(ratios, value/b.Rounds[i].Values[m])
		}
	}
	return median(ratios)
}

// median returns the median of list, or NaN if list is empty.
func median(list []float64) float64 {
	if len(list) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(list))
	return (sorted[(len(list)-1)/2] + sorted[len(list)/2]) / 2
}

func sum(list []float64) (total float64) {
	for _, value := range list {
		total += value
	}
	return total
}
