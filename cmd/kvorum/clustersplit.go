package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/cli"
)

type splitCmd struct {
	Shard      *wire.Shard `arg:"" optional:"" help:"The shard to split."`
	All        bool        `help:"Split each shard once, which doubles their number."`
	Largest    bool        `help:"Split the shard with the most data, so that each part has half of it."`
	Busiest    bool        `help:"Split the shard with the most reads and writes in the last minutes, so that each part has half of them."`
	connection `embed:""`
}

// shardsForANode is the number of shards per node up to which more shards make a cluster faster.
// Beyond that, shards only add overhead, because the same writes are spread over more Raft logs.
const shardsForANode = 3

// watchPause is the interval at which commands poll the cluster's progress.
const watchPause = 100 * time.Millisecond

// Run splits shards one after the other, and waits until each split is finished.
func (c *splitCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	plan, err := kv.Plan(p.ctx)
	if err != nil {
		return err
	}
	shards, err := c.choose(plan.Shards)
	if err != nil {
		return err
	}
	if after := len(plan.Shards) + len(shards); after > shardsForANode*len(plan.Nodes) {
		fmt.Fprintf(p.stderr,
			"Note: %d shards on %s cost more than they bring. Up to %d for each node can make the cluster faster.\n",
			after, counted(len(plan.Nodes), "node"), shardsForANode)
	}
	for i, shard := range shards {
		if err := splitShard(p, kv, shard, c.by()); err != nil {
			if left := shards[i+1:]; len(left) > 0 {
				err = fmt.Errorf("%w; not split: shards %v", err, left)
			}
			return err
		}
	}
	return nil
}

// choose returns the shards to split. With --all they are in ascending order, so that the slots end
// up distributed as in a cluster that was created with the resulting number of shards.
func (c *splitCmd) choose(shards []wire.PlacementShard) (chosen []wire.Shard, err error) {
	ways := 0
	for _, given := range []bool{c.Shard != nil, c.All, c.Largest, c.Busiest} {
		if given {
			ways++
		}
	}
	most := func(of func(wire.PlacementShard) int64) []wire.Shard {
		return []wire.Shard{
			slices.MaxFunc(shards, func(a, b wire.PlacementShard) int { return cmp.Compare(of(a), of(b)) }).Shard,
		}
	}
	switch {
	case ways != 1:
		return nil, cli.Usagef("which shard? give its number, or one of --all, --largest and --busiest")
	case c.Shard != nil:
		return []wire.Shard{*c.Shard}, nil
	case len(shards) == 0:
		return nil, errors.New("no shard has a leader at the moment: try again")
	case c.Largest:
		return most(func(s wire.PlacementShard) int64 { return s.Bytes }), nil
	case c.Busiest:
		return most(func(s wire.PlacementShard) int64 { return s.OperationsPerSecond }), nil
	}
	for _, s := range shards {
		chosen = append(chosen, s.Shard)
	}
	slices.Sort(chosen)
	return chosen, nil
}

func (c *splitCmd) by() wire.SplitBy {
	switch {
	case c.Largest:
		return wire.BySize
	case c.Busiest:
		return wire.ByLoad
	}
	return ""
}

// splitShard splits one shard and prints the progress.
func splitShard(p *program, kv *client.Client, shard wire.Shard, by wire.SplitBy) error {
	begun := time.Now()
	split, err := kv.SplitShardBy(p.ctx, shard, by)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "shard %d splits: %s for the new shard %d\n", shard, split.Slots, split.NewShard)
	handedOver, saidWhy, answered := false, false, time.Now()
	for {
		table, err := kv.Table(p.ctx)
		switch {
		case err == nil:
			answered = time.Now()
		case p.ctx.Err() != nil:
			return fmt.Errorf("interrupted; the split of shard %d continues automatically", shard)
		case time.Since(answered) > blockedFor:
			return fmt.Errorf("cannot get the progress of the split of shard %d; the split continues automatically: %w",
				shard, err)
		}
		owns := err == nil && table.HasKeys(split.NewShard)
		if owns && !handedOver {
			handedOver = true
			fmt.Fprintf(p.stdout, "  shard %d has taken them over\n", split.NewShard)
		}
		if owns && !slices.ContainsFunc(table.Splits, func(s wire.Split) bool { return s.NewShard == split.NewShard }) {
			fmt.Fprintf(p.stdout, "  finished after %s%s\n",
				seconds(time.Since(begun).Seconds()), handoverTime(p, kv, split.NewShard))
			return nil
		}
		if handedOver && !saidWhy && time.Since(begun) > usualSplitTime {
			saidWhy = true
			fmt.Fprintf(p.stdout, "  %s; the split continues without this command, so you may end it\n",
				splitWaitsFor(p, kv, split.NewShard))
		}
		await.Sleep(p.ctx, watchPause)
	}
}

// usualSplitTime is how long a split usually takes at most.
const usualSplitTime = 5 * time.Second

// splitWaitsFor describes what the split that created newShard is still waiting for.
func splitWaitsFor(p *program, kv *client.Client, newShard wire.Shard) string {
	plan, err := kv.Plan(p.ctx)
	if err == nil {
		for _, n := range plan.Nodes {
			if n.UnreachableSeconds > 0 {
				return fmt.Sprintf("node %s does not answer, and shard %d needs its replica there", n.Name, newShard)
			}
		}
	}
	return fmt.Sprintf("waiting until each replica of shard %d has a snapshot", newShard)
}

// handoverTime describes how long the split blocked writes to the keys of the new shard. It returns
// "" if no replica reports that time.
func handoverTime(p *program, kv *client.Client, shard wire.Shard) string {
	status, err := kv.ClusterStatus(p.ctx)
	if err != nil {
		return "" // the time is optional information
	}
	for _, s := range status.Shards {
		for _, replica := range s.Replicas {
			if s.Shard == shard && replica.Status != nil && replica.Status.HandoverSeconds > 0 {
				return "; writes to these keys waited " + seconds(replica.Status.HandoverSeconds)
			}
		}
	}
	return ""
}

// seconds prints a duration in seconds for people.
func seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(100 * time.Millisecond).String()
}
