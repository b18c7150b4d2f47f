package oracles

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// watchSlowLeaders starts the oracle "slow leader". The oracle applies only to the first fault of a
// run, and only with the default heartbeat timeout. Other faults could keep the followers from
// taking over, or make them pause their check for a slow leader (see
// replica/controller/SLOWLINKS.md).
func (ch *Checker) watchSlowLeaders() {
	const period, replaceWithin = 250 * time.Millisecond, 5 * time.Second
	if slices.ContainsFunc(ch.Schedule.Flags, func(f string) bool {
		return strings.HasPrefix(f, "--heartbeat-timeout=") && !strings.HasSuffix(f, "=1s")
	}) {
		return
	}
	slowFor := map[cluster.Replica]time.Duration{}
	ch.Timeline.Repeat(func() time.Duration { return period }, func() {
		for _, r := range ch.Topology.AllReplicas() {
			if len(ch.nemesis.Order) != 1 || ch.Topology.Leaders[r.Shard] != r.Node || !ch.isOnlySlowVoter(r) {
				delete(slowFor, r)
			} else if slowFor[r] += period; slowFor[r] == replaceWithin+period {
				ch.Journal.Fail("slow leader",
					fmt.Sprintf("%s: no other node leads %s after its link became very slow", r, replaceWithin))
			}
		}
	})
}

// isOnlySlowVoter reports whether the links from replica r to the other voters have a long delay,
// while there are at least two other voters, all of them up and with fast links to each other.
func (ch *Checker) isOnlySlowVoter(r cluster.Replica) bool {
	const short, long = 20 * time.Millisecond, 300 * time.Millisecond
	others := slices.DeleteFunc(ch.Topology.Voters(r.Shard), func(n *cluster.Node) bool { return n == r.Node })
	for i, a := range others {
		if !a.Up || ch.Network.Link(r.Node.Host, a.Host).Conditions().Delay < long {
			return false
		}
		for _, b := range others[:i] {
			if c := ch.Network.Link(a.Host, b.Host).Conditions(); c.Delay+c.Jitter > short || c.Loss > 0 {
				return false
			}
		}
	}
	return len(others) >= 2
}

// stepDownWithin is the time in which a leader must step down after it has lost contact with a
// majority. Its lease is at most 1 s (see its flags), and Raft checks it at least that often.
const stepDownWithin = 4 * time.Second

// watchStepDown begins the check "step down", which looks at every node four times a second.
func (ch *Checker) watchStepDown() {
	alone := map[cluster.Replica]timeline.Time{} // when the replica lost contact
	ch.Timeline.Repeat(func() time.Duration { return 250 * time.Millisecond }, func() {
		now := ch.Timeline.Now()
		for _, r := range ch.Topology.AllReplicas() {
			if n := r.Node; !n.Up || !n.Leads[r.Shard] || ch.Rules.IsDisturbed(n) || !ch.cutOff(r) {
				delete(alone, r)
				continue
			}
			since, known := alone[r]
			switch {
			case !known:
				alone[r] = now
			case now.Sub(since) > stepDownWithin:
				ch.Journal.Fail("step down", fmt.Sprintf(
					"%s still leads shard %d %s after it was cut off from a majority of it",
					r.Node.Name, r.Shard, now.Sub(since)))
				delete(alone, r)
			}
		}
	})
}

// cutOff reports whether the replica can exchange messages only with a minority of its shard.
func (ch *Checker) cutOff(r cluster.Replica) bool {
	heard, n := 1, r.Node
	list := ch.Topology.Voters(r.Shard)
	for _, other := range list {
		if other != n && other.Up && !ch.Network.Link(n.Host, other.Host).Conditions().Cut &&
			!ch.Network.Link(other.Host, n.Host).Conditions().Cut {
			heard++
		}
	}
	return heard <= len(list)/2
}
