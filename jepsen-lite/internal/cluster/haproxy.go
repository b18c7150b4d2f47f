package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/process"
)

// HAProxy is a real HAProxy with the project's configuration, in front of a cluster.
type HAProxy struct {
	*process.HAProxy
	Front *Node // for requests through it: Do, Put, Get
	nodes []*Node
}

// NewHAProxy copies the configuration from directory into the cluster's directory and chooses
// ports. It does not start HAProxy.
func (c *Cluster) NewHAProxy(directory string) (*HAProxy, error) {
	started, err := process.NewHAProxy(directory, c.opt.Dir, &c.ports, c.Nodes[0].API)
	if err != nil {
		return nil, err
	}
	started.Command = append(started.Command, "-W") // with a master, for Reload
	h := &HAProxy{HAProxy: started, Front: c.withAccess(frontNode("haproxy", started.API)), nodes: c.Nodes}
	if c.opt.TLS {
		return h, h.useTLS(c)
	}
	return h, nil
}

// SetEnv adds environment variables for the next start, as NAME=value.
func (h *HAProxy) SetEnv(variables ...string) { h.Env = append(h.Env, variables...) }

// Replace replaces old in the configuration. It returns an error if old is not there.
func (h *HAProxy) Replace(old, new string) error {
	text, err := os.ReadFile(h.ConfigFile())
	if err != nil {
		return err
	}
	if !strings.Contains(string(text), old) {
		return fmt.Errorf("%s does not hold %q", h.ConfigFile(), old)
	}
	return os.WriteFile(h.ConfigFile(), []byte(strings.ReplaceAll(string(text), old, new)), 0o644)
}

// Check checks the configuration with haproxy -c -dW, which treats warnings as errors.
func (h *HAProxy) Check(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, h.Command[0], "-c", "-dW", "-f", h.ConfigFile())
	cmd.Env = append(os.Environ(), h.Env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("haproxy -c -dW: %w\n%s", err, out)
	}
	return nil
}

// Pid returns the process id of the current worker.
func (h *HAProxy) Pid(ctx context.Context) (string, error) {
	info, err := h.Ask(ctx, "show info", "")
	_, after, found := strings.Cut(info, "\nPid: ")
	pid, _, _ := strings.Cut(after, "\n")
	if err == nil && !found {
		err = errors.New("show info names no process id")
	}
	return pid, err
}

// WaitUp waits until the router has told HAProxy of all nodes and leaders, and n nodes are up.
func (h *HAProxy) WaitUp(ctx context.Context, shards uint32, n int) error {
	return WaitFor(ctx, "HAProxy to see all nodes", func(ctx context.Context) error {
		return h.CheckUp(ctx, int(shards), n)
	})
}

// Leader returns the node to which HAProxy sends a shard's writes, or "" if it knows no leader that
// is up.
func (h *HAProxy) Leader(ctx context.Context, shard wire.Shard) (string, error) {
	address, err := h.LeaderAddress(ctx, shard)
	return h.nameOf(address), err
}

// frontNode returns a Node that only sends requests to an address.
func frontNode(name, api string) *Node { return &Node{Process: process.Process{Name: name}, API: api} }

// nameOf returns the name of the node with this API address.
func (h *HAProxy) nameOf(address string) string {
	for _, n := range h.nodes {
		if n.API == address {
			return n.Name
		}
	}
	return address
}

// Sessions returns the number of requests that a backend currently has in flight to a node.
func (h *HAProxy) Sessions(ctx context.Context, backend, node string) (int, error) {
	servers, err := h.Servers(ctx, backend)
	if err != nil {
		return 0, err
	}
	text, err := h.Ask(ctx, "show stat", "")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(text) {
		fields := strings.Split(line, ",") // pxname,svname,qcur,qmax,scur,...
		if len(fields) > 4 && fields[0] == backend && h.nameOf(servers[fields[1]]) == node {
			return strconv.Atoi(fields[4])
		}
	}
	return 0, fmt.Errorf("%s is not up in %s", node, backend)
}

// Reload makes the master start a new worker, as after a change of the configuration, and waits
// until it serves.
func (h *HAProxy) Reload(ctx context.Context) error {
	before, err := h.Pid(ctx)
	if err != nil {
		return err
	}
	if err := h.Signal(syscall.SIGUSR2); err != nil {
		return err
	}
	return WaitFor(ctx, "HAProxy's new worker", func(ctx context.Context) error {
		if err := h.Alive(); err != nil {
			return err
		}
		if now, err := h.Pid(ctx); err != nil || now == before {
			return errors.Join(errors.New("worker "+now), err)
		}
		return nil
	})
}

// Access is one line of HAProxy's log. A request that reached HAProxy twice has two lines.
type Access struct {
	Request string `json:"request"`
	Method  string `json:"method"`
	Path    string `json:"path"`
	Status  int    `json:"status"`
	Outcome string `json:"outcome"`
	Slot    string `json:"slot"`
	Shard   string `json:"shard"`
	Backend string `json:"backend"`
	Server  string `json:"server"`
	Address string `json:"address"` // of the server
	Asked   string `json:"-"`       // node at this address
	Node    string `json:"node"`
	Retries string `json:"retries"`
	Ended   string `json:"ended"`
}

// Log returns the access log by request id. It returns an error if a line that looks like a log
// entry is not valid JSON.
func (h *HAProxy) Log() (map[string][]Access, error) {
	f, err := os.Open(h.LogFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	seen := map[string][]Access{}
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		a, found, err := accessIn(lines.Text())
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		a.Asked = h.nameOf(a.Address)
		seen[a.Request] = append(seen[a.Request], a)
	}
	return seen, lines.Err()
}

// accessIn parses a line of the access log. For any other line, found is false.
func accessIn(line string) (a Access, found bool, err error) {
	const begin = `{"time":`
	_, text, found := strings.Cut(line, begin)
	if !found {
		return Access{}, false, nil
	}
	if err := json.Unmarshal([]byte(begin+text), &a); err != nil {
		return Access{}, true, fmt.Errorf("%w in the log line %s", err, line)
	}
	return a, true, nil
}

// Router is a standalone router of a cluster.
type Router struct {
	process.Process
	Front *Node // for requests to it
}

// NewRouter chooses a port for a router. If h is not nil, the router keeps the state of that
// HAProxy up to date. It does not start the router.
func (c *Cluster) NewRouter(h *HAProxy) (*Router, error) {
	ports, err := c.ports.Take(1)
	if err != nil {
		return nil, err
	}
	r := &Router{Front: c.withAccess(frontNode("router", process.Loopback(ports[0])))}
	arguments := []string{
		c.opt.Binary, "router", "--cluster=" + c.opt.Name, "--seeds=" + c.Peers(), "--listen=" + r.Front.API,
	}
	arguments = append(arguments, c.securityFlags(r.Front)...)
	if h != nil {
		arguments = append(arguments, "--haproxy-socket="+h.Socket)
	}
	r.Name, r.LogFile, r.Command = "router", filepath.Join(c.opt.Dir, "router.log"), arguments
	return r, nil
}

// MakeHAProxyRepeatWrites changes the haproxy.cfg in a directory so that HAProxy retries writes
// that it has already sent. This is a deliberate bug, with which tests check that a write that is
// executed twice is detected.
func MakeHAProxyRepeatWrites(directory string) error {
	const guard, mode = "    http-request disable-l7-retry unless read\n", "    option http-server-close\n"
	h := HAProxy{HAProxy: &process.HAProxy{Directory: directory}}
	return errors.Join(h.Replace(guard, ""), h.Replace(mode, mode+"    retry-on all-retryable-errors\n"))
}
