package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/process"
)

// Options of a cluster. Binary and Dir are required.
type Options struct {
	Binary string // kvorum, see Build
	Dir    string // parent directory of the data directories and logs
	Name   string // --cluster; default "test"
	Shards int    // default 3
	Nodes  int    // default 3; with up to three nodes, every node has a replica of every shard
	Flags  []string
	// Zones assigns the zones a, b and c to the nodes in round-robin order.
	Zones bool
	// TLS makes nodes, router and HAProxy accept only clients with TLS and a token.
	TLS bool
	// Place returns where a node runs. If it is nil, all nodes run on loopback, on different ports.
	Place func(name string) Place
}

// Place is where a node runs.
type Place struct {
	Host string // its address
	// Command is put before the program. It must replace itself with the program (exec), because
	// its process receives the signals.
	Command []string
}

// Ports of nodes that have their own address.
const (
	apiPort  = 8080
	peerPort = 7070
)

// FastRaft returns flags with which a leader is elected within about a second, even on a busy
// host.
func FastRaft() []string {
	return []string{"--heartbeat-timeout=400ms", "--election-timeout=400ms", "--leader-lease-timeout=300ms"}
}

// Cluster is a set of nodes. Close ends those that run.
type Cluster struct {
	Nodes  []*Node // n1, n2, ...
	opt    Options
	ports  process.PortBlock
	secret string // the file of --secret-file
	token  string // for administration
	tls    *tls.Config

	isCreated bool
}

// New chooses ports and directories. It starts no node.
func New(opt Options) (*Cluster, error) {
	if opt.Name == "" {
		opt.Name = "test"
	}
	if opt.Shards == 0 {
		opt.Shards = 3
	}
	if opt.Nodes == 0 {
		opt.Nodes = 3
	}
	var err error
	// HAProxy needs an absolute path for its socket.
	if opt.Dir, err = filepath.Abs(opt.Dir); err != nil {
		return nil, err
	}
	c := &Cluster{opt: opt, secret: filepath.Join(opt.Dir, "secret")}
	if c.token, err = makeSecret(c.secret); err != nil {
		return nil, err
	}
	if opt.TLS {
		if err := c.makeCertificates(); err != nil {
			return nil, err
		}
	}
	for range opt.Nodes {
		if err := c.addNode(); err != nil {
			return nil, err
		}
	}
	for _, n := range c.Nodes {
		n.flags = c.flags(n)
	}
	return c, nil
}

// makeSecret creates the cluster's secret file unless it exists, and returns the admin token.
func makeSecret(file string) (token string, err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return "", err
	}
	if err := access.WriteSecret(file, 0o644); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	secrets, err := access.ReadSecrets(file)
	if err != nil {
		return "", err
	}
	return secrets[0].AdminToken(), nil
}

// addNode adds the next node, still without flags.
func (c *Cluster) addNode() error {
	name := "n" + strconv.Itoa(len(c.Nodes)+1)
	n := c.withAccess(&Node{
		Process: process.Process{Name: name, LogFile: filepath.Join(c.opt.Dir, name+".log")},
		Data:    filepath.Join(c.opt.Dir, name), binary: c.opt.Binary,
	})
	if c.opt.Zones {
		n.Zone = []string{"a", "b", "c"}[len(c.Nodes)%3]
	}
	if c.opt.Place == nil {
		ports, err := c.ports.Take(2)
		if err != nil {
			return err
		}
		n.Peer, n.API = process.Loopback(ports[0]), process.Loopback(ports[1])
	} else {
		at := c.opt.Place(name)
		n.Peer, n.API, n.commandPrefix = address(at.Host, peerPort), address(at.Host, apiPort), at.Command
	}
	c.Nodes = append(c.Nodes, n)
	return nil
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Names returns the names of a cluster's nodes: n1, n2, ...
func Names(nodes int) (names []string) {
	for i := range nodes {
		names = append(names, "n"+strconv.Itoa(i+1))
	}
	return names
}

// flags returns the flags of one node: those that every node needs, then Options.Flags.
func (c *Cluster) flags(n *Node) []string {
	flags := []string{
		"--cluster=" + c.opt.Name, "--name=" + n.Name, "--join=" + c.Peers(), "--shards=" + strconv.Itoa(c.opt.Shards),
		"--listen=" + n.API, "--peer-listen=" + n.Peer, "--data=" + n.Data,
	}
	if n.Zone != "" {
		flags = append(flags, "--zone="+n.Zone)
	}
	return append(append(flags, c.securityFlags(n)...), c.opt.Flags...)
}

// securityFlags returns the flags that make nodes connect to each other over TLS. Without
// Options.TLS, clients on loopback need a token only for administration. If the nodes are not on
// loopback, clients need no token at all, because they do not send tokens there over plain HTTP.
func (c *Cluster) securityFlags(n *Node) []string {
	if c.opt.TLS {
		return c.tlsFlags(n)
	}
	anonymous := "--anonymous=write"
	if c.opt.Place != nil {
		anonymous = "--anonymous=admin"
	}
	return []string{"--secret-file=" + c.secret, "--plain-http", "--public=all", anonymous}
}

// Peers returns the peer addresses of the nodes that created the cluster, separated by commas: the
// value of --join.
func (c *Cluster) Peers() string {
	var peers []string
	for _, n := range c.Nodes[:c.opt.Nodes] {
		peers = append(peers, n.Peer)
	}
	return strings.Join(peers, ",")
}

// Token returns a token that allows everything.
func (c *Cluster) Token() string { return c.token }

// Shards returns the number of shards.
func (c *Cluster) Shards() wire.Shard { return wire.Shard(c.opt.Shards) }

// Replicas returns the nodes that have a replica of the shard. It asks the nodes that run.
func (c *Cluster) Replicas(ctx context.Context, shard wire.Shard) ([]*Node, error) {
	var errs []error
	for _, n := range c.Nodes {
		if !n.Answers() {
			continue
		}
		status, err := n.ClusterStatus(ctx)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, s := range status.Shards {
			if s.Shard == shard && len(s.Replicas) > 0 {
				return c.named(s.Replicas)
			}
		}
		errs = append(errs, fmt.Errorf("%s knows no replicas of shard %d", n.Name, shard))
	}
	return nil, errors.Join(append(errs, fmt.Errorf("nobody tells the replicas of shard %d", shard))...)
}

func (c *Cluster) named(replicas []wire.ReplicaStatus) (nodes []*Node, err error) {
	for _, r := range replicas {
		n := c.Node(r.ID)
		if n == nil {
			return nil, fmt.Errorf("a replica is at %s, which is no node of this cluster", r.ID)
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// Node returns the node with this name, or nil.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Others returns all nodes except n.
func (c *Cluster) Others(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(o *Node) bool { return o == n })
}

// Endpoints returns the base URLs of all nodes, including those that do not run.
func (c *Cluster) Endpoints() []string {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.URL())
	}
	return urls
}

// Start starts every node that does not run, creates the cluster if there is none, and waits until
// all are ready and each shard has a leader.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if n.Running() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := c.init(ctx); err != nil {
		return err
	}
	return c.WaitReady(ctx)
}

