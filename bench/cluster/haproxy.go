package cluster

import (
	"context"
	"strings"

	"github.com/kvorum/kvorum/bench/driver"
	"github.com/kvorum/kvorum/internal/testkit/process"
)

// ThroughHAProxy returns a target that sends requests through HAProxy, which runs in front of
// kvorum with the repository's configuration. The first call starts HAProxy and its router, and
// waits up to 2 minutes until HAProxy knows the leaders. The CPU time of these two processes is not
// limited.
func (c *Cluster) ThroughHAProxy(ctx context.Context) (driver.Target, error) {
	if c.balancer != nil {
		return c.AnyOf(c.balancer[0]), nil
	}
	h, err := process.NewHAProxy("haproxy", c.directory, &c.ports, c.Nodes[0].Address)
	if err != nil {
		return driver.Target{}, err
	}
	h.LogFile, h.DiscardStdout = c.logPrefix+"-haproxy.log", true // a line for each request
	router := c.newNode("router", "", c.Nodes[0].Command[0], "router", "--seeds", strings.Join(c.peers, ","),
		"--listen", c.freeAddresses(1)[0], "--haproxy-socket", h.Socket)
	c.balancer = []*Node{{Address: h.API, Process: &h.Process}, router}
	for _, n := range c.balancer {
		if err := n.Start(ctx); err != nil {
			return driver.Target{}, err
		}
	}
	return c.AnyOf(c.balancer[0]), c.await(ctx, func(ctx context.Context) error {
		status, err := c.admins[0].ClusterStatus(ctx)
		if err != nil {
			return err
		}
		return h.CheckUp(ctx, len(status.Shards), len(c.Nodes))
	})
}
