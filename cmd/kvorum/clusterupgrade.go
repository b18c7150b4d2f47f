package main

import (
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

type upgradeCheckCmd struct {
	Node       string `arg:"" optional:"" help:"The node to stop. Without it all nodes are listed, the one with the longest uptime first."`
	connection `embed:""`
}

// Run says whether a node may be stopped without a shard losing its majority. It fails if not, so
// that scripts can wait for it.
func (c *upgradeCheckCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	plan, err := kv.Plan(p.ctx)
	if err != nil {
		return err
	}
	if c.Node == "" {
		return listNodes(p, plan.Nodes)
	}
	at := slices.IndexFunc(plan.Nodes, func(n wire.PlacementNode) bool { return n.Name == c.Node })
	switch {
	case at < 0:
		return fmt.Errorf("there is no node %s", c.Node)
	case plan.Nodes[at].MayNotStop != "":
		return errors.New(plan.Nodes[at].MayNotStop)
	}
	_, err = fmt.Fprintf(p.stdout, "node %s may be stopped\n", c.Node)
	return err
}

// listNodes prints for each node whether it may be stopped. It returns an error if no node may be
// stopped.
func listNodes(p *program, nodes []wire.PlacementNode) error {
	slices.SortStableFunc(nodes, func(a, b wire.PlacementNode) int { return started(a).Compare(started(b)) })
	out := tabwriter.NewWriter(p.stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(out, "NODE\tVERSION\tSTARTED\tMAY BE STOPPED")
	possible := false
	for _, n := range nodes {
		answer := n.MayNotStop
		switch {
		case n.UnreachableSeconds > 0:
			fmt.Fprintf(out, "%s\t-\t-\tdoes not answer\n", n.Name)
			continue
		case answer == "":
			possible, answer = true, "yes"
		}
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", n.Name, n.Version, started(n).Local().Format(time.DateTime), answer)
	}
	if err := out.Flush(); err != nil || possible {
		return err
	}
	return errors.New("no node may be stopped at the moment")
}

func started(n wire.PlacementNode) time.Time {
	if n.Started == nil {
		return time.Time{}
	}
	return *n.Started
}
