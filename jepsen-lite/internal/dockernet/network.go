package dockernet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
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
		"--cap-drop", "ALL", "--cap-add", "NET_ADMIN", "--security-opt", "no-new-privileges", "--read-only", Image, "sh", "-eu"}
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
	out, err := n.Engine.Pipe(ctx, "", "inspect", "-f", fmt.Sprintf("{{with index .NetworkSettings.Networks %q}}{{.IPAddress}}{{end}}", n.Name), id)
	address := strings.TrimSpace(out)
	if err == nil && address == "" {
		err = fmt.Errorf("%s has no address in the network %s", member, n.Name)
	}
	return address, err
}

// forEach calls do for all members at the same time.
func forEach(members []string, do func(member string) error) error {
	errs := make([]error, len(members))
	var done sync.WaitGroup
	for i, m := range members {
		done.Go(func() { errs[i] = do(m) })
	}
	done.Wait()
	return errors.Join(errs...)
}
