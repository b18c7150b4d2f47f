package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A slow node runs for 10 of every 100 ms.
const (
	stoppedFor = 90 * time.Millisecond
	runsFor    = 10 * time.Millisecond
	leastStill = 0.6 // minimum share of time that it must be stopped to count as slow
)

func slowness() []Nemesis {
	return []Nemesis{
		{Name: "slow-one", Family: "slow", Does: "a random node gets a tenth of its processor time (SIGSTOP and SIGCONT, ten times a second; a container gets less, by a quota)", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: time.Second, Single: []Role{Follower}, Inject: slow(anyNode)},
		{Name: "slow-leader", Family: "slow", Does: "a shard's leader gets a tenth of its processor time", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: time.Second, Single: []Role{Leader}, Inject: slow(leader)},
	}
}

// slow takes CPU time from its victims until it is healed. It uses the target's Throttle if there
// is one. Otherwise it pauses and resumes them again and again, and the proof is the share of time
// for which they were stopped.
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
				err = fmt.Errorf("%w: %s stood still for only %.0f %% of the time", ErrNoProof, strings.Join(ids(victims), " and "), 100*still)
			}
			return fmt.Sprintf("stood still for %.0f %% of the time", 100*still), errors.Join(err, waitReady(ctx, victims))
		}}, nil
	}
}

// pauseRepeatedly returns the share of time for which the victims were stopped.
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
