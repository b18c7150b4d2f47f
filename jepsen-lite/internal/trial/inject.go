package trial

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	lin "github.com/kvorum/kvorum/linearizability"
)

// InjectedFault is the result of one planned fault.
type InjectedFault struct {
	nemesis.PlannedFault
	Victims []string `json:"victims,omitempty"`
	// Role of the victims in the fault's shard when the fault was injected: leader if the leader
	// was one of them. Empty if the victims were all nodes, or the fault belongs to no shard.
	Role  nemesis.Role `json:"role,omitempty"`
	Began float64      `json:"began"` // seconds since the clients began
	Ended float64      `json:"ended"` // when the fault was healed and the victims were ready again
	Proof string       `json:"proof,omitempty"`
	// NotProved says why there is no proof that the fault took effect.
	NotProved string `json:"not_proved,omitempty"`
	// NotHealed says which part did not recover.
	NotHealed string `json:"not_healed,omitempty"`
	// Without is the longest outage during the fault, for each route to the cluster. It covers the
	// fault's shard, or all shards if the fault targets no shard.
	Without map[string]Gap `json:"without_service"`

	from, to int64 // on the history's clock
}

// shards returns the shards whose outage is measured. Empty means all.
func (s *InjectedFault) shards() []wire.Shard {
	if s.Shard < 0 {
		return nil
	}
	return []wire.Shard{wire.Shard(s.Shard)}
}

// injector carries out a schedule.
type injector struct {
	config  Config
	target  *nemesis.Target
	rec     *Recorder
	byName  map[string]nemesis.Nemesis
	running []nemesis.PlannedFault
	lastEnd time.Time // when the most recent fault ended
}

func newInjector(c Config, t *nemesis.Target, rec *Recorder) *injector {
	s := &injector{config: c, target: t, rec: rec, byName: map[string]nemesis.Nemesis{}}
	for _, n := range c.Nemeses {
		s.byName[n.Name] = n
	}
	return s
}

// run injects the faults of the schedule, and returns when all of them are over. Faults that are
// delayed for too long are skipped. If ctx ends, run may return without having healed the cluster.
func (s *injector) run(ctx context.Context) (all []InjectedFault) {
	waiting := s.config.Schedule.Faults
	over := make(chan InjectedFault)
	mayBegin, cancel := context.WithDeadline(ctx, s.rec.start.Add(s.config.Time+s.config.limits.lateFault))
	defer cancel()
	tooLate := mayBegin.Done()
	for len(waiting)+len(s.running) > 0 {
		var due <-chan time.Time // stays nil, and so blocks, while the next fault would collide with a running one
		if len(waiting) > 0 && mayBegin.Err() == nil && !s.collides(waiting[0]) {
			due = time.After(s.wait(waiting[0]))
		}
		select {
		case <-tooLate:
			waiting, tooLate = nil, nil
		case <-due:
			p := waiting[0]
			waiting = waiting[1:]
			s.running = append(s.running, p)
			go func() { over <- s.injectInTime(ctx, p) }() // run waits for it
		case done := <-over:
			s.remove(done.PlannedFault)
			s.lastEnd = time.Now()
			all = append(all, done)
		}
	}
	return all
}

// wait returns the time until p may begin, if it does not collide with another fault.
func (s *injector) wait(p nemesis.PlannedFault) time.Duration {
	planned := time.Duration(p.At) - time.Since(s.rec.start)
	if s.config.Schedule.OneAtATime && !s.lastEnd.IsZero() {
		return max(planned, nemesis.PauseBetweenSingles-time.Since(s.lastEnd))
	}
	return planned
}

func (s *injector) collides(p nemesis.PlannedFault) bool {
	if s.config.Schedule.OneAtATime {
		return len(s.running) > 0
	}
	for _, r := range s.running {
		if s.byName[p.Nemesis].Scope.Collides(s.byName[r.Nemesis].Scope) {
			return true
		}
	}
	return false
}

func (s *injector) remove(p nemesis.PlannedFault) {
	for i, r := range s.running {
		if r == p {
			s.running = append(s.running[:i:i], s.running[i+1:]...)
			return
		}
	}
}

// injectInTime is like inject, but returns soon after ctx ends even if the nemesis does not.
func (s *injector) injectInTime(ctx context.Context, p nemesis.PlannedFault) InjectedFault {
	from := s.rec.Now()
	var result InjectedFault
	err := s.config.limits.await(ctx, func(ctx context.Context) error {
		result = s.inject(ctx, p)
		return nil
	})
	if err == nil {
		return result
	}
	unfinished := InjectedFault{PlannedFault: p, NotProved: err.Error(), from: from, to: s.rec.Now()}
	s.say(&unfinished, s.byName[p.Nemesis])
	return unfinished
}

