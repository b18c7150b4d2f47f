package faults

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// CheckSchedule returns an error if a schedule cannot be simulated, or if a part of it would have
// no effect. For example, a fault with a wrong node name would do nothing, and the run would
// wrongly look good.
func CheckSchedule(s *schedule.Schedule) error {
	switch {
	case s.Shards < 1 || s.Nodes < 1:
		return fmt.Errorf("schedule: %d shards on %d nodes: at least 1 of both is needed", s.Shards, s.Nodes)
	case s.Spares < 0 || (s.Spares > 0 && s.Nodes < 2):
		return fmt.Errorf("schedule: %d spare nodes and %d others: of a single node, the log is not known",
			s.Spares, s.Nodes)
	case len(s.Quotas) > s.Nodes+s.Spares:
		return fmt.Errorf("schedule: %d quotas for %d nodes", len(s.Quotas), s.Nodes+s.Spares)
	case time.Duration(s.Duration) < shortest:
		return fmt.Errorf("schedule: duration %s: the nodes take %s to start", s.Duration, shortest)
	case s.Shortage && (s.Nodes < 2 || s.Flag("slot-function") == "hash"):
		return errors.New("schedule: shortage needs at least 2 nodes, and the slot function last-byte")
	case s.Drift < 0 || s.Drift > cluster.MaxDrift:
		return fmt.Errorf("schedule: drift %v is not between 0 and %v", s.Drift, cluster.MaxDrift)
	case min(s.Workload.Clients, s.Workload.Bound, s.Workload.Keys, s.Workload.Operations, s.Workload.ValueBytes) < 0 ||
		s.Workload.Rate < 0:
		return fmt.Errorf("schedule: workload: a number is negative")
	}
	if _, err := workload.FeaturesNamed(s.Workload.Features); err != nil {
		return fmt.Errorf("schedule: workload: %w", err)
	}
	secret := "--secret-file=" + schedule.SecretFile
	if s.Workload.Has(workload.FeatureTokens) && !slices.Contains(s.Flags, secret) {
		return fmt.Errorf("schedule: workload: the feature %s needs the flag %s", workload.FeatureTokens, secret)
	}
	if err := checkVoters(s); err != nil {
		return fmt.Errorf("schedule: %w", err)
	}
	for i := range s.Faults {
		if err := checkFault(s, &s.Faults[i]); err != nil {
			return fmt.Errorf("schedule: fault %d, %s: %w", i+1, s.Faults[i].ID, err)
		}
	}
	return nil
}

func checkVoters(s *schedule.Schedule) error {
	voting := s.Nodes
	for i := range s.Nodes {
		if s.IsNonVoting(schedule.NodeName(i)) {
			voting--
		}
	}
	if i := slices.IndexFunc(s.NonVoting, func(name string) bool { return !isNode(s, name) }); i >= 0 {
		return fmt.Errorf("non_voting: there is no node %q", s.NonVoting[i])
	}
	if s.Nodes > 1 && min(voting, s.Replicas()) < 2 {
		return errors.New("each shard would have a single voter, whose log is not known")
	}
	return nil
}

// shortest is the minimum duration of a run. All nodes start within this time.
const shortest = 100 * time.Millisecond

