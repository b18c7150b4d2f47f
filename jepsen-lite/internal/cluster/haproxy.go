package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// HAProxy is a real HAProxy with the project's configuration, in front of a cluster.
type HAProxy struct {
	FrontProcess
	Front     *Node  // for requests through it: Do, Put, Get
	Ops       string // host:port
	Socket    string // admin socket
	Directory string // copy of haproxy/
	nodes     []*Node
}

// ErrNoHAProxy is returned if haproxy is not installed.
var ErrNoHAProxy = errors.New("haproxy is not installed (Debian package haproxy)")

// FindHAProxy returns the path of haproxy. The environment variable HAPROXY overrides it.
func FindHAProxy() (string, error) {
	if named := os.Getenv("HAPROXY"); named != "" {
		if program, err := exec.LookPath(named); err == nil {
			return program, nil
		}
		return "", fmt.Errorf("%w: %s, which HAPROXY names, is no program", ErrNoHAProxy, named)
	}
	if program := findProgram("haproxy", "/usr/sbin", "/usr/local/sbin"); program != "" {
		return program, nil
	}
	return "", ErrNoHAProxy
}

// findProgram searches PATH and then the given directories. Debian installs servers in /usr/sbin,
// which is not in the PATH of normal users.
func findProgram(name string, directories ...string) string {
	candidates := []string{name}
	for _, directory := range directories {
		candidates = append(candidates, filepath.Join(directory, name))
	}
	for _, candidate := range candidates {
		if program, err := exec.LookPath(candidate); err == nil {
			return program
		}
	}
	return ""
}

// NewHAProxy copies the configuration from directory into the cluster's directory and chooses
// ports. It does not start HAProxy.
func (c *Cluster) NewHAProxy(directory string) (*HAProxy, error) {
	program, err := FindHAProxy()
	if err != nil {
		return nil, err
	}
	ports, err := c.ports.take(2)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(c.opt.Dir, "haproxy")
	if err := os.CopyFS(dir, os.DirFS(directory)); err != nil {
		return nil, err
	}
	h := &HAProxy{
		Front: c.withAccess(&Node{Name: "haproxy", API: loopback(ports[0])}),
		Ops:   loopback(ports[1]), Socket: filepath.Join(dir, "admin.sock"), Directory: dir, nodes: c.Nodes,
	}
	h.FrontProcess = FrontProcess{Name: "haproxy", LogFile: filepath.Join(c.opt.Dir, "haproxy.log"), program: program, arguments: []string{"-W", "-db", "-f", h.ConfigFile()}}
	h.env = []string{"KVORUM_LB_API=" + h.Front.API, "KVORUM_LB_OPS=" + h.Ops, "KVORUM_LB_SOCKET=" + h.Socket, "KVORUM_LB_NODE=" + c.Nodes[0].API}
	if c.opt.TLS {
		return h, h.useTLS(c)
	}
	return h, nil
}

// ConfigFile returns the path of the copy of haproxy.cfg that it uses.
func (h *HAProxy) ConfigFile() string { return filepath.Join(h.Directory, "haproxy.cfg") }

// SlotMap is the name by which HAProxy knows its slot map.
const SlotMap = "slots.map"

// SetEnv adds environment variables for the next start, as NAME=value.
func (h *HAProxy) SetEnv(variables ...string) { h.env = append(h.env, variables...) }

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
	cmd := exec.CommandContext(ctx, h.program, "-c", "-dW", "-f", h.ConfigFile())
	cmd.Env = append(os.Environ(), h.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("haproxy -c -dW: %w\n%s", err, out)
	}
	return nil
}

// Command sends one line to the admin socket. If payload is not empty, it is sent too.
func (h *HAProxy) Command(ctx context.Context, line, payload string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := network.Dial(ctx, "unix:"+h.Socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return "", err
		}
	}
	if payload != "" {
		line += " <<\n" + strings.TrimSuffix(payload, "\n") + "\n" // an empty line ends the payload
	}
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(conn)
	return string(reply), err
}

