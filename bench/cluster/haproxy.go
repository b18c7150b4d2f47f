package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kvorum/kvorum/bench/driver"
)

// ThroughHAProxy returns a target for HAProxy with the repository's configuration, in front of
// kvorum. The first call starts it and its router, and waits up to 2 minutes until it knows the
// leaders. Their CPU time has no limit.
func (c *Cluster) ThroughHAProxy(ctx context.Context, program string) (driver.Target, error) {
	if c.balancer != nil {
		return c.AnyOf(c.balancer[0]), nil
	}
	addresses, socket := freeAddresses(3), filepath.Join(c.directory, "haproxy.sock")
	c.balancer = []*Node{{
		Address: addresses[0], command: []string{program, "-db", "-f", "haproxy/haproxy.cfg"},
		env: []string{"KVORUM_LB_API=" + addresses[0], "KVORUM_LB_OPS=" + addresses[1], "KVORUM_LB_SOCKET=" + socket, "KVORUM_LB_NODE=" + c.Nodes[0].Address},
		log: c.logPrefix + "-haproxy.log", isTalkative: true, // a line for each request
	}, {
		command: []string{c.Nodes[0].command[0], "router", "--seeds", strings.Join(c.peers, ","), "--listen", addresses[2], "--haproxy-socket", socket},
		log:     c.logPrefix + "-router.log",
	}}
	for _, n := range c.balancer {
		if err := n.Start(ctx); err != nil {
			return driver.Target{}, err
		}
	}
	return c.AnyOf(c.balancer[0]), c.await(ctx, func(ctx context.Context) error { return c.checkHAProxy(ctx, socket) })
}

// checkHAProxy fails until HAProxy knows a leader for each shard, and uses all nodes.
func (c *Cluster) checkHAProxy(ctx context.Context, socket string) error {
	status, err := c.admins[0].ClusterStatus(ctx)
	if err != nil {
		return err
	}
	admin, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := io.WriteString(admin, "show map slots.map; show stat\n"); err != nil {
		return err
	}
	text, err := io.ReadAll(admin)
	if err != nil {
		return err
	}
	servers := regexp.MustCompile(`(?m)^(reads|writes),server.*,UP,`).FindAll(text, -1)
	if bytes.Count(text, []byte("/leader ")) < len(status.Shards) || len(servers) < 2*len(c.Nodes) {
		return errors.New("HAProxy does not know all leaders, or does not use all nodes")
	}
	return nil
}
