package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// processes is a cluster of real processes on this host.
type processes struct {
	*cluster.Cluster
	haproxy *cluster.HAProxy // nil: clients talk to the nodes
	router  *cluster.Router  // with haproxy
	network *netns.Network   // nil: all are on loopback
	disks   map[string]*faultfs.Mount
	target  *nemesis.Target
}

func (p *processes) nemesisTarget() *nemesis.Target { return p.target }

func (p *processes) alarms() ([]string, error) { return p.Alarms() }

func (p *processes) logTails(lines int) string { return p.LogTails(lines) }

// wholeLog returns flags that make the nodes keep log entries even after a snapshot covers them, so
// that the complete commit order can be read at the end. The limits suffice for almost three hours
// at 100 entries per second. Snapshots are still taken as usual.
func wholeLog() []string {
	return []string{"--trailing-logs=1000000", "--log-least-bytes=1000000000"}
}

// newProcesses chooses ports and directories, and creates the networks and disks of the nodes. It
// starts no node.
func newProcesses(ctx context.Context, c Config) (p *processes, err error) {
	data, logs := filepath.Join(c.Out, dataDirectory), filepath.Join(c.Out, logDirectory)
	if err := errors.Join(os.MkdirAll(data, 0o755), os.MkdirAll(logs, 0o755)); err != nil {
		return nil, err
	}
	p = &processes{}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.close(ctx))
		}
	}()
	options := cluster.Options{
		Binary: c.Program,
		Dir:    data,
		Name:   "jepsen-lite",
		Shards: c.Shards,
		Nodes:  c.Nodes,
		TLS:    c.TLS,
		Zones:  c.needs(nemesis.Zones),
		Flags:  append(wholeLog(), c.Flags...),
	}
	if p.network, options.Place, err = newNetwork(ctx, c); err != nil {
		return p, err
	}
	if p.Cluster, err = cluster.New(options); err != nil {
		return p, err
	}
	for _, n := range p.Nodes {
		n.LogFile = filepath.Join(logs, n.Name+".log")
	}
	if err := p.mountDisks(c, data); err != nil {
		return p, err
	}
	if c.Through == ThroughHAProxy {
		if err := p.addHAProxy(c.HAProxy, logs); err != nil {
			return p, err
		}
	}
	p.target = p.newTarget()
	return p, nil
}

// addHAProxy adds HAProxy, with the project's own configuration, and a router.
func (p *processes) addHAProxy(directory, logs string) (err error) {
	if p.haproxy, err = p.NewHAProxy(directory); err != nil {
		return err
	}
	if p.router, err = p.NewRouter(p.haproxy); err != nil {
		return err
	}
	p.haproxy.LogFile, p.router.LogFile = filepath.Join(logs, "haproxy.log"), filepath.Join(logs, "router.log")
	return nil
}

// start starts everything and waits until it serves.
func (p *processes) start(ctx context.Context) error {
	if err := p.Start(ctx); err != nil || p.haproxy == nil {
		return err
	}
	if err := errors.Join(p.haproxy.Process.Start(), p.router.Process.Start()); err != nil {
		return err
	}
	return errors.Join(p.target.Router.Ready(ctx), p.haproxy.WaitUp(ctx, uint32(p.Shards()), len(p.Nodes)))
}

// repair heals everything that a nemesis may have left broken, and waits until all parts serve.
func (p *processes) repair(ctx context.Context) error {
	var errs []error
	if p.network != nil {
		errs = append(errs, p.network.Heal(ctx))
	}
	for _, d := range p.disks {
		errs = append(errs, d.Set(faultfs.Faults{}))
	}
	for _, n := range p.Nodes {
		switch {
		case !n.Running():
			errs = append(errs, n.Start())
		case !n.Answers():
			errs = append(errs, n.Resume())
		}
	}
	errs = append(errs, p.WaitReady(ctx))
	if p.haproxy != nil {
		for _, s := range p.frontProcesses() {
			if s.Pid() == 0 {
				errs = append(errs, s.Start())
			}
		}
		errs = append(errs, p.target.Proxy.Ready(ctx), p.target.Router.Ready(ctx))
	}
	return errors.Join(errs...)
}

