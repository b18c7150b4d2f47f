//go:build integration

package sim

import (
	"testing"

	"github.com/kvorum/kvorum/sim/schedule"
)

// TestFaultWithoutEffectIsNotCounted: a fault that was active but changed nothing does not count.
func TestFaultWithoutEffectIsNotCounted(t *testing.T) {
	one := []string{"n2"}
	const at = schedule.Duration(begin)
	for id, f := range map[string]schedule.Fault{
		"bandwidth": {Nodes: one, At: at, For: 3 * second, Bytes: 1 << 40},
		"starve":    {Nodes: one, At: at, For: 3 * second, Amount: 1e-12, Mode: "newest"},
	} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			f.ID = id
			p := probe(t, f)
			want(t, p.nemesis.fired[id] == 0, "%d times", p.nemesis.fired[id])
			p.healthy()
			p.plain()
		})
	}
}
