package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// grows returns the nemeses that change the layout of the cluster. The cluster must survive these
// changes just like faults. Other faults may be active while a shard splits.
func grows() []Nemesis {
	return []Nemesis{
		{
			Name:   "grow-split",
			Family: "grow",
			Does:   "a shard is split in two, also while other faults last",
			Scope:  Layout,
			Lasts:  2 * time.Second,
			Inject: splitShard,
		},
		{
			Name:   "grow-disk",
			Family: "grow",
			Does:   "kill -9 of a node, which comes back with an empty disk and gets new replicas",
			Scope:  AtNodes,
			Lasts:  12 * time.Second,
			Inject: loseDisk,
		},
		{
			Name:   "grow-node",
			Family: "grow",
			Does: "a node is drained and removed, and is added again with an empty disk; " +
				"both times a node is killed or paused while replicas move",
			Needs:  []Requirement{Linux},
			Nodes:  4,
			Scope:  AtNodes,
			Lasts:  20 * time.Second,
			Inject: removeAndAdd,
		},
	}
}

// Grower changes the size of a cluster.
type Grower interface {
	// Split splits a shard. It returns when the split has begun, with a proof of that.
	Split(ctx context.Context, shard int) (proof string, err error)
	// Wipe deletes the data of a node that does not run.
	Wipe(ctx context.Context, node string) error
	// Whole waits until each shard has as many replicas as it should, all ready, and no split is
	// under way.
	Whole(ctx context.Context) error
	// Drain asks the cluster to move all replicas away from a node.
	Drain(ctx context.Context, node string) error
	// Remove waits until a drained node has no replicas, and removes it from the cluster.
	Remove(ctx context.Context, node string) error
	// Moving waits until a shard has a new replica that does not vote yet, and says which.
	Moving(ctx context.Context) (proof string, err error)
	// HasReplicas waits until a node has a replica that is ready.
	HasReplicas(ctx context.Context, node string) error
	// Routed waits until HAProxy sends the writes of each shard to its leader, and returns a proof
	// of that. The proof is empty if the target does not check this.
	Routed(ctx context.Context) (proof string, err error)
}

// waitSettled waits until all shards have their replicas after a change, and HAProxy routes
// according to the new layout.
func waitSettled(ctx context.Context, g Grower) (proof string, err error) {
	if err := g.Whole(ctx); err != nil {
		return "", err
	}
	return g.Routed(ctx)
}

func splitShard(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	proof, err := t.Grower.Split(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	return &Fault{
		Proof: proof,
		Heal:  func(ctx context.Context) (string, error) { return waitSettled(ctx, t.Grower) },
	}, nil
}

func loseDisk(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	if err := t.Grower.Whole(ctx); err != nil { // else the last good replica of a shard could be lost
		return nil, err
	}
	victim, err := t.one(ctx, b)
	if err != nil {
		return nil, err
	}
	proof, err := victim.Kill(ctx)
	s := &Fault{
		Victims: []string{victim.ID()},
		Proof:   proof + ", and its data deleted",
		Heal: func(ctx context.Context) (string, error) {
			restarting := restartAll(ctx, []Node{victim})
			routed, err := waitSettled(ctx, t.Grower)
			return routed, errors.Join(restarting, err)
		},
	}
	if err != nil {
		return s, err
	}
	return s, t.Grower.Wipe(ctx, victim.ID())
}

// removeAndAdd removes a node from the cluster and adds it again with an empty disk. Reusing the
// node means that later nemeses find the same nodes, with the same addresses and disks.
func removeAndAdd(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	if err := t.Grower.Whole(ctx); err != nil {
		return nil, err
	}
	node, err := t.one(ctx, b)
	if err != nil {
		return nil, err
	}
	victims, removed, err := removeUnderFault(ctx, t, b, node)
	if err != nil {
		return nil, err
	}
	if _, err := node.Terminate(ctx); err != nil {
		return nil, errors.Join(ErrBroken, err)
	}
	if err := errors.Join(t.Grower.Wipe(ctx, node.ID()), node.Start(ctx)); err != nil {
		return nil, err
	}
	fault, err := disturbMove(ctx, t, b, node)
	if fault == nil {
		return nil, err
	}
	victims = slices.Compact(slices.Sorted(slices.Values(slices.Concat(victims, fault.Victims, []string{node.ID()}))))
	return &Fault{
		Victims: victims,
		Proof:   fmt.Sprintf("%s; %s was removed and added again; %s", removed, node.ID(), fault.Proof),
		Heal: func(ctx context.Context) (string, error) {
			proof, err := fault.Heal(ctx)
			err = errors.Join(err, t.Grower.HasReplicas(ctx, node.ID()))
			routed, settling := waitSettled(ctx, t.Grower)
			return strings.Trim(proof+"; "+routed, "; "), errors.Join(err, settling)
		},
	}, err
}

// removeUnderFault drains and removes a node. While the replicas move, it injects another fault and
// heals it.
func removeUnderFault(
	ctx context.Context, t *Target, b Injection, node Node,
) (victims []string, proof string, err error) {
	if err := t.Grower.Drain(ctx, node.ID()); err != nil {
		return nil, "", errors.Join(ErrBroken, err)
	}
	fault, injecting := disturbMove(ctx, t, b, node)
	if fault == nil {
		return nil, "", injecting
	}
	wait(b.For, ctx.Done())
	healing, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if _, err = fault.Heal(healing); err == nil {
		err = t.Grower.Remove(ctx, node.ID())
	}
	if err != nil {
		err = errors.Join(ErrBroken, err)
	}
	return fault.Victims, fault.Proof, errors.Join(injecting, err)
}

// disturbMove waits until a replica is being moved. Then it kills or pauses one of three nodes,
// chosen at random: the node that is joining or leaving, the leader of shard 0 (which directs the
// move), or the leader of the fault's shard.
func disturbMove(ctx context.Context, t *Target, b Injection, node Node) (*Fault, error) {
	moving, err := t.Grower.Moving(ctx)
	if err != nil {
		return nil, errors.Join(ErrNoProof, err)
	}
	choose := leader
	switch b.Draw.IntN(3) {
	case 0:
		choose = func(context.Context, *Target, Injection) ([]Node, error) { return []Node{node}, nil }
	case 1:
		b.Shard = 0
	}
	inject := kill(choose)
	if b.Draw.IntN(3) == 0 {
		inject = pause(choose)
	}
	fault, err := inject(ctx, t, b)
	if fault != nil {
		fault.Proof = moving + ", " + fault.Proof
	}
	return fault, err
}