func (p *processes) endpoints() (urls []string, only bool) {
	if p.haproxy != nil {
		return []string{p.haproxy.Front.URL()}, true
	}
	return p.Endpoints(), false
}

// credentials returns the TLS settings for clients. It has no token, because the token is part of
// the endpoint URLs.
func (p *processes) credentials() workload.Credentials { return workload.Credentials{TLS: p.TLS()} }

func (p *processes) ways() map[string][]string {
	all := map[string][]string{ThroughNodes: p.Endpoints()}
	if p.haproxy != nil {
		all[ThroughHAProxy] = []string{p.haproxy.Front.URL()}
	}
	return all
}

func (p *processes) everyEndpoint() []string {
	if urls, only := p.endpoints(); only {
		return append(p.Endpoints(), urls...)
	}
	return p.Endpoints()
}

func (p *processes) watchEndpoints() []string {
	if p.router != nil {
		return append(p.everyEndpoint(), p.router.Front.URL())
	}
	return p.everyEndpoint()
}

// frontProcesses returns the processes in front of the nodes.
func (p *processes) frontProcesses() (all []*process.Process) {
	if p.haproxy != nil {
		all = append(all, &p.haproxy.Process)
	}
	if p.router != nil {
		all = append(all, &p.router.Process)
	}
	return all
}

// close ends all processes, and reports those that had exited unexpectedly.
func (p *processes) close(context.Context) error {
	var errs []error
	if p.Cluster != nil {
		errs = append(errs, p.Close())
	}
	for _, s := range p.frontProcesses() {
		errs = append(errs, s.Close())
	}
	errs = append(errs, p.unmountDisks())
	if p.network != nil { // the processes in it must have ended
		errs = append(errs, p.network.Close())
	}
	return errors.Join(errs...)
}

func (p *processes) newTarget() *nemesis.Target {
	t := &nemesis.Target{Grower: newProcessGrower(p.Cluster), Leases: leases{p.Cluster}, Zones: map[string]string{}}
	for _, n := range p.Nodes {
		t.Nodes, t.Zones[n.Name] = append(t.Nodes, node{n}), n.Zone
	}
	t.Replicas = func(ctx context.Context, shard int) (nodes []nemesis.Node, err error) {
		replicas, err := p.Replicas(ctx, wire.Shard(shard))
		for _, n := range replicas {
			nodes = append(nodes, node{n})
		}
		return nodes, err
	}
	t.TransferLeader = func(ctx context.Context, shard int) error {
		n, err := p.Leader(ctx, wire.Shard(shard))
		if err == nil {
			_, err = n.Do(ctx, "POST", fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard), nil)
		}
		return err
	}
	t.Leader = func(ctx context.Context, shard int) (nemesis.Node, error) {
		n, err := p.Leader(ctx, wire.Shard(shard))
		return node{n}, leaderError(err)
	}
	if p.haproxy != nil {
		t.Proxy, t.Router = proxy{p.haproxy}, router{p.router}
	}
	if p.network != nil {
		t.Network = network{p.network}
	}
	t.Disks = map[string]nemesis.Disk{}
	for name, d := range p.disks {
		t.Disks[name] = d
	}
	return t
}

// node implements nemesis.Node for a process.
type node struct{ *cluster.Node }

func (n node) ID() string { return n.Name }

func (n node) Kill(context.Context) (string, error) {
	pid := n.Pid()
	return fmt.Sprintf("process %d of %s ended by SIGKILL", pid, n.Name), n.Node.Kill()
}

func (n node) Start(context.Context) error { return n.Node.Start() }

func (n node) Ready(ctx context.Context) error { return n.WaitReady(ctx) }

