package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
)

// The numbers of nodes in docker-compose.yml.
const (
	ComposeNodes     = 3 // without a profile
	ComposeNodesMost = 6 // with the profile grow
)

// Compose is the deployment of docker-compose.yml with its own project name and ports.
type Compose struct {
	Project              string
	API, Ops, Prometheus string // host:port

	nodes     int
	token     string // for administration; "" before Administer
	directory string
	command   []string
	ports     process.PortBlock // reserved until Close
	// env is the environment of commands. Of the variables that docker-compose.yml reads, it sets
	// only the image and the two ports that a user would set.
	env     []string
	observe []string // env plus the port of Prometheus

	cleaner      *exec.Cmd
	cleanerInput io.Closer // closing it makes the cleaner remove everything
}

// NewCompose prepares the deployment and starts nothing. directory contains docker-compose.yml.
// Nodes beyond ComposeNodes are those of the profile grow. The caller must call Remove.
func NewCompose(ctx context.Context, directory, project string, nodes int) (*Compose, error) {
	command, err := findCompose(ctx)
	if err != nil {
		return nil, err
	}
	var block process.PortBlock
	ports, err := block.Take(3)
	if err != nil {
		return nil, err
	}
	c := &Compose{
		Project:    project,
		API:        process.Loopback(ports[0]),
		Ops:        process.Loopback(ports[1]),
		Prometheus: process.Loopback(ports[2]),
		nodes:      nodes,
		directory:  directory,
		command:    append(command, "-p", project),
		ports:      block,
	}
	c.env = append(withoutSettings(os.Environ()), fmt.Sprintf("KVORUM_PORT=%d", ports[0]),
		fmt.Sprintf("KVORUM_OPS_PORT=%d", ports[1]), "KVORUM_IMAGE="+c.Image())
	c.observe = append(slices.Clone(c.env), fmt.Sprintf("KVORUM_PROMETHEUS_PORT=%d", ports[2]))
	return c, c.startCleaner()
}

// withoutSettings removes the variables that docker-compose.yml or compose itself reads, so that
// the result of a test does not depend on the environment of its caller.
func withoutSettings(env []string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return strings.HasPrefix(name, "KVORUM_") || strings.HasPrefix(name, "COMPOSE_") ||
			strings.HasSuffix(name, "_IMAGE")
	})
}

// Services returns the services of docker-compose.yml that Up starts, and that keep running.
func (c *Compose) Services() []string {
	services := []string{"haproxy", "router"}
	return append(services, c.Nodes()...)
}

// Nodes returns those of the services that run nodes.
func (c *Compose) Nodes() []string { return Names(c.nodes) }

// Do runs a compose command for the project, such as "stop", "n1".
func (c *Compose) Do(ctx context.Context, arguments ...string) (string, error) {
	return c.run(ctx, c.env, c.command[0], slices.Concat(c.command[1:], arguments)...)
}

// Observe runs a compose command with the profile observe.
func (c *Compose) Observe(ctx context.Context, arguments ...string) (string, error) {
	return c.run(ctx, c.observe, c.command[0],
		slices.Concat(c.command[1:], []string{"--profile", "observe"}, arguments)...)
}

// Grow runs a compose command with the profile grow.
func (c *Compose) Grow(ctx context.Context, arguments ...string) (string, error) {
	return c.run(ctx, c.env, c.command[0], slices.Concat(c.command[1:], []string{"--profile", "grow"}, arguments)...)
}

// Up starts the deployment with the same command as a user. With more than ComposeNodes nodes it
// names the services to start, because the profile grow would otherwise start all three of its
// nodes.
func (c *Compose) Up(ctx context.Context) (err error) {
	if c.nodes == ComposeNodes {
		_, err = c.Do(ctx, "up", "-d")
	} else {
		_, err = c.Grow(ctx, append([]string{"up", "-d", "init"}, c.Services()...)...)
	}
	return err
}

// Administer waits until the cluster exists, and creates an admin token in the same way as a user.
func (c *Compose) Administer(ctx context.Context) error {
	node, err := c.Container(ctx, c.Nodes()[0])
	if err != nil {
		return err
	}
	return WaitFor(ctx, "the cluster to create a token", func(ctx context.Context) error {
		// always a new name, because an attempt whose reply was lost may have created its token
		name := fmt.Sprintf("test-%d", time.Now().UnixNano())
		token, err := c.Docker(ctx, "exec", node, "/kvorum", "token", "create", name, "--admin")
		if err == nil {
			c.token = strings.TrimSpace(token)
		}
		return err
	})
}