// init does what 'kvorum cluster init' does.
func (c *Cluster) init(ctx context.Context) error {
	if c.isCreated {
		return nil
	}
	return c.Nodes[0].waitFor(ctx, "the cluster to be created", func(ctx context.Context) error {
		reply, err := c.Nodes[0].Do(ctx, http.MethodPost, "/v1/cluster/init", nil)
		if err == nil && reply.Status != http.StatusOK {
			err = errors.New(reply.String())
		}
		c.isCreated = err == nil
		return err
	})
}

// WaitReady waits until every running, unpaused node is ready and each shard has a leader.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for _, n := range c.Nodes {
		if !n.Answers() {
			continue
		}
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	for shard := range c.Shards() {
		if _, err := c.Leader(ctx, shard); err != nil {
			return err
		}
	}
	return nil
}

// Leader waits until exactly one of the running, unpaused nodes reports that it leads the shard.
func (c *Cluster) Leader(ctx context.Context, shard wire.Shard) (*Node, error) {
	return c.LeaderAmong(ctx, shard, c.Nodes)
}

// LeaderAmong is like Leader, but asks only the given nodes. It ignores other nodes that still
// believe that they lead.
func (c *Cluster) LeaderAmong(ctx context.Context, shard wire.Shard, nodes []*Node) (*Node, error) {
	var leader *Node
	err := WaitFor(ctx, fmt.Sprintf("a leader of shard %d", shard), func(ctx context.Context) error {
		leader = nil
		var said []error
		for _, n := range nodes {
			if !n.Answers() {
				said = append(said, fmt.Errorf("%s does not run", n.Name))
				continue
			}
			err := n.Leads(ctx, shard)
			if err != nil {
				said = append(said, err)
				continue
			}
			if leader != nil {
				return fmt.Errorf("both %s and %s say that they lead", leader.Name, n.Name)
			}
			leader = n
		}
		if leader == nil {
			return errors.Join(said...)
		}
		return nil
	})
	return leader, err
}

// Close kills the running nodes. It returns an error for each node that had exited unexpectedly.
func (c *Cluster) Close() error {
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.Close())
	}
	errs = append(errs, c.ports.Close())
	return errors.Join(errs...)
}

// LogTails returns the last lines of each node's log, for failure messages.
func (c *Cluster) LogTails(lines int) string {
	var b strings.Builder
	for _, n := range c.Nodes {
		b.WriteString(LogTail(n.LogFile, lines))
	}
	return b.String()
}

// LogTail returns the last lines of a file with a heading, or "" if it cannot be read.
func LogTail(file string, lines int) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	last := all[max(0, len(all)-lines):]
	return fmt.Sprintf("--- %s (last %d of %d lines)\n%s\n", file, len(last), len(all), strings.Join(last, "\n"))
}