func (n node) Pause(ctx context.Context) (string, error) {
	return fmt.Sprintf("all threads of %s stopped (process %d)", n.Name, n.Pid()), n.Node.Pause(ctx)
}

func (n node) Paused() error { return n.Stopped() }

func (n node) Resume(context.Context) error { return n.Node.Resume() }

func (n node) Terminate(ctx context.Context) (string, error) {
	exit, err := n.Node.Terminate(ctx)
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("%s, asked to end, ended with code %d: see %s", n.Name, exit.Code, n.LogFile)
	}
	return fmt.Sprintf("%s ended with code 0 after %.1f s", n.Name, exit.Took.Seconds()), err
}

// killFront kills HAProxy or the router.
func killFront(s *process.Process) (string, error) {
	pid := s.Pid()
	return fmt.Sprintf("process %d of %s ended by SIGKILL", pid, s.Name), s.Kill()
}

// proxy implements nemesis.Proxy for HAProxy.
type proxy struct{ *cluster.HAProxy }

func (p proxy) ID() string { return p.Name }

func (p proxy) Kill(context.Context) (string, error) {
	return killFront(&p.Process)
}

func (p proxy) Start(context.Context) error { return p.Process.Start() }

// Ready waits until HAProxy forwards requests. It does not check whether the nodes are healthy.
func (p proxy) Ready(ctx context.Context) error {
	return cluster.WaitFor(ctx, "HAProxy to serve", func(ctx context.Context) error {
		if err := p.Alive(); err != nil {
			return err
		}
		reply, err := p.Front.Do(ctx, "GET", "/v1/health/live", nil)
		if err == nil && reply.Status != 200 {
			err = fmt.Errorf("it answers by itself: %s", reply)
		}
		return err
	})
}

func (p proxy) Reload(ctx context.Context) (string, error) {
	return reloaded(ctx, func(context.Context) error { return p.Signal(syscall.SIGUSR2) }, p.Pid)
}

// router implements nemesis.Part for the standalone router.
type router struct{ *cluster.Router }

func (r router) ID() string { return r.Name }

func (r router) Kill(context.Context) (string, error) {
	return killFront(&r.Process)
}

func (r router) Start(context.Context) error { return r.Process.Start() }

func (r router) Ready(ctx context.Context) error {
	return cluster.WaitFor(ctx, "the router to be ready", func(ctx context.Context) error {
		return errors.Join(r.Alive(), r.Front.Health(ctx, "ready"))
	})
}

// dataIn is the name of the node's data directory within its fault-injecting file system. The data
// is not in the root of the file system, so that a power cut reveals it if the node does not make
// the directory entry of its data directory durable.
const dataIn = "data"

// mountDisks mounts a fault-injecting file system for the data of each node if there will be a
// disk fault. Otherwise they use normal directories, which are faster.
func (p *processes) mountDisks(c Config, data string) error {
	p.disks = map[string]*faultfs.Mount{}
	if !c.needs(nemesis.FUSE) {
		return nil
	}
	for _, n := range p.Nodes {
		m, err := faultfs.New(filepath.Join(data, n.Name), filepath.Join(data, n.Name+"-disk"))
		if err != nil {
			return errors.Join(err, p.unmountDisks())
		}
		p.disks[n.Name] = m
		n.Data = filepath.Join(m.Directory, dataIn)
		n.SetFlags("--data=" + n.Data)
	}
	return nil
}

// unmountDisks leaves the data in normal directories and updates n.Data. The nodes must have ended.
func (p *processes) unmountDisks() error {
	var errs []error
	for _, n := range p.nodes() {
		if m := p.disks[n.Name]; m != nil {
			errs = append(errs, m.Close())
			n.Data = filepath.Join(m.Durable(), dataIn)
		}
	}
	return errors.Join(errs...)
}

func (p *processes) nodes() []*cluster.Node {
	if p.Cluster == nil {
		return nil
	}
	return p.Nodes
}