func checkFault(s *schedule.Schedule, f *schedule.Fault) error {
	if _, ok := classes()[f.ID]; !ok {
		return fmt.Errorf("there is no fault %q: kvsim faults lists them all", f.ID)
	}
	if slices.Contains([]string{"clock-drift", "clock-wobble"}, f.ID) && f.Amount <= 0 {
		return fmt.Errorf("amount %v: this is the speed of the clocks and must be above 0", f.Amount)
	}
	if (f.ID == lateMessage || f.ID == lostMessage) && len(steps.Messages(f.Mode)) == 0 {
		return fmt.Errorf("mode %q is no protocol and no step with a message: kvsim probes lists the steps", f.Mode)
	}
	if f.ID == lostMessage && (f.Amount < 0 || f.Amount > 1) {
		return fmt.Errorf("amount %v: this is a share, from 0 to 1", f.Amount)
	}
	if f.ID == cluster.SetReplicas && !slices.Contains([]string{"3", "5", "7"}, f.Mode) {
		return fmt.Errorf("mode %q: give 3, 5 or 7; of a single voter, the log is not known", f.Mode)
	}
	if classes()[f.ID].tier == Shortage {
		if err := checkShortage(s, f); err != nil {
			return err
		}
	}
	for _, name := range f.Nodes {
		if err := checkNodes(s, name); err != nil {
			return err
		}
	}
	for e := f.On; e != nil; e = e.Then {
		if e.Node != "" && !isNode(s, e.Node) {
			return fmt.Errorf("on: there is no node %q", e.Node)
		}
		if e.Shard != nil && (*e.Shard < 0 || *e.Shard >= mostShards(s)) {
			return fmt.Errorf("on: there is no shard %d", *e.Shard)
		}
		if err := checkEvent(e); err != nil {
			return fmt.Errorf("on: %w", err)
		}
	}
	return nil
}

// checkNodes returns an error unless name is a valid name for a fault's nodes. See
// injection.resolve.
func checkNodes(s *schedule.Schedule, name string) error {
	role, rest, found := strings.Cut(name, ":")
	shard, err := strconv.Atoi(rest)
	switch {
	case name == "all" || (!found && isNode(s, name)) || steps.IsRole(name):
		return nil
	case !found || !slices.Contains([]string{"leader", "follower", "shard"}, role):
		return fmt.Errorf("nodes: %q is neither a node such as n1 nor all, leader:0, follower:0, shard:0 or a role",
			name)
	case rest == eventShard || rest == busyShard || rest == newestShard:
		return nil
	case err != nil || shard < 0 || shard >= mostShards(s):
		return fmt.Errorf("nodes: %q: the shards are numbered from 0 to %d", name, mostShards(s)-1)
	}
	return nil
}

// mostShards is the number of shards if every split succeeds.
func mostShards(s *schedule.Schedule) int {
	shards := s.Shards
	for i := range s.Faults {
		if s.Faults[i].ID == "split" {
			shards += 1 + s.Faults[i].Again
		}
	}
	return shards
}

// isNode reports whether name is the name of one of the schedule's nodes (n1, n2, ...) or of its
// router.
func isNode(s *schedule.Schedule, name string) bool {
	for i := range s.Nodes + s.Spares {
		if name == schedule.NodeName(i) {
			return true
		}
	}
	return s.Router && name == cluster.RouterName
}

func checkEvent(e *schedule.Event) error {
	kinds := []string{cluster.OnLog, cluster.OnWire, cluster.OnStep, cluster.AnyDiskCall}
	for _, k := range disk.Kinds() {
		kinds = append(kinds, k.String())
	}
	switch step, isStep := steps.Named(e.Match); {
	case e.Kind == cluster.OnStep && !isStep:
		return fmt.Errorf("there is no step %q: kvsim probes lists them", e.Match)
	case !slices.Contains(kinds, e.Kind) && !vm.IsFunction(e.Kind):
		return fmt.Errorf("there is no event %q: use one of %s, or a system call such as fd_write",
			e.Kind, strings.Join(kinds, ", "))
	case e.Hold < 0 || (e.Hold > 0 && (e.Kind != cluster.OnStep || !step.IsMessage)):
		return fmt.Errorf("hold %s: it must be positive, and needs a step with a message", time.Duration(e.Hold))
	case e.Count < 0:
		return fmt.Errorf("count %d: events are counted from 1", e.Count)
	case e.Kind == cluster.OnWire &&
		!slices.ContainsFunc(tap.MessageEvents(), func(event string) bool { return strings.Contains(event, e.Match) }):
		return fmt.Errorf("match %q: no Raft message has this text; use one of: %s",
			e.Match, strings.Join(tap.MessageEvents(), "; "))
	}
	return nil
}
