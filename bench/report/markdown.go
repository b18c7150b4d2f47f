package report

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Write puts table.md, details.md, results.json and the plots into a directory that exists.
func (r *Results) Write(directory string) error {
	raw, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	for name, content := range map[string]string{
		"results.json": string(raw) + "\n", "table.md": r.Table(), "details.md": r.Details(),
		"throughput.svg": r.plot(againstEtcd("Operations a second (more is better)", Rate)),
		"p99.svg":        r.plot(againstEtcd("Latency, 99th percentile (less is better)", P99)),
		"cpu.svg":        r.plot(againstEtcd("CPU time of all servers for one operation (less is better)", ServerCPU)),
		"regions.svg":    r.plot(acrossRegions()), "nodes.svg": r.plot(withMoreNodes()),
	} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Table returns the goals and what was measured for them, in Markdown.
func (r *Results) Table() string {
	text := r.Setup + "\n" + r.section("default settings (3 shards)", r.defaultRows()) +
		r.section("1 shard", slices.Concat(speedRows(), r.sizeRows(), keyRows())) +
		r.section("many shards", manyShardsRows()) +
		r.section("safe retries, 256 goroutines share one Go client", retryRows()) +
		r.section("60 ms between nodes, 1 shard", regionRows()) +
		r.section("9 nodes, each with 12 % of a core", nodeRows()) +
		r.section("30 nodes with 60 shards, idle: CPU time in a second", largeClusterRows())
	for _, failure := range r.Failed {
		text += "\n**Failed:** " + failure + "\n"
	}
	return text
}

// section returns a table of those rows for which kvorum was measured.
func (r *Results) section(title string, rows []row) (text string) {
	for _, w := range rows {
		ours, secure, other := r.column(w, "kvorum"), r.column(w, "secure"), r.find(w.scenario, w.against.side)
		if len(ours.values(w.metric)) == 0 {
			continue
		}
		secureCell, ratioCell := secure.cell(w.metric), ""
		if secureCell != "" {
			secureCell += fmt.Sprintf(" (%.2f ×)", ratio(secure, ours, w.metric))
		}
		if value := ratio(ours, other, w.metric); !math.IsNaN(value) {
			ratioCell = fmt.Sprintf("%.2f × %s", value, w.against.title)
			if w.against.title != etcd.title {
				ratioCell += " (" + other.cell(w.metric) + ")"
			}
		}
		text += line(w.title, r.etcdColumn(w).cell(w.metric), ours.cell(w.metric), secureCell, ratioCell,
			w.goalCell(), r.verdict(w))
	}
	if text == "" {
		return ""
	}
	return "\n" + header(title, "etcd", "kvorum", "with TLS and token", "ratio", "goal", "result") + text
}

func (s Series) cell(m Metric) string {
	text := m.Format(s.median(m))
	if text != "" && s.spoiled() {
		text += " with errors"
	}
	return text
}

func (w row) goalCell() string {
	switch {
	case w.goal.bound == 0:
		return ""
	case w.goal.absolute:
		return "≤ " + w.metric.Format(w.goal.bound)
	case w.goal.atMost:
		return fmt.Sprintf("≤ %g ×", w.goal.bound)
	}
	return fmt.Sprintf("≥ %g ×", w.goal.bound)
}

// Details returns a line in Markdown for each side that was put under load.
func (r *Results) Details() string {
	text := header("scenario", "side", "rate", "least, mean, most", "× kvorum", "median", "p99", "slowest", "written",
		"servers' CPU", "generator's CPU", "idle", "others", "refused", "errors")
	for _, s := range r.Series {
		rates := s.values(Rate)
		if len(rates) == 0 {
			continue
		}
		spread := number(slices.Min(rates)) + "; " + number(sum(rates)/float64(len(rates))) + "; " +
			number(slices.Max(rates))
		cells := []string{
			s.Scenario,
			s.Side,
			Rate.Format(median(rates)),
			spread,
			number(ratio(s, r.find(s.Scenario, "kvorum"), Rate)),
		}
		for _, m := range []Metric{Median, P99, Slowest, Written, ServerCPU, GeneratorCPU, Idle, Others} {
			cells = append(cells, m.Format(s.median(m)))
		}
		text += line(append(cells, whole(int(sum(s.values(Refused)))), listErrors(s.errors()))...)
	}
	return text
}

// String returns the main values of a round on one line.
func (r Round) String() string {
	var parts []string
	for _, v := range []struct {
		label  string
		metric Metric
	}{
		{"", Rate},
		{"median ", Median},
		{"p99 ", P99},
		{"servers ", ServerCPU},
		{"generator ", GeneratorCPU},
		{"others ", Others},
		{"refused ", Refused},
		{"", Resident},
		{"restarted ", Restarted},
		{"ready after ", Ready},
		{"loaded in ", Loading},
		{"stall ", Stall},
		{"connected after ", Connecting},
		{"each connection ", Connection},
		{"idle node ", IdleNode},
		{"at most ", BusiestIdleNode},
		{"leader of shard 0 ", IdleManager},
	} {
		if value, measured := r.Values[v.metric]; measured {
			parts = append(parts, v.label+v.metric.Format(value))
		}
	}
	if len(r.Errors) > 0 {
		parts = append(parts, "ERRORS "+listErrors(r.Errors))
	}
	return strings.Join(parts, ", ")
}

func listErrors(counts map[string]int) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d × %s", counts[kind], kind))
	}
	return strings.Join(parts, "; ")
}

func line(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func header(cells ...string) string {
	return line(cells...) + strings.Repeat("|---", len(cells)) + "|\n"
}

// Format returns the value with three digits and its unit; "" for NaN.
func (m Metric) Format(value float64) string {
	switch {
	case math.IsNaN(value):
		return ""
	case m == Rate:
		return number(value) + "/s"
	case m == Refused:
		return whole(int(value))
	case m == Idle || m == Others || m == Growth:
		return fmt.Sprintf("%.0f %%", value)
	}
	units := map[Metric]string{"s": "s", "ms": "ms", "us": "µs", "mb": "MB", "kb": "KB"}
	return number(value) + " " + units[m[strings.LastIndexByte(string(m), '_')+1:]]
}

func number(value float64) string {
	switch {
	case math.IsNaN(value):
		return ""
	case value < 10:
		return fmt.Sprintf("%.2f", value)
	case value < 100:
		return fmt.Sprintf("%.1f", value)
	}
	step := math.Pow10(int(math.Log10(value)) - 2)
	return whole(int(math.Round(value/step) * step))
}

func whole(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", whole(n/1000), n%1000)
}