// URL returns where clients connect, with the token of Administer.
func (c *Compose) URL() string {
	if c.token == "" {
		return "http://" + c.API
	}
	return "http://:" + c.token + "@" + c.API
}

// Front returns a Node for requests through HAProxy, with the token of Administer.
func (c *Compose) Front() *Node {
	return &Node{Process: process.Process{Name: "haproxy"}, API: c.API, http: newHTTPClient(), token: c.token}
}

// Container returns the id of a service's container.
func (c *Compose) Container(ctx context.Context, service string) (string, error) {
	// Search by labels, because the engine answers much faster than docker-compose. Include stopped
	// containers.
	out, err := c.Docker(ctx, "ps", "-aq", "--no-trunc", "--filter", "label=com.docker.compose.project="+c.Project,
		"--filter", "label=com.docker.compose.service="+service)
	id := strings.TrimSpace(out)
	if err == nil && (id == "" || strings.ContainsAny(id, " \n")) {
		err = fmt.Errorf("%s has no container, or several: %q", service, id)
	}
	return id, err
}

// Docker runs a docker command.
func (c *Compose) Docker(ctx context.Context, arguments ...string) (string, error) {
	return c.run(ctx, c.env, "docker", arguments...)
}

// Pipe runs a docker command with the given input.
func (c *Compose) Pipe(ctx context.Context, input string, arguments ...string) (string, error) {
	return c.feed(ctx, c.env, input, "docker", arguments...)
}

// Down removes containers and networks, as a user does.
func (c *Compose) Down(ctx context.Context) error {
	_, err := c.Do(ctx, "down")
	if keepsNetwork(err) {
		return nil
	}
	return err
}

// keepsNetwork reports whether err only says that a network could not be removed. Docker 20.10
// sometimes counts killed containers as users of a network, and refuses to remove the network until
// the engine is restarted. This is harmless, because the network can be reused.
func keepsNetwork(err error) bool {
	return err != nil && strings.Contains(err.Error(), "error while removing network") &&
		strings.Contains(err.Error(), "has active endpoints")
}

func (c *Compose) run(ctx context.Context, env []string, program string, arguments ...string) (string, error) {
	return c.feed(ctx, env, "", program, arguments...)
}

func (c *Compose) feed(ctx context.Context, env []string, input, program string, arguments ...string) (string, error) {
	cmd := command(ctx, program, arguments...)
	cmd.Dir, cmd.Env, cmd.Stdin = c.directory, env, strings.NewReader(input)
	var out, failed bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &failed
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w\n%s%s",
			filepath.Base(program), strings.Join(arguments, " "), err, out.Bytes(), failed.Bytes())
	}
	return out.String(), nil
}

// removeScript waits until its standard input is closed. Then it removes the containers, networks
// and volumes with the label $1, the containers with the label $2, and the image $3. After removing
// containers it lists them again, because the engine may still be executing a request from an
// interrupted command. It ignores a failure to remove a network (see keepsNetwork).
const removeScript = `read -r _
trap '' PIPE
for attempt in 1 2 3 4 5; do
	containers=$(docker ps -aq --filter "label=$1" && docker ps -aq --filter "label=$2") || exit
	[ -n "$containers" ] || break
	docker rm -f -v $containers
done
docker network prune -f --filter "label=$1" &
docker image rm --no-prune "$3" 2>/dev/null &
volumes=$(docker volume ls -q --filter "label=$1") || exit
[ -z "$volumes" ] || docker volume rm $volumes || exit
wait
[ -z "$containers" ]`

// startCleaner starts the process that removes the deployment, also if this process dies.
func (c *Compose) startCleaner() (err error) {
	c.cleaner = exec.Command("sh", "-c", removeScript, "cleaner", "com.docker.compose.project="+c.Project,
		dockernet.Label+"="+c.Project+"_cluster", c.Image())
	c.cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not end it
	c.cleaner.Stderr = new(strings.Builder)
	if c.cleanerInput, err = c.cleaner.StdinPipe(); err != nil {
		return err
	}
	return c.cleaner.Start()
}

// Remove kills and removes the containers of the project, and removes its networks, its volumes and
// the name of its image. Call it once.
func (c *Compose) Remove() error {
	if err := errors.Join(c.cleanerInput.Close(), c.cleaner.Wait(), c.ports.Close()); err != nil {
		return fmt.Errorf("remove the deployment %s: %w\n%s", c.Project, err, c.cleaner.Stderr)
	}
	return nil
}
