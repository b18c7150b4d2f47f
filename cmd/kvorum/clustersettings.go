package main

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

type clusterSettingsCmd struct {
	Replicas     *uint32 `placeholder:"N" help:"Voting replicas of each shard: 1, 3, 5 or 7."`
	LeaderZone   *string `placeholder:"ZONE" xor:"zone" help:"The zone in which leaders should be."`
	NoLeaderZone bool    `xor:"zone" help:"Let leaders be in any zone again."`
	AutoSplit    *string `enum:"on,off" placeholder:"on|off" help:"Whether the cluster splits large and busy shards automatically."`
	connection   `embed:""`
}

// Run changes the settings that are given, and prints all of them.
func (c *clusterSettingsCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	change := wire.SettingsChange{Replicas: c.Replicas, LeaderZone: c.LeaderZone}
	if c.NoLeaderZone {
		change.LeaderZone = new("")
	}
	if c.AutoSplit != nil {
		change.AutoSplit = new(*c.AutoSplit == "on")
	}
	now, err := settingsAfter(p, kv, change)
	if err != nil {
		return err
	}
	if c.Replicas != nil && now.Replicas == 1 {
		fmt.Fprintln(p.stderr, "kvorum: with one replica, a lost disk loses its data, and a restart stops its shards")
	}
	autoSplit := map[bool]string{true: "on", false: "off"}[now.AutoSplit]
	_, err = fmt.Fprintf(p.stdout, "replicas: %d\nleader zone: %s\nauto split: %s\n",
		now.Replicas, cmp.Or(now.LeaderZone, "any"), autoSplit)
	if err == nil && change != (wire.SettingsChange{}) {
		_, err = fmt.Fprintf(p.stdout, "The cluster applies the change automatically. To watch it: '%s'\n",
			p.line.atSameCluster("cluster", "rebalance"))
	}
	return err
}

// settingsAfter makes the change unless it is empty, and returns the settings.
func settingsAfter(p *program, kv *client.Client, change wire.SettingsChange) (wire.Settings, error) {
	if change != (wire.SettingsChange{}) {
		return kv.ChangeSettings(p.ctx, change)
	}
	table, err := kv.Table(p.ctx)
	if err == nil && table.Version == 0 {
		err = errors.New("the node does not know the settings of its cluster yet: try again")
	}
	return table.Settings, err
}
