package netns

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os/exec"
	"strings"
	"sync"
)

// Host is the member name of the host itself.
const Host = "host"

// Network is a set of network namespaces, connected by one switch. It is safe for concurrent use.
// The caller must close it.
type Network struct {
	id      string
	subnet  netip.Prefix
	members []string          // in the order given; Host is not among them
	port    map[string]string // interface of the switch for each member and Host

	cleaner      *exec.Cmd
	cleanerInput io.Closer // closing it makes the cleaner remove everything

	mu     sync.Mutex
	faults []*Fault // in force
	slow   []*Slow  // in force
	number int      // of the last fault
	closed bool
}

// ErrNoNamespaces is returned if this host or user cannot create network namespaces.
var ErrNoNamespaces = errors.New("no network namespaces")

// Possible returns an ErrNoNamespaces if this host or user cannot create network namespaces.
func Possible() error { return possible() }

// cleanerScript waits for the end of its input and then removes the interface $1 and the namespaces
// in the other arguments.
const cleanerScript = `read -r _; ip link del "$1" 2>/dev/null; shift; for n; do ip netns del "$n" 2>/dev/null; ` +
	`done; exit 0`

// New creates a namespace for each member and connects them. Several networks can exist at the same
// time. The error is an ErrNoNamespaces if this host or user cannot create namespaces.
func New(ctx context.Context, members ...string) (*Network, error) {
	if err := Possible(); err != nil {
		return nil, err
	}
	if len(members) == 0 || len(members) > 250 {
		return nil, fmt.Errorf("netns: %d members", len(members))
	}
	var id [3]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, err
	}
	subnet, err := freeSubnet()
	if err != nil {
		return nil, err
	}
	n := &Network{
		id:      "kv" + hex.EncodeToString(id[:]),
		subnet:  subnet,
		members: members,
		port:    map[string]string{Host: "host"},
	}
	for i, m := range members {
		if _, double := n.port[m]; double {
			return nil, fmt.Errorf("netns: member %q twice", m)
		}
		n.port[m] = fmt.Sprintf("p%d", i)
	}
	if err := n.startCleaner(); err != nil {
		return nil, err
	}
	if err := n.connect(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Network) startCleaner() error {
	arguments := []string{"-c", cleanerScript, "cleaner", n.id, n.switchName()}
	for _, m := range n.members {
		arguments = append(arguments, n.namespace(m))
	}
	n.cleaner = exec.Command("sh", arguments...)
	ownProcessGroup(n.cleaner)
	input, err := n.cleaner.StdinPipe()
	if err != nil {
		return err
	}
	n.cleanerInput = input
	return n.cleaner.Start()
}

func (n *Network) switchName() string             { return n.id + "-switch" }
func (n *Network) namespace(member string) string { return n.id + "-" + member }

// connect creates the switch, the namespaces and the links. The interface of every member is called
// eth0.
func (n *Network) connect(ctx context.Context) error {
	sw := n.switchName()
	steps := [][]string{
		{"netns", "add", sw},
		{"-n", sw, "link", "add", "br0", "type", "bridge"},
		{"-n", sw, "link", "set", "br0", "up"},
		{"link", "add", n.id, "type", "veth", "peer", "name", n.port[Host], "netns", sw},
		{"addr", "add", n.withBits(Host), "dev", n.id},
		{"link", "set", n.id, "up"},
		{"-n", sw, "link", "set", n.port[Host], "master", "br0", "up"},
	}
	for _, m := range n.members {
		ns, port := n.namespace(m), n.port[m]
		steps = append(steps,
			[]string{"netns", "add", ns},
			[]string{"link", "add", port, "netns", sw, "type", "veth", "peer", "name", "eth0", "netns", ns},
			[]string{"-n", sw, "link", "set", port, "master", "br0", "up"},
			[]string{"-n", ns, "addr", "add", n.withBits(m), "dev", "eth0"},
			[]string{"-n", ns, "link", "set", "eth0", "up"},
			[]string{"-n", ns, "link", "set", "lo", "up"},
		)
	}
	for _, step := range steps {
		if _, err := run(ctx, "", "ip", step...); err != nil {
			return err
		}
	}
	return n.makeChain(ctx)
}

// Members returns the members, without Host.
func (n *Network) Members() []string { return append([]string(nil), n.members...) }

// Address returns the IP address of a member or of Host in this network.
func (n *Network) Address(member string) netip.Addr {
	a := n.subnet.Addr().As4()
	a[3] = 254
	for i, m := range n.members {
		if m == member {
			a[3] = byte(i + 1)
		}
	}
	return netip.AddrFrom4(a)
}

func (n *Network) withBits(member string) string {
	return netip.PrefixFrom(n.Address(member), n.subnet.Bits()).String()
}

// Command returns the arguments to put before a command line to run it in the member's namespace.
// The process id and the parent stay the same.
func (n *Network) Command(member string) []string {
	return []string{"nsenter", "--net=" + n.file(n.namespace(member)), "--"}
}

func (n *Network) file(namespace string) string { return "/run/netns/" + namespace }

// checkMembers returns an error for unknown members.
func (n *Network) checkMembers(members ...string) error {
	for _, m := range members {
		if _, ok := n.port[m]; !ok {
			return fmt.Errorf("netns: no member %q", m)
		}
	}
	return nil
}

// Close removes the network. Processes in the namespaces should have ended before.
func (n *Network) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	n.closed = true
	return errors.Join(n.cleanerInput.Close(), n.cleaner.Wait())
}

// run runs a program to its end and returns its output.
func run(ctx context.Context, input, program string, arguments ...string) (string, error) {
	var out, problems strings.Builder
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &problems
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s",
			program, strings.Join(arguments, " "), err, strings.TrimSpace(problems.String()))
	}
	return out.String(), nil
}

// inSwitch runs a program in the namespace of the switch.
func (n *Network) inSwitch(ctx context.Context, input, program string, arguments ...string) (string, error) {
	return run(ctx, input, "nsenter", append([]string{
		"--net=" + n.file(n.switchName()), "--", program,
	}, arguments...)...)
}
