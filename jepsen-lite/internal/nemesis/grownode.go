package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// removeAndAdd takes a node out of the cluster and adds it as a new one. So the other nemeses find
// the same nodes afterwards, with the same addresses and disks.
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
	return &Fault{Victims: victims, Proof: fmt.Sprintf("%s; %s was removed and added again; %s", removed, node.ID(), fault.Proof), Heal: func(ctx context.Context) (string, error) {
		proof, err := fault.Heal(ctx)
		err = errors.Join(err, t.Grower.HasReplicas(ctx, node.ID()))
		routed, settling := waitSettled(ctx, t.Grower)
		return strings.Trim(proof+"; "+routed, "; "), errors.Join(err, settling)
	}}, err
}

// removeUnderFault drains and removes a node. A fault comes in between, and is healed.
func removeUnderFault(ctx context.Context, t *Target, b Injection, node Node) (victims []string, proof string, err error) {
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

// disturbMove waits until a replica moves. Then it kills or pauses the node that comes or goes, the
// leader of shard 0, which directs the move, or the leader of the fault's shard.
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
