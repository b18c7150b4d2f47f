package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// These constants are odds. One seed in longIn is a long run. One seed in historyOnlyIn has no
// features, only the basic clients whose history is checked for linearizability. In one seed in
// sharedIn, the basic clients share one Go client.
const (
	longIn        = 20
	historyOnlyIn = 6
	sharedIn      = 6
)

func oneOf[T any](draw *rand.Rand, values ...T) T { return values[draw.IntN(len(values))] }

// drawDuration usually returns a short duration, because many short runs find more bugs than a few
// long ones.
func drawDuration(draw *rand.Rand) Duration {
	if draw.IntN(longIn) == 0 {
		return Duration(40 * time.Second)
	}
	return oneOf[Duration](draw, 8, 10, 12, 15) * Duration(time.Second)
}

// drawWorkload generates the workload of a seed. If the seed has features with their own clients,
// those clients send most of the operations. Otherwise the basic clients send them.
func drawWorkload(draw *rand.Rand, s *Schedule, d Defaults) Workload {
	w := Workload{Features: d.Features, ValueBytes: oneOf(draw, 64, 64, 64, 4096)}
	if w.Features == nil && draw.IntN(historyOnlyIn) > 0 {
		w.Features = drawFeatures(draw, oneOf(draw, 1, 2, 2, 3, 3))
	}
	// A lost, repeated or outdated write is noticed only when its key is read soon after, so few
	// keys are best. Some seeds have more keys to test listings and slots.
	w.Keys = max(s.Shards, oneOf(draw, 1, 2, 2, 3, 3, 4, 6, 15))
	w.Clients, w.Rate, w.Bound = defaultClients, oneOf(draw, 60., 90, 120), oneOf(draw, 0, s.Nodes, s.Nodes)
	if n := len(w.ApplicationFeatures()); n > 0 {
		w.Clients, w.Rate, w.Bound = 4, 14, oneOf(draw, 0, 0, s.Nodes)
		w.FeaturePause = oneOf[Duration](draw, 30, 45, 70) * Duration(n+1) * Duration(time.Millisecond)
	}
	w.Tick = oneOf[Duration](draw, 0, 0, 30, 60, 90) * Duration(time.Millisecond)
	if draw.IntN(sharedIn) == 0 { // an auto-batch needs several calls at the same time
		w.Shared, w.Tick, w.Clients, w.Rate = true, Duration(200*time.Millisecond), defaultClients, 40
	}
	w.Clients = cmp.Or(d.Clients, w.Clients)
	return w
}

// drawFeatures returns the names of n different random features. A feature's Weight sets how likely
// it is to be chosen.
func drawFeatures(draw *rand.Rand, n int) (names []string) {
	var weighted []string
	for _, f := range workload.Features() {
		weighted = append(weighted, slices.Repeat([]string{f.Name}, f.Weight)...)
	}
	for len(names) < n {
		if name := oneOf(draw, weighted...); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// suitFeatures gives the nodes the settings that the features need.
func (s *Schedule) suitFeatures(draw *rand.Rand) {
	if s.Workload.Has(workload.FeatureTokens) && s.Flag("secret-file") == "" {
		s.Flags = append(s.Flags, "--secret-file="+SecretFile)
	}
	if s.Workload.Has(workload.FeatureBulk) {
		s.Flags = slices.DeleteFunc(s.Flags, func(f string) bool {
			return strings.HasPrefix(f, "--batch-") || strings.HasPrefix(f, "--queue-")
		})
	}
	if s.Workload.Has(workload.FeatureEvents) && s.Flag("watch-history-bytes") == "" && draw.IntN(2) == 0 {
		s.Flags = append(s.Flags, "--watch-history-bytes=2048")
	}
	if s.Workload.Has(workload.FeatureExpiry) {
		s.Skew, s.Drift = min(s.Skew, Duration(50*time.Millisecond)), 0
	}
}

// Has reports whether the workload has the feature with this name.
func (w Workload) Has(feature string) bool { return slices.Contains(w.Features, feature) }

// ApplicationFeatures returns the features of the workload that run their own clients.
func (w Workload) ApplicationFeatures() []workload.Feature {
	return slices.DeleteFunc(workload.Features(), func(f workload.Feature) bool {
		return !f.IsApplication() || !w.Has(f.Name)
	})
}
