package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

func pauses() []Nemesis {
	const lasts = time.Second
	return []Nemesis{
		{
			Name:   "pause-one",
			Family: "pause",
			Does:   "SIGSTOP of a random node, and SIGCONT later",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Follower},
			Inject: pause(anyNode),
		},
		{
			Name:   "pause-leader",
			Family: "pause",
			Does:   "SIGSTOP of a shard's leader: when it continues, it may still believe that it leads",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Leader},
			Inject: pause(leader),
		},
		{
			Name:   "pause-majority",
			Family: "pause",
			Does:   "SIGSTOP of a majority of a shard",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: pause(majority),
		},
		{
			Name:   "pause-brief",
			Family: "pause",
			Does: "SIGSTOP of a shard's leader until another node leads, again and again: " +
				"clients that wait for the old leader still get its replies",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  3 * time.Second,
			Inject: pauseBriefly,
		},
	}
}

// newLeaderAloneFor is how long the old leader stays paused after a new leader was elected. During
// this time the new leader accepts writes that the old leader does not know. The time is short
// because the clients that wait for the old leader soon give up, and the test needs their reads,
// which the old leader might answer with stale data.
const newLeaderAloneFor = 100 * time.Millisecond

// pauseBriefly pauses the shard's leader until another node leads, and repeats this for the time of
// the fault.
func pauseBriefly(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	s := &Fault{Over: true, Heal: func(ctx context.Context) (string, error) {
		var errs []error
		for _, n := range t.Nodes {
			// After an error, a node may still be paused.
			if n.Paused() == nil {
				errs = append(errs, n.Resume(ctx))
			}
		}
		return "", errors.Join(append(errs, waitReady(ctx, t.Nodes))...)
	}}
	var proofs []string
	for start := time.Now(); time.Since(start) < b.For; {
		old, err := t.Leader(ctx, b.Shard)
		if err != nil {
			return s, err
		}
		proof, err := old.Pause(ctx)
		if err != nil {
			return s, err
		}
		next, err := t.Leader(ctx, b.Shard) // only asks running nodes
		wait(newLeaderAloneFor, ctx.Done())
		_, goingOn := resumeAll(ctx, []Node{old})
		if err = errors.Join(err, goingOn); err != nil {
			return s, err
		}
		if !slices.Contains(s.Victims, old.ID()) {
			s.Victims = append(s.Victims, old.ID())
		}
		proofs = append(proofs, proof+" until "+next.ID()+" led")
	}
	s.Proof = strings.Join(proofs, "; ")
	return s, nil
}

func pause(choose victimChooser) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, err
		}
		proof, err := onAllNodes(victims, func(n Node) (string, error) { return n.Pause(ctx) })
		return &Fault{Victims: ids(victims), Proof: proof, Heal: func(ctx context.Context) (string, error) {
			proof, err := resumeAll(ctx, victims)
			return proof, errors.Join(err, waitReady(ctx, victims))
		}}, err
	}
}

// resumeAll resumes paused nodes. It first checks that they were still paused.
func resumeAll(ctx context.Context, victims []Node) (string, error) {
	var errs []error
	for _, n := range victims {
		if err := n.Paused(); err != nil {
			errs = append(errs, fmt.Errorf("%w: %w", ErrNoProof, err))
		}
		errs = append(errs, n.Resume(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return "", err
	}
	return "still stopped at the end", nil
}

// wait waits for d. It reports whether stop ended it early.
func wait(d time.Duration, stop <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-stop:
		return true
	case <-timer.C:
		return false
	}
}

// A slow node runs for 10 of every 100 ms.
const (
	stoppedFor = 90 * time.Millisecond
	runsFor    = 10 * time.Millisecond
	leastStill = 0.6 // minimum fraction of the time that the node must be stopped to count as slow
)

func slowness() []Nemesis {
	return []Nemesis{
		{
			Name:   "slow-one",
			Family: "slow",
			Does: "a random node gets a tenth of its CPU time (SIGSTOP and SIGCONT, ten times a second; " +
				"a container gets less, by a quota)",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  time.Second,
			Single: []Role{Follower},
			Inject: slow(anyNode),
		},
		{
			Name:   "slow-leader",
			Family: "slow",
			Does:   "a shard's leader gets a tenth of its CPU time",
			Needs:  []Requirement{Linux},
			Scope:  AtNodes,
			Lasts:  time.Second,
			Single: []Role{Leader},
			Inject: slow(leader),
		},
	}
}

// slow returns an Inject function that takes CPU time from the victims until the fault is healed.
// It uses the target's Throttle if there is one. Otherwise it pauses and resumes the victims
// repeatedly, and the proof is the fraction of the time for which they were stopped.
func slow(choose victimChooser) func(context.Context, *Target, Injection) (*Fault, error) {
	throttled := networkFault(func(ctx context.Context, t *Target, b Injection) (NetworkFault, []string, error) {
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, nil, err
		}
		o, err := t.Throttle(ctx, victims[0].ID())
		return o, ids(victims), err
	})
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		if t.Throttle != nil {
			return throttled(ctx, t, b)
		}
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, err
		}
		stop, done := make(chan struct{}), make(chan struct{})
		var still float64
		go func() { // Heal ends this goroutine and waits for it
			defer close(done)
			still, err = pauseRepeatedly(victims, stop)
		}()
		return &Fault{Victims: ids(victims), Heal: func(ctx context.Context) (string, error) {
			close(stop)
			<-done
			if err == nil && still < leastStill {
				err = fmt.Errorf("%w: %s stood still for only %.0f %% of the time",
					ErrNoProof, strings.Join(ids(victims), " and "), 100*still)
			}
			return fmt.Sprintf("stood still for %.0f %% of the time",
				100*still), errors.Join(err, waitReady(ctx, victims))
		}}, nil
	}
}

// pauseRepeatedly pauses and resumes the victims until stop is closed. It returns the fraction of
// the time for which they were stopped.
func pauseRepeatedly(victims []Node, stop <-chan struct{}) (float64, error) {
	ctx := context.Background() // a stopped node must be resumed even after an interrupt
	var still time.Duration
	for start := time.Now(); ; {
		if _, err := onAllNodes(victims, func(n Node) (string, error) { return n.Pause(ctx) }); err != nil {
			_, more := resumeAll(ctx, victims)
			return 0, errors.Join(err, more)
		}
		stopped := time.Now()
		ended := wait(stoppedFor, stop)
		_, err := resumeAll(ctx, victims)
		still += time.Since(stopped)
		if ended = wait(runsFor, stop) || ended; ended || err != nil {
			return float64(still) / float64(time.Since(start)), err
		}
	}
}
