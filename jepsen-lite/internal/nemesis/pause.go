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
		{Name: "pause-one", Family: "pause", Does: "SIGSTOP of a random node, and SIGCONT later", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: lasts, Single: []Role{Follower}, Inject: pause(anyNode)},
		{Name: "pause-leader", Family: "pause", Does: "SIGSTOP of a shard's leader: when it continues, it may still believe that it leads", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: lasts, Single: []Role{Leader}, Inject: pause(leader)},
		{Name: "pause-majority", Family: "pause", Does: "SIGSTOP of a majority of a shard", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: lasts, Inject: pause(majority)},
		{Name: "pause-brief", Family: "pause", Does: "SIGSTOP of a shard's leader until another node leads, again and again: clients that wait for the old leader still get its replies", Needs: []Requirement{Linux}, Scope: AtNodes, Lasts: 3 * time.Second, Inject: pauseBriefly},
	}
}

// newLeaderAloneFor is how long the new leader can accept writes that the old one does not know. It
// is short because the clients of the old leader soon give up, and the test needs their reads: the
// old leader might answer them with old data.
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