// Pid returns the process id of the current worker.
func (h *HAProxy) Pid(ctx context.Context) (string, error) {
	info, err := h.Command(ctx, "show info", "")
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
		if err := h.Alive(); err != nil {
			return err
		}
		for _, backend := range []string{"reads", "writes"} {
			servers, err := h.servers(ctx, backend)
			if err != nil || len(servers) != n {
				return errors.Join(err, fmt.Errorf("up in %s: %v", backend, servers))
			}
		}
		for shard := range shards {
			if leader, err := h.Leader(ctx, wire.Shard(shard)); err != nil || leader == "" {
				return errors.Join(err, fmt.Errorf("no leader of shard %d", shard))
			}
		}
		return nil
	})
}

// Leader returns the node to which HAProxy sends a shard's writes, or "" if it knows no leader that
// is up.
func (h *HAProxy) Leader(ctx context.Context, shard wire.Shard) (string, error) {
	reply, err := h.Command(ctx, fmt.Sprintf("get map %s s%d/leader", SlotMap, shard), "")
	if err != nil {
		return "", err
	}
	_, value, _ := strings.Cut(reply, `value="`)
	server, _, _ := strings.Cut(value, `"`)
	servers, err := h.servers(ctx, "writes")
	return servers[server], err
}

// servers returns the nodes of the servers of a backend that are up, by the server's name.
func (h *HAProxy) servers(ctx context.Context, backend string) (map[string]string, error) {
	text, err := h.Command(ctx, "show servers state "+backend, "")
	if err != nil {
		return nil, err
	}
	up := map[string]string{}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line) // be_id be_name srv_id srv_name srv_addr srv_op_state ... srv_port (19th)
		if len(fields) < 19 || fields[1] != backend || fields[5] != "2" {
			continue
		}
		up[fields[3]] = h.nameOf(fields[4] + ":" + fields[18])
	}
	return up, nil
}

// nameOf returns the name of the node with this API address.
func (h *HAProxy) nameOf(address string) string {
	for _, n := range h.nodes {
		if n.API == address {
			return n.Name
		}
	}
	return address
}

// Sessions returns the number of requests that a node currently has from a backend.
func (h *HAProxy) Sessions(ctx context.Context, backend, node string) (int, error) {
	servers, err := h.servers(ctx, backend)
	if err != nil {
		return 0, err
	}
	text, err := h.Command(ctx, "show stat", "")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(text) {
		fields := strings.Split(line, ",") // pxname,svname,qcur,qmax,scur,...
		if len(fields) > 4 && fields[0] == backend && servers[fields[1]] == node {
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

// accessIn parses a line of the access log. Other lines are not found.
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
	FrontProcess
	Front *Node // for requests to it
}

// NewRouter chooses a port for a router. If h is not nil, the router keeps the state of that
// HAProxy up to date. It does not start the router.
func (c *Cluster) NewRouter(h *HAProxy) (*Router, error) {
	ports, err := c.ports.take(1)
	if err != nil {
		return nil, err
	}
	r := &Router{Front: c.withAccess(&Node{Name: "router", API: loopback(ports[0])})}
	arguments := []string{"router", "--cluster=" + c.opt.Name, "--seeds=" + c.Peers(), "--listen=" + r.Front.API}
	arguments = append(arguments, c.securityFlags(r.Front)...)
	if h != nil {
		arguments = append(arguments, "--haproxy-socket="+h.Socket)
	}
	r.FrontProcess = FrontProcess{Name: "router", LogFile: filepath.Join(c.opt.Dir, "router.log"), program: c.opt.Binary, arguments: arguments}
	return r, nil
}

// MakeHAProxyRepeatWrites changes the haproxy.cfg in a directory so that HAProxy repeats writes
// that it has already sent. This is a mutant: tests check that writes executed twice are then
// found.
func MakeHAProxyRepeatWrites(directory string) error {
	const guard, mode = "    http-request disable-l7-retry unless read\n", "    option http-server-close\n"
	h := HAProxy{Directory: directory}
	return errors.Join(h.Replace(guard, ""), h.Replace(mode, mode+"    retry-on all-retryable-errors\n"))
}
