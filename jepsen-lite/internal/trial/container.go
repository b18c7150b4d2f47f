package trial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

func (s *containers) newTarget() *nemesis.Target {
	t := &nemesis.Target{
		Network:   containerNetwork{s},
		Unplugger: containerUnplugger{s},
		Throttle:  s.throttle,
		Proxy:     container{s, "haproxy"},
		Router:    container{s, routerService},
	}
	for _, service := range s.Nodes() {
		t.Nodes = append(t.Nodes, container{s, service})
	}
	t.Replicas = s.replicas
	t.Leader = s.leader
	t.Grower = newContainerGrower(s)
	return t
}

// replicas asks the cluster for the nodes that have a replica of the shard, through HAProxy. It
// waits, because another fault may have killed HAProxy.
func (s *containers) replicas(ctx context.Context, shard int) (nodes []nemesis.Node, err error) {
	var status wire.ClusterStatus
	err = cluster.WaitFor(ctx, "the status of the cluster", func(ctx context.Context) (err error) {
		status, err = s.kv.ClusterStatus(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	replicas, err := replicasIn(status, shard)
	for _, r := range replicas {
		nodes = append(nodes, container{s, r.ID})
	}
	return nodes, err
}

func replicasIn(status wire.ClusterStatus, shard int) ([]wire.ReplicaStatus, error) {
	for _, s := range status.Shards {
		if int(s.Shard) == shard {
			return s.Replicas, nil
		}
	}
	return nil, fmt.Errorf("the cluster has no shard %d", shard)
}

// leader asks the cluster for the leader through HAProxy. Shortly after a leader was stopped, the
// other nodes still report it, so leader also checks that its container runs.
func (s *containers) leader(ctx context.Context, shard int) (nemesis.Node, error) {
	var leads container
	err := cluster.WaitFor(ctx, fmt.Sprintf("a leader of shard %d", shard), func(ctx context.Context) error {
		status, err := s.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		replicas, err := replicasIn(status, shard)
		if err != nil {
			return err
		}
		var leaders []string
		for _, r := range replicas {
			if r.Status != nil && r.Status.Role == "leader" {
				leaders = append(leaders, r.ID)
			}
		}
		if len(leaders) != 1 {
			return fmt.Errorf("these say that they lead: %v", leaders)
		}
		leads = container{s, leaders[0]}
		state, err := leads.state(ctx)
		if err == nil && (!state.Running || state.Paused || !state.connected) {
			err = fmt.Errorf("%s led and is gone", leads.service)
		}
		return err
	})
	return leads, leaderError(err)
}

// container is a container of the deployment, with the methods that nemeses need.
type container struct {
	of      *containers
	service string
}

// state is the state of a container as the engine reports it.
type state struct {
	Running, Paused bool
	ExitCode        int
	connected       bool // to the cluster's network
	throttled       bool // has a quota of CPU time
	// how often the engine restarted the container after an unexpected exit, since the last
	// explicit start
	restarts int
	id       string
}

const routerService = "router"

func (c container) state(ctx context.Context) (state, error) {
	id, err := c.of.Container(ctx, c.service)
	if err != nil {
		return state{}, err
	}
	text, err := c.of.Docker(ctx, "inspect", id)
	if err != nil {
		return state{}, err
	}
	var all []struct {
		State           state
		RestartCount    int
		HostConfig      struct{ CPUQuota int64 } // CpuQuota
		NetworkSettings struct{ Networks map[string]any }
	}
	if err := json.Unmarshal([]byte(text), &all); err != nil || len(all) != 1 {
		return state{}, fmt.Errorf("docker inspect %s: %w",
			c.service, errors.Join(err, fmt.Errorf("%d containers", len(all))))
	}
	now := all[0].State
	now.id = id
	now.restarts = all[0].RestartCount
	now.connected = len(all[0].NetworkSettings.Networks) > 0
	now.throttled = all[0].HostConfig.CPUQuota > 0
	return now, nil
}

// do runs a docker command on the container and returns when the engine reports the expected state.
func (c container) do(ctx context.Context, want func(state) bool, command ...string) (state, error) {
	id, err := c.of.Container(ctx, c.service)
	if err != nil {
		return state{}, err
	}
	if _, err := c.of.Docker(ctx, append(command, id)...); err != nil {
		return state{}, err
	}
	var now state
	return now, cluster.WaitFor(ctx, strings.Join(command, " ")+" of "+c.service, func(ctx context.Context) error {
		now, err = c.state(ctx)
		if err == nil && !want(now) {
			err = fmt.Errorf("%+v", now)
		}
		return err
	})
}

func (c container) ID() string { return c.service }

func (c container) Kill(ctx context.Context) (string, error) {
	now, err := c.do(ctx, func(s state) bool { return !s.Running }, "kill", "-s", "KILL")
	const killed = 128 + 9
	if err == nil && now.ExitCode != killed {
		err = fmt.Errorf("%s ended with code %d, not by SIGKILL", c.service, now.ExitCode)
	}
	return fmt.Sprintf("container %s ended by SIGKILL", c.service), err
}

// Start starts the container. It first records how often the engine has restarted the container
// automatically, because an explicit start resets that number.
func (c container) Start(ctx context.Context) error {
	before, err := c.state(ctx)
	if err != nil {
		return err
	}
	c.of.endedUnasked(c.service, before.restarts)
	_, err = c.do(ctx, func(s state) bool { return s.Running }, "start")
	return err
}

// Ready waits until the other nodes see the node as ready, through HAProxy. For HAProxy and the
// router it waits until HAProxy serves.
func (c container) Ready(ctx context.Context) error {
	return cluster.WaitFor(ctx, c.service+" to be ready", func(ctx context.Context) error {
		status, err := c.of.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		replicas := 0
		for _, shard := range status.Shards {
			for _, r := range shard.Replicas {
				if r.ID != c.service {
					continue
				}
				if err := ready(r); err != nil {
					return err
				}
				replicas++
			}
		}
		if replicas > 0 {
			return nil
		}
		if slices.Contains(c.of.Nodes(), c.service) { // a node without replicas is new or was drained
			return joined(status, c.service)
		}
		now, err := c.state(ctx)
		if err == nil && !now.Running {
			err = fmt.Errorf("%s does not run", c.service)
		}
		if err == nil && c.service == routerService {
			_, err = c.of.Docker(ctx, "exec", now.id, "/kvorum", "health", "--timeout="+probeTimeout.String(),
				"http://127.0.0.1:8080/v1/health/ready")
		}
		return err
	})
}

func (c container) Pause(ctx context.Context) (string, error) {
	_, err := c.do(ctx, func(s state) bool { return s.Paused }, "pause")
	return fmt.Sprintf("container %s is paused", c.service), err
}

func (c container) Paused() error {
	now, err := c.state(context.Background())
	if err == nil && !now.Paused {
		err = fmt.Errorf("%s is not paused", c.service)
	}
	return err
}

func (c container) Resume(ctx context.Context) error {
	_, err := c.do(ctx, func(s state) bool { return s.Running && !s.Paused }, "unpause")
	return err
}

func (c container) Terminate(ctx context.Context) (string, error) {
	now, err := c.do(ctx, func(s state) bool { return !s.Running }, "stop", "-t", "20")
	if err == nil && now.ExitCode != 0 {
		err = fmt.Errorf("%s, asked to end, ended with code %d", c.service, now.ExitCode)
	}
	return c.service + " ended with code 0", err
}

func (c container) EndedByReadError() (bool, error) { return false, nil }

// Reload makes HAProxy's master, the first process of the container, start a new worker.
func (c container) Reload(ctx context.Context) (string, error) {
	id, err := c.of.Container(ctx, c.service)
	if err != nil {
		return "", err
	}
	return reloaded(ctx, func(ctx context.Context) error {
		_, err := c.of.Docker(ctx, "kill", "-s", "HUP", id)
		return err
	}, c.of.Worker)
}

// saveLog saves the output of the container, including earlier starts, under the same file name
// that a trial with processes uses.
func (c container) saveLog(ctx context.Context) error {
	id, err := c.of.Container(ctx, c.service)
	if err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(c.of.logs, c.service+".log"))
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "docker", "logs", id)
	cmd.Stdout, cmd.Stderr = f, f
	return errors.Join(cmd.Run(), f.Close())
}

// saveData copies the data directory of a stopped container to the location that a trial with
// processes uses.
func (c container) saveData(ctx context.Context) error {
	id, err := c.of.Container(ctx, c.service)
	if err != nil {
		return err
	}
	_, err = c.of.Docker(ctx, "cp", id+":/data", c.of.directory(c.service))
	return err
}

// The CPU quota of a throttled container: about the smallest with which it still makes progress.
const (
	quotaPeriod = 100 * time.Millisecond
	quota       = quotaPeriod / 50
	noQuota     = "-1"
)

// throttle limits a container to one fiftieth of a CPU.
func (s *containers) throttle(ctx context.Context, member string) (nemesis.NetworkFault, error) {
	c := container{s, member}
	before, err := s.CPU(ctx, member)
	if err != nil {
		return nil, err
	}
	_, err = c.do(ctx, func(s state) bool { return s.throttled }, "update", "--cpu-period",
		fmt.Sprint(quotaPeriod.Microseconds()), "--cpu-quota", fmt.Sprint(quota.Microseconds()))
	if err != nil {
		return nil, errors.Join(err, c.unthrottle(ctx))
	}
	return throttled{c, before[member], time.Now()}, nil
}

// throttled is a container with a CPU quota, and its throttling counters before that.
type throttled struct {
	container
	before cluster.Usage
	began  time.Time
}

// leastThrottled is the minimum fraction of periods in which the container must have used up its
// quota. Below that, the quota hardly slowed the container down, and the fault is not proved.
const leastThrottled = 0.6

func (t throttled) Proof(ctx context.Context) (string, error) {
	usage, err := t.of.CPU(ctx, t.service)
	now := usage[t.service]
	periods, waited := now.Throttled-t.before.Throttled, now.Waited-t.before.Waited
	if all := time.Since(t.began) / quotaPeriod; err == nil && float64(periods) < leastThrottled*float64(all) {
		err = fmt.Errorf("%w: %s wanted more CPU time than it has in only %d periods of %d",
			nemesis.ErrNoProof, t.service, periods, all)
	}
	return fmt.Sprintf("its threads waited %.1f s, in %d periods of %s, for CPU time",
		waited.Seconds(), periods, quotaPeriod), err
}

func (t throttled) Heal(ctx context.Context) error { return t.unthrottle(ctx) }

func (c container) unthrottle(ctx context.Context) error {
	_, err := c.do(ctx, func(s state) bool { return !s.throttled }, "update", "--cpu-quota", noQuota)
	return err
}
