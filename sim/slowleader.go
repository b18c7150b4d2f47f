package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// watchSlowLeaders begins the check "slow leader". It judges only the first fault of a run, with
// the default timeouts: other faults may keep the followers from taking over, or make them pause
// (replica/controller/SLOWLINKS.md).
func (w *Simulation) watchSlowLeaders() {
	const period, replaceWithin = 250 * time.Millisecond, 5 * time.Second
	if slices.ContainsFunc(w.Flags, func(f string) bool {
		return strings.HasPrefix(f, "--heartbeat-timeout=") && !strings.HasSuffix(f, "=1s")
	}) {
		return
	}
	slowFor := map[replica]time.Duration{}
	w.nemesis.repeat(func() time.Duration { return period }, func() {
		for _, r := range w.allReplicas() {
			if len(w.nemesis.order) != 1 || w.leaders[r.shard] != r.node || !w.isOnlySlowVoter(r) {
				delete(slowFor, r)
			} else if slowFor[r] += period; slowFor[r] == replaceWithin+period {
				w.fail("slow leader", fmt.Sprintf("%s: no other node leads %s after its link became very slow", r, replaceWithin))
			}
		}
	})
}

// isOnlySlowVoter reports whether the links of a replica have a long delay, while at least two
// other voters are up and close to each other.
func (w *Simulation) isOnlySlowVoter(r replica) bool {
	const short, long = 20 * time.Millisecond, 300 * time.Millisecond
	others := slices.DeleteFunc(w.shard(r.shard), func(n *Node) bool { return n == r.node })
	for i, a := range others {
		if !a.up || w.network.Link(r.node.host, a.host).Conditions().Delay < long {
			return false
		}
		for _, b := range others[:i] {
			if c := w.network.Link(a.host, b.host).Conditions(); c.Delay+c.Jitter > short || c.Loss > 0 {
				return false
			}
		}
	}
	return len(others) >= 2
}