// inject injects one fault, holds it for the planned time, heals it, and returns the result.
func (s *injector) inject(ctx context.Context, p nemesis.PlannedFault) InjectedFault {
	n := s.byName[p.Nemesis]
	// Some nemeses hold and heal the fault within Inject. Add that time to the timeout, so that it
	// does not count against the time that the cluster has to recover.
	limited, cancel := context.WithTimeout(ctx, s.config.limits.recovery+n.Lasts+time.Duration(p.For))
	defer cancel()
	leader := s.leader(limited, p.Shard)
	result := InjectedFault{PlannedFault: p, from: s.rec.Now()}
	fault, err := n.Inject(limited, s.target, nemesis.Injection{
		Shard: p.Shard,
		Aim:   p.Aim,
		For:   time.Duration(p.For),
		Draw:  rand.New(rand.NewPCG(p.Draw, 1)),
	})
	if fault == nil { // nothing was broken
		result.to = s.rec.Now()
		result.NotProved = fmt.Sprint(err)
		if errors.Is(err, nemesis.ErrBroken) && ctx.Err() == nil {
			result.NotHealed = err.Error()
		}
		s.say(&result, n)
		return result
	}
	result.Victims, result.Proof, result.Role = fault.Victims, fault.Proof, s.roleOf(fault.Victims, leader)
	s.config.Say("%6.1fs %s: %s", seconds(result.from), p.Nemesis, strings.Join(fault.Victims, ", "))
	if !fault.Over {
		_ = cluster.Sleep(ctx, time.Duration(p.For)) // the fault is healed in either case
	}
	healing := s.rec.Now()
	s.heal(ctx, fault, err, &result)
	s.annotate(&result, healing)
	s.say(&result, n)
	return result
}

// heal ends the fault. It records whether the fault took effect and whether all parts recovered.
// injecting is the error of the injection.
func (s *injector) heal(ctx context.Context, fault *nemesis.Fault, injecting error, result *InjectedFault) {
	limited, cancel := context.WithTimeout(ctx, s.config.limits.recovery)
	defer cancel()
	proof, healing := fault.Heal(limited)
	result.to = s.rec.Now()
	if proof != "" {
		result.Proof = strings.TrimPrefix(result.Proof+"; "+proof, "; ")
	}
	notProved, notHealed := injecting, healing
	switch {
	case errors.Is(injecting, nemesis.ErrBroken) && ctx.Err() == nil:
		notProved, notHealed = nil, errors.Join(injecting, healing)
	case errors.Is(healing, nemesis.ErrNoProof), ctx.Err() != nil:
		notProved, notHealed = errors.Join(injecting, healing), nil
	}
	if notProved == nil && result.Proof == "" {
		notProved = nemesis.ErrNoProof
	}
	if notProved != nil {
		result.NotProved = notProved.Error()
	}
	if notHealed != nil {
		result.NotHealed = notHealed.Error()
	}
}

// leader returns the id of a shard's leader before the fault, or "" if there is no such shard or no
// leader was found.
func (s *injector) leader(ctx context.Context, shard int) string {
	if shard < 0 {
		return ""
	}
	n, err := s.target.Leader(ctx, shard)
	if err != nil {
		return ""
	}
	return n.ID()
}

func (s *injector) roleOf(victims []string, leader string) nemesis.Role {
	switch {
	case leader == "" || len(victims) == s.config.Nodes:
		return nemesis.Either
	case slices.Contains(victims, leader):
		return nemesis.Leader
	}
	return nemesis.Follower
}

// annotate records in the history and the trace viewer that the fault was active on its victims,
// from its injection until the time healing.
func (s *injector) annotate(result *InjectedFault, healing int64) {
	ends := s.rec.viewer.Fault(result.from, result.Nemesis, s.byName[result.Nemesis].Does,
		strings.Join(result.Victims, ", "))
	ends(healing)
	for _, victim := range result.Victims {
		s.rec.annotate(lin.Annotation{
			Kind:  "fault",
			Text:  result.Nemesis,
			Node:  victim,
			Start: result.from,
			End:   healing,
		})
	}
}

func (s *injector) say(result *InjectedFault, n nemesis.Nemesis) {
	result.Began, result.Ended = milli(seconds(result.from)), milli(seconds(result.to))
	switch {
	case result.NotHealed != "":
		s.config.Say("%6.1fs %s: NOT HEALED: %s", seconds(result.to), n.Name, result.NotHealed)
	case result.NotProved != "":
		s.config.Say("%6.1fs %s: NOT PROVED: %s", seconds(result.to), n.Name, result.NotProved)
	default:
		s.config.Say("%6.1fs %s over: %s", seconds(result.to), n.Name, result.Proof)
	}
}

func seconds(nanoseconds int64) float64 { return time.Duration(nanoseconds).Seconds() }
