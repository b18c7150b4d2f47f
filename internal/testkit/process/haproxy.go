package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// HAProxy is a real HAProxy with the project's configuration. It runs as a single process.
type HAProxy struct {
	Process
	API       string // host:port
	Ops       string // host:port
	Socket    string // admin socket
	Directory string // copy of haproxy/
}

// commandTimeout limits one command at the admin socket.
const commandTimeout = time.Second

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

// NewHAProxy copies the configuration from the directory source to work/haproxy, and chooses ports.
// node is the API address that HAProxy uses at first. It does not start HAProxy.
func NewHAProxy(source, work string, block *PortBlock, node string) (*HAProxy, error) {
	program, err := FindHAProxy()
	if err != nil {
		return nil, err
	}
	ports, err := block.Take(2)
	if err != nil {
		return nil, err
	}
	h := &HAProxy{API: Loopback(ports[0]), Ops: Loopback(ports[1]), Directory: filepath.Join(work, "haproxy")}
	h.Name, h.LogFile = "haproxy", filepath.Join(work, "haproxy.log")
	h.Socket, h.Command = filepath.Join(h.Directory, "admin.sock"), []string{program, "-db", "-f", h.ConfigFile()}
	h.Env = []string{
		"KVORUM_LB_API=" + h.API, "KVORUM_LB_OPS=" + h.Ops, "KVORUM_LB_SOCKET=" + h.Socket, "KVORUM_LB_NODE=" + node,
	}
	return h, os.CopyFS(h.Directory, os.DirFS(source))
}

// ConfigFile returns the path of the copy of haproxy.cfg that it uses.
func (h *HAProxy) ConfigFile() string { return filepath.Join(h.Directory, "haproxy.cfg") }

// SlotMap is the name by which HAProxy knows its slot map.
const SlotMap = "slots.map"

// Ask sends one line to the admin socket. If payload is not empty, it is sent too.
func (h *HAProxy) Ask(ctx context.Context, line, payload string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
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

// LeaderAddress returns the address to which HAProxy sends a shard's writes, or "" if it knows no
// leader that is up.
func (h *HAProxy) LeaderAddress(ctx context.Context, shard wire.Shard) (string, error) {
	reply, err := h.Ask(ctx, fmt.Sprintf("get map %s s%d/leader", SlotMap, shard), "")
	if err != nil {
		return "", err
	}
	_, value, _ := strings.Cut(reply, `value="`)
	server, _, _ := strings.Cut(value, `"`)
	servers, err := h.Servers(ctx, "writes")
	return servers[server], err
}

// Servers returns the addresses of the servers of a backend that are up, by the server's name.
func (h *HAProxy) Servers(ctx context.Context, backend string) (map[string]string, error) {
	text, err := h.Ask(ctx, "show servers state "+backend, "")
	if err != nil {
		return nil, err
	}
	up := map[string]string{}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line) // be_id be_name srv_id srv_name srv_addr srv_op_state ... srv_port (19th)
		if len(fields) < 19 || fields[1] != backend || fields[5] != "2" {
			continue
		}
		up[fields[3]] = fields[4] + ":" + fields[18]
	}
	return up, nil
}

// CheckUp returns nil if HAProxy knows a leader of each shard, and n nodes are up.
func (h *HAProxy) CheckUp(ctx context.Context, shards, n int) error {
	if err := h.Alive(); err != nil {
		return err
	}
	for _, backend := range []string{"reads", "writes", "repeatable"} {
		servers, err := h.Servers(ctx, backend)
		if err != nil || len(servers) != n {
			return errors.Join(err, fmt.Errorf("up in %s: %v", backend, servers))
		}
	}
	for shard := range shards {
		if leader, err := h.LeaderAddress(ctx, wire.Shard(shard)); err != nil || leader == "" {
			return errors.Join(err, fmt.Errorf("no leader of shard %d", shard))
		}
	}
	return nil
}
