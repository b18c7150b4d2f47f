package diagnosis

import (
	"maps"
	"testing"
	"time"
)

func TestAgesCountOnlyWhatWasSeenWithoutABreak(t *testing.T) {
	var ages Ages
	for _, step := range []struct {
		second int64
		ids    []string
		want   map[string]float64
	}{
		{0, []string{"a"}, map[string]float64{"a": 0}},
		{5, []string{"a", "b"}, map[string]float64{"a": 5, "b": 0}},
		{10, []string{"b"}, map[string]float64{"b": 5}},
		{15, []string{"a", "b"}, map[string]float64{"a": 0, "b": 10}},
		{100, []string{"b"}, map[string]float64{"b": 0}},
	} {
		ages.Note(step.ids, time.Unix(step.second, 0))
		if got := ages.Seconds(); !maps.Equal(got, step.want) {
			t.Errorf("at %d s: %v, want %v", step.second, got, step.want)
		}
	}
}
