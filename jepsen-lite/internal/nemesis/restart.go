package nemesis

import (
	"context"
	"fmt"
	"strings"
	"time"
)

func restarts() []Nemesis {
	return []Nemesis{
		{Name: "restart-leader", Family: "restart", Does: "SIGTERM of a shard's leader, which hands over, and a new start", Scope: AtNodes, Lasts: 5 * time.Second, Single: []Role{Leader}, Inject: restart(leader)},
		{Name: "restart-rolling", Family: "restart", Does: "SIGTERM and a new start of all nodes, one after another, as an upgrade does", NoShard: true, Scope: AtNodes, Lasts: 12 * time.Second, Inject: restart(allNodes)},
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
