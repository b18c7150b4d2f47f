package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/await"
)

type initCmd struct {
	connection `embed:""`
}

// Run creates the cluster unless there is one. The nodes may still be starting, so by default it
// tries until the timeout.
func (c *initCmd) Run(p *program) error {
	if c.Attempts == nil {
		c.Attempts = new(int)
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	reply, err := kv.InitCluster(p.ctx)
	if err != nil {
		return err
	}
	format := "cluster %s exists already, with id %s\n"
	if reply.Created {
		format = "created cluster %s with id %s\n"
		awaitSlotTable(p.ctx, kv)
	}
	_, err = fmt.Fprintf(p.stdout, format, reply.Cluster, reply.ID)
	return err
}

// awaitSlotTable gives a new cluster time for its first election, so that the next command of a
// script finds its settings and nodes. The cluster exists even if that takes longer.
func awaitSlotTable(ctx context.Context, kv *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for ; ctx.Err() == nil; await.Sleep(ctx, 50*time.Millisecond) {
		if table, err := kv.Table(ctx); err != nil || (table.Version > 0 && len(table.Nodes) > 0) {
			return
		}
	}
}
