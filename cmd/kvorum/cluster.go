package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

type clusterCmd struct {
	Init           initCmd            `cmd:"" help:"Create the cluster of new nodes that have --join. Safe to repeat."`
	Status         statusCmd          `cmd:"" help:"Show shards, leaders and replicas, and what to do."`
	Settings       clusterSettingsCmd `cmd:"" help:"Show or change the number of replicas, the zone of leaders, and automatic splits."`
	Split          splitCmd           `cmd:"" help:"Split shards in two, while the cluster is in use."`
	Rebalance      rebalanceCmd       `cmd:"" help:"Watch how replicas and leaders move between nodes, or see what is planned."`
	Drain          drainCmd           `cmd:"" help:"Move all replicas away from a node."`
	Remove         removeCmd          `cmd:"" help:"Remove a node permanently, even a dead one; drains it first."`
	UpgradeCheck   upgradeCheckCmd    `cmd:"" help:"Say which nodes may be stopped now, for rolling restarts."`
	TransferLeader transferCmd        `cmd:"" help:"Hand over the leadership of a shard."`
	Snapshot       snapshotCmd        `cmd:"" help:"Make replicas write a snapshot now."`
}

type transferCmd struct {
	Shard      wire.Shard `required:"" placeholder:"N" help:"The shard."`
	To         string     `placeholder:"NODE" help:"The new leader; by default the replica with the longest log."`
	connection `embed:""`
}

// Run hands over the leadership of a shard.
func (c *transferCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	reply, err := kv.TransferLeader(p.ctx, c.Shard, c.To)
	if err != nil {
		return err
	}
	if reply.From == reply.Leader {
		_, err = fmt.Fprintf(p.stdout, "shard %d: %s leads already\n", reply.Shard, reply.Leader)
		return err
	}
	_, err = fmt.Fprintf(p.stdout, "shard %d: %s leads now (before: %s)\n", reply.Shard, reply.Leader, reply.From)
	return err
}

type snapshotCmd struct {
	Shard      *wire.Shard `placeholder:"N" help:"The shard. Default: all shards."`
	connection `embed:""`
}

// Run makes all replicas of a shard, or of all shards, write a snapshot.
func (c *snapshotCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	var shards []wire.Shard
	if c.Shard != nil {
		shards = []wire.Shard{*c.Shard}
	} else {
		status, err := kv.ClusterStatus(p.ctx)
		if err != nil {
			return err
		}
		for _, shard := range status.Shards {
			shards = append(shards, shard.Shard)
		}
	}
	var failed []error
	for _, shard := range shards {
		reply, err := kv.Snapshot(p.ctx, shard)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(reply.Replicas)) {
			fmt.Fprintf(p.stdout, "shard %d: %s: snapshot at index %d\n", shard, node, reply.Replicas[node])
		}
		for _, node := range slices.Sorted(maps.Keys(reply.Errors)) {
			failed = append(failed, fmt.Errorf("shard %d: %s: %s", shard, node, reply.Errors[node]))
		}
	}
	return errors.Join(failed...)
}
