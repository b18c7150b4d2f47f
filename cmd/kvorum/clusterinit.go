package main

import "fmt"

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
	}
	_, err = fmt.Fprintf(p.stdout, format, reply.Cluster, reply.ID)
	return err
}
