package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

type rebalanceCmd struct {
	DryRun     bool `help:"Only print what will move, and why."`
	connection `embed:""`
}

// Run prints the planned moves of replicas and leaders, or waits until they are finished. The
// cluster makes these moves automatically; the command only observes them.
func (c *rebalanceCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	if !c.DryRun {
		moved, waited := time.Now(), false
		err := followPlan(p, kv, func(plan wire.PlacementPlan) bool {
			if len(plan.Steps)+len(plan.Blocked) > 0 {
				moved, waited = time.Now(), true
			}
			return time.Since(moved) > settledAfter
		})
		if err == nil && waited {
			_, err = fmt.Fprintln(p.stdout, "Done: all replicas and leaders have moved.")
		} else if err == nil {
			_, err = fmt.Fprintln(p.stdout, "Nothing has to move.")
		}
		return err
	}
	plan, err := kv.Plan(p.ctx)
	if err != nil {
		return err
	}
	for i, step := range plan.Steps {
		fmt.Fprintf(p.stdout, "%d. %s\n", i+1, step.Step)
	}
	for _, reason := range plan.Blocked {
		fmt.Fprintln(p.stdout, reason)
	}
	if len(plan.Steps) == 0 {
		_, err = fmt.Fprintln(p.stdout, "Nothing will move.")
		return err
	}
	_, err = fmt.Fprintf(p.stdout, "%s will be copied.\n", byteSize(plan.Bytes))
	return err
}

// settledAfter is how long the plan must stay empty before the command considers the moves
// finished. One empty plan is not enough, because a node or shard that is just starting may be
// missing from it.
const settledAfter = 2 * time.Second

type drainCmd struct {
	Node       string `arg:"" help:"The node."`
	Cancel     bool   `help:"Let the node have replicas again."`
	connection `embed:""`
}

// Run moves all replicas away from a node, and waits until it has none.
func (c *drainCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	if c.Cancel {
		if _, err := kv.DrainNode(p.ctx, c.Node, true); err != nil {
			return err
		}
		_, err = fmt.Fprintf(p.stdout, "node %s gets replicas again\n", c.Node)
		return err
	}
	if err := drain(p, kv, c.Node); err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.stdout, "Done: node %s has no replicas any more. Stop it, or remove it with '%s'\n",
		c.Node, p.line.atSameCluster("cluster", "remove", c.Node))
	return err
}

// drain waits until all replicas have left a node.
func drain(p *program, kv *client.Client, node string) error {
	if _, err := kv.DrainNode(p.ctx, node, false); err != nil {
		return err
	}
	draining, cancelled := false, false // the plan may show the node as draining only after a delay
	err := followPlan(p, kv, func(plan wire.PlacementPlan) bool {
		for _, n := range plan.Nodes {
			if n.Name == node {
				cancelled = draining && !n.Draining
				draining = draining || n.Draining
				return cancelled || (n.Draining && n.Replicas == 0)
			}
		}
		return len(plan.Nodes) > 0 // the node is not in the plan, so it has been removed
	})
	if err == nil && cancelled {
		return fmt.Errorf("node %s keeps its replicas: somebody has cancelled the drain, or the node has lost its data",
			node)
	}
	if err != nil && draining {
		return fmt.Errorf("%w. To keep the node, run: kvorum cluster drain --cancel %s", err, node)
	}
	return err
}

type removeCmd struct {
	Node       string `arg:"" help:"The node. It may be lost already."`
	connection `embed:""`
}

// Run replaces the replicas of a node, and removes it from the cluster.
func (c *removeCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	if err := drain(p, kv, c.Node); err != nil {
		return err
	}
	if _, err := kv.RemoveNode(p.ctx, c.Node); err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.stdout,
		"Done: node %s is removed. Stop it if it runs. It can join again with --join and an empty --data.\n", c.Node)
	return err
}

// blockedFor is how long followPlan waits without progress before it gives up. A shard without a
// leader normally elects a new leader well within this time.
const blockedFor = 15 * time.Second

// followPlan polls the cluster's plan and prints the next step, until done returns true. It misses
// steps that finish between two polls, so it prints the number of remaining steps.
func followPlan(p *program, kv *client.Client, done func(wire.PlacementPlan) bool) error {
	said, moved := "", time.Now()
	say := func(text string) {
		if text != said {
			said = text
			fmt.Fprintln(p.stdout, text)
		}
	}
	for {
		plan, err := kv.Plan(p.ctx)
		switch {
		case p.ctx.Err() != nil:
			return errors.New("interrupted; the cluster continues automatically")
		case err == nil && done(plan):
			return nil
		case err == nil && len(plan.Steps) > 0:
			say(counted(len(plan.Steps), "step") + " left: " + plan.Steps[0].Step)
			moved = time.Now()
		case err == nil && len(plan.Blocked) > 0 && time.Since(moved) < blockedFor:
			say("waiting: " + strings.Join(plan.Blocked, "; "))
		case time.Since(moved) < blockedFor:
		case err != nil:
			return err
		case len(plan.Blocked) > 0:
			return errors.New("nothing can move: " + strings.Join(plan.Blocked, "; "))
		}
		await.Sleep(p.ctx, watchPause)
	}
}
