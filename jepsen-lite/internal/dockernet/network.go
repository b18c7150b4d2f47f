package dockernet

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Image is the image with the tools that write the rules. `make nettools` builds it.
const Image = "kvorum/nettools:local"

// Engine runs docker commands.
type Engine interface {
	// Pipe runs a command with the given input and returns its output.
	Pipe(ctx context.Context, input string, arguments ...string) (output string, err error)
	// Container returns the id of a member's container.
	Container(ctx context.Context, member string) (id string, err error)
}

// Network is a network of the container engine. It is safe for concurrent use.
type Network struct {
	Name   string
	Engine Engine

	mu     sync.Mutex
	faults []fault // faults that may be active
	number int     // of the last fault
}

type fault interface {
	Heal(ctx context.Context) error
}

// Heal ends all faults.
func (n *Network) Heal(ctx context.Context) error {
	n.mu.Lock()
	faults := slices.Clone(n.faults)
	n.mu.Unlock()
	var errs []error
	for _, f := range faults {
		errs = append(errs, f.Heal(ctx))
	}
	return errors.Join(errs...)
}

// add records a fault before it is created, so that a partly created fault is healed too.
func (n *Network) add(f fault) (number int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.number++
	n.faults = append(n.faults, f)
	return n.number
}

func (n *Network) remove(f fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = slices.DeleteFunc(n.faults, func(other fault) bool { return other == f })
}

// Label marks the containers that write rules; its value is the network's name.
const Label = "kvorum.nettools"

// runIn runs a shell script in the member's network.
func (n *Network) runIn(ctx context.Context, member, script string) (string, error) {
	id, err := n.Engine.Container(ctx, member)
	if err != nil {
		return "", err
	}
	out, err := n.Engine.Pipe(ctx, script, oneShot("container:"+id, n.Name)...)
	if err != nil {
		err = fmt.Errorf("in the network of %s: %w", member, err)
	}
	return out, err
}

// oneShot returns the docker command that runs the shell script in its input within a network. The
// container may only configure this network, and is removed afterwards.
func oneShot(network, label string) []string {
	return []string{"run", "--rm", "-i", "--network", network, "--label", Label + "=" + label,
		"--cap-drop", "ALL", "--cap-add", "NET_ADMIN", "--security-opt", "no-new-privileges", "--read-only",
		Image, "sh", "-eu"}
}

// undo runs a script that removes a fault. If the container has ended, its network has ended too,
// so there is nothing to remove.
func (n *Network) undo(ctx context.Context, member, script string) error {
	_, err := n.runIn(ctx, member, script)
	if err == nil {
		return nil
	}
	id, asking := n.Engine.Container(ctx, member)
	if asking != nil {
		return errors.Join(err, asking)
	}
	runs, asking := n.Engine.Pipe(ctx, "", "inspect", "-f", "{{.State.Running}}", id)
	if asking == nil && strings.TrimSpace(runs) == "false" {
		return nil
	}
	return errors.Join(err, asking)
}

// address returns the current address of a member. It can change when the member is connected to
// the network again.
func (n *Network) address(ctx context.Context, member string) (string, error) {
	id, err := n.Engine.Container(ctx, member)
	if err != nil {
		return "", err
	}
	out, err := n.Engine.Pipe(ctx, "", "inspect", "-f",
		fmt.Sprintf("{{with index .NetworkSettings.Networks %q}}{{.IPAddress}}{{end}}", n.Name), id)
	address := strings.TrimSpace(out)
	if err == nil && address == "" {
		err = fmt.Errorf("%s has no address in the network %s", member, n.Name)
	}
	return address, err
}

// ErrNoTools is returned if Image does not exist and cannot be built here.
var ErrNoTools = errors.New("no image " + Image)

// tryWithin limits the duration of Try. It takes about one second, or three on a busy host.
const tryWithin = 30 * time.Second

// Possible returns an error if there is no engine or if it cannot write rules. It returns an
// ErrNoTools if neither the image nor the tools to build it are there. It does not build the image.
// Only Try, after the image was built, shows whether the image works.
func Possible() error {
	ctx, cancel := context.WithTimeout(context.Background(), tryWithin)
	defer cancel()
	has, err := exec.CommandContext(ctx, "docker", "image", "ls", "-q", Image).CombinedOutput()
	switch {
	case err != nil:
		return fmt.Errorf("docker image ls: %w: %s", err, strings.TrimSpace(string(has)))
	case len(has) > 0:
		return Try(ctx)
	}
	if _, err := exec.LookPath("apt-get"); err != nil {
		return fmt.Errorf("%w, and to make it from Debian packages: %w", ErrNoTools, err)
	}
	return nil
}

// Try writes all kinds of rules into a separate temporary network, to check that the image and the
// kernel support them. It needs the Image.
func Try(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	queue, err := netns.Queue(128)
	if err != nil {
		return err
	}
	f := &Fault{Links: []netns.Link{{From: "there", To: "here"}}, PerMill: 500, table: "kvorum_trial"}
	script := f.write("here", map[string]string{"there": "192.0.2.1"}) + "nft -j list counters table ip " + f.table +
		"\n" + slowDown("lo", queue)
	cmd := exec.CommandContext(ctx, "docker", oneShot("none", "trial")...)
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("a trial of rules for a container's network: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
