package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/await"
)

// victimChooser selects the victims of a fault.
type victimChooser func(ctx context.Context, t *Target, b Injection) ([]Node, error)

func allNodes(_ context.Context, t *Target, _ Injection) ([]Node, error) { return t.Nodes, nil }

// majority selects a random smallest majority of the shard's replicas.
func majority(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	nodes, err := t.replicas(ctx, b)
	return nodes[:min(len(nodes), len(nodes)/2+1)], err
}

func leader(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	n, err := t.Leader(ctx, b.Shard)
	return []Node{n}, err
}

// anyNode selects a random node, or one with the role that the schedule names.
func anyNode(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	if b.Aim == Either {
		n, err := t.one(ctx, b)
		return []Node{n}, err
	}
	n, err := t.victimOfRole(ctx, b)
	return []Node{n}, err
}

func kills() []Nemesis {
	const lasts = 3 * time.Second
	return []Nemesis{
		{
			Name:   "kill-one",
			Family: "kill",
			Does:   "kill -9 of a random node",
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Follower},
			Inject: kill(anyNode),
		},
		{
			Name:   "kill-leader",
			Family: "kill",
			Does:   "kill -9 of a shard's leader",
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Leader},
			Inject: kill(leader),
		},
		{
			Name:   "kill-majority",
			Family: "kill",
			Does:   "kill -9 of a majority of a shard at once: the shard stops until they run again",
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: kill(majority),
		},
		{
			Name:    "kill-all",
			Family:  "kill",
			Does:    "kill -9 of all nodes of the cluster at once",
			Scope:   Whole,
			NoShard: true,
			Lasts:   2 * lasts,
			Inject:  kill(allNodes),
		},
	}
}

// kill returns an Inject function that kills all selected nodes at the same time. Healing the fault
// starts them again.
func kill(choose victimChooser) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, err
		}
		proof, err := killAll(ctx, victims)
		return &Fault{
			Victims: ids(victims),
			Proof:   proof,
			Heal:    func(ctx context.Context) (string, error) { return "", restartAll(ctx, victims) },
		}, err
	}
}

// killAll kills all nodes at the same time.
func killAll(ctx context.Context, victims []Node) (string, error) {
	return onAllNodes(victims, func(n Node) (string, error) { return n.Kill(ctx) })
}

// onAllNodes calls do for all nodes at the same time.
func onAllNodes(nodes []Node, do func(Node) (string, error)) (string, error) {
	proofs := make([]string, len(nodes))
	errs := await.Each(nodes, func(i int, n Node) (err error) {
		proofs[i], err = do(n)
		return err
	})
	return strings.Join(proofs, "; "), errors.Join(errs...)
}

// restartAll starts nodes that were killed and waits until they are ready.
func restartAll(ctx context.Context, nodes []Node) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.Start(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return waitReady(ctx, nodes)
}

func restarts() []Nemesis {
	return []Nemesis{
		{
			Name:   "restart-leader",
			Family: "restart",
			Does:   "SIGTERM of a shard's leader, which hands over, and a new start",
			Scope:  AtNodes,
			Lasts:  5 * time.Second,
			Single: []Role{Leader},
			Inject: restart(leader),
		},
		{
			Name:    "restart-rolling",
			Family:  "restart",
			Does:    "SIGTERM and a new start of all nodes, one after another, as an upgrade does",
			NoShard: true,
			Scope:   AtNodes,
			Lasts:   12 * time.Second,
			Inject:  restart(allNodes),
		},
	}
}

// restart restarts the victims one after another, and waits each time until the node is ready. When
// Inject returns, all except the last one run again. It is a failure of the cluster if a node does
// not end in an orderly way or does not become ready again.
func restart(choose victimChooser) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		victims, err := choose(ctx, t, b)
		if err != nil {
			return nil, err
		}
		s := &Fault{Victims: ids(victims)}
		var proofs []string
		for i, n := range victims {
			s.Heal = func(ctx context.Context) (string, error) { return "", restartAll(ctx, []Node{n}) }
			proof, err := n.Terminate(ctx)
			if err != nil {
				return s, fmt.Errorf("%w: %w", ErrBroken, err)
			}
			proofs = append(proofs, proof)
			s.Proof = strings.Join(proofs, "; ")
			if i == len(victims)-1 {
				break
			}
			if err := restartAll(ctx, []Node{n}); err != nil {
				s.Heal = func(ctx context.Context) (string, error) { return "", waitReady(ctx, []Node{n}) }
				return s, fmt.Errorf("%w: %w", ErrBroken, err)
			}
		}
		return s, nil
	}
}
