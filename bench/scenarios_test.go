package main

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/bench/report"
)

// The report finds sides by their names, so a new name would silently take a goal out of the table.
func TestScenariosMeasureAllGoals(t *testing.T) {
	o, err := parseOptions(nil)
	if err != nil {
		t.Fatal(err)
	}
	round := report.Round{
		Values: values{
			report.Rate:               1,
			report.Median:             1,
			report.P99:                1,
			report.ServerCPU:          1,
			report.Written:            1,
			report.Stall:              1,
			report.RefusalP99:         1,
			report.Connecting:         1,
			report.Resident:           1,
			report.Growth:             1,
			report.Restarted:          1,
			report.Anonymous:          1,
			report.AnonymousRestarted: 1,
			report.Ready:              1,
			report.Connection:         1,
			report.IdleNode:           1,
			report.BusiestIdleNode:    1,
			report.IdleManager:        1,
		},
	}
	results := report.Results{Sizes: o.sizes}
	for _, s := range o.scenarios() {
		for _, d := range s.sides {
			results.Series = append(results.Series, report.Series{
				Scenario: s.name,
				Side:     d.name(),
				Rounds:   []report.Round{round},
			})
		}
	}
	const goals = 59
	table := results.Table()
	if judged := strings.Count(table, "reached") + strings.Count(table, "missed"); judged != goals {
		t.Errorf("%d of %d goals are judged:\n%s", judged, goals, table)
	}
	if strings.Contains(results.Summary(), "null") {
		t.Error(results.Summary())
	}
}
