// Package cluster runs the systems as processes on this host, which must have Linux.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/bench/driver"
	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/process"
)

const (
	waitLimit    = 2 * time.Minute
	pollInterval = 25 * time.Millisecond
)

// Layout describes the size of a cluster, and the network delay and CPU limit of its nodes.
type Layout struct {
	Nodes, Voters int
	RoundTrip     time.Duration // added between the nodes
	CPUPercent    int           // of one core for each node, after LimitCPU; 0: no limit
}

// Cluster is the processes of one system.
type Cluster struct {
	Nodes []*Node
	// Direct opens the clients with the lowest overhead. Library opens clients that use the
	// system's own Go client library, if it has one.
	Direct, Library driver.Open

	layout               Layout
	directory, logPrefix string
	access               driver.Target    // TLS settings and token; Addresses is not set
	admins               []*client.Client // of kvorum, one for each node
	proxies              []net.Listener   // between the nodes
	peers                []string         // addresses at which the nodes reach each other
	balancer             []*Node          // HAProxy and its router, if they were started
	cgroups              []string         // their directories
	ports                process.PortBlock
	portsErr             error // of freeAddresses
	// ready returns an error until clients can use every node.
	ready func(context.Context) error
	// leaders returns the Addresses of a driver.Target.
	leaders func(context.Context) ([]string, error)
}

// System prepares a new Cluster for one kind of server. It adds the nodes without starting them,
// and sets how clients reach them.
type System func(context.Context, *Cluster) error

// Start runs a system with its data in a new directory under work, and waits until it is ready. The
// names of its logs begin with logPrefix. After an error nothing but the logs is left.
func Start(ctx context.Context, system System, layout Layout, work, logPrefix string) (*Cluster, error) {
	directory, err := os.MkdirTemp(work, "kvorum-bench-")
	if err != nil {
		return nil, err
	}
	c := &Cluster{layout: layout, directory: directory, logPrefix: logPrefix}
	err = system(ctx, c)
	if err = errors.Join(err, c.portsErr); err == nil {
		err = c.StartNodes(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) newNode(name, address string, command ...string) *Node {
	log := c.logPrefix + "-" + name + ".log"
	return &Node{Address: address, Process: &process.Process{Name: name, Command: command, LogFile: log}}
}

func (c *Cluster) add(address string, command ...string) *Node {
	n := c.newNode(fmt.Sprint("n", len(c.Nodes)), address, command...)
	c.Nodes = append(c.Nodes, n)
	return n
}

// StartNodes starts all nodes, and waits up to 2 minutes until they are ready.
func (c *Cluster) StartNodes(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	return c.await(ctx, c.ready)
}

// Kill kills all nodes and keeps their data.
func (c *Cluster) Kill() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}

// Close kills all nodes and removes their data.
func (c *Cluster) Close() {
	for _, n := range c.processes() {
		n.Kill()
	}
	for _, admin := range c.admins {
		_ = admin.Close()
	}
	for _, proxy := range c.proxies {
		_ = proxy.Close()
	}
	err := errors.Join(os.RemoveAll(c.directory), c.ports.Close())
	for _, cgroup := range c.cgroups {
		err = errors.Join(err, os.Remove(cgroup))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}

func (c *Cluster) processes() []*Node { return slices.Concat(c.Nodes, c.balancer) }

// CheckAlive returns an error if a node has exited unexpectedly. That would distort the results,
// because two nodes are faster than three.
func (c *Cluster) CheckAlive() (err error) {
	for _, n := range c.processes() {
		if n.Running() {
			err = errors.Join(err, n.Alive())
		}
	}
	return err
}

// CPU returns the CPU time of all running nodes together, and of HAProxy.
func (c *Cluster) CPU() (sum time.Duration) {
	for _, n := range c.processes() {
		if n.Running() {
			sum += n.CPU()
		}
	}
	return sum
}

// AwaitCalm waits until the nodes use little CPU time, which means that they have finished the
// snapshots and garbage collections caused by earlier load. It waits at most three minutes.
func (c *Cluster) AwaitCalm(ctx context.Context) error {
	const period, calm = 400 * time.Millisecond, 60 * time.Millisecond
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); {
		before := c.CPU()
		if err := load.Sleep(ctx, period); err != nil || c.CPU()-before < calm {
			return err
		}
	}
	return nil
}

// Leaders returns a target that sends each key to its leader. It waits up to 2 minutes for them.
func (c *Cluster) Leaders(ctx context.Context) (driver.Target, error) {
	var addresses []string
	err := c.await(ctx, func(ctx context.Context) (err error) {
		addresses, err = c.leaders(ctx)
		return err
	})
	target := c.access
	target.Addresses = addresses
	return target, err
}

// AnyOf returns a target that spreads clients over the nodes, whatever their keys are.
func (c *Cluster) AnyOf(nodes ...*Node) driver.Target {
	target := c.access
	target.Random = true
	for _, n := range nodes {
		target.Addresses = append(target.Addresses, n.Address)
	}
	return target
}

func (c *Cluster) await(ctx context.Context, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	for {
		err := condition(ctx)
		if err == nil {
			return nil
		}
		if end := errors.Join(load.Sleep(ctx, pollInterval), c.CheckAlive()); end != nil {
			return errors.Join(end, err)
		}
	}
}

// healthCheck returns a condition: all nodes answer this path with 200.
func (c *Cluster) healthCheck(path string) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, n := range c.Nodes {
			// Use a short timeout and ask again, because a request that arrived before an election
			// may keep waiting after the election is over.
			asking, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			_, err := c.fetch(asking, http.MethodGet, c.access.URL(n.Address)+path, "")
			if cancel(); err != nil {
				return err
			}
		}
		return nil
	}
}

func (c *Cluster) fetch(ctx context.Context, method, url, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if c.access.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.access.Token)
	}
	reply, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: c.access.TLS}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	content, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, reply.Status, content)
	}
	return content, err
}

// freeAddresses returns addresses for the nodes. If there are too few, Start fails.
func (c *Cluster) freeAddresses(count int) []string {
	ports, err := c.ports.Take(count)
	c.portsErr = errors.Join(c.portsErr, err)
	addresses := make([]string, count)
	for i, port := range ports {
		addresses[i] = process.Loopback(port)
	}
	return addresses
}
