package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// containers is the cluster of the unchanged docker-compose.yml, with its own project name and
// ports.
type containers struct {
	*cluster.Compose
	kv     *client.Client // through HAProxy
	front  *cluster.Node  // also through HAProxy, but without automatic retries
	shards int            // number of shards at the start
	logs   string         // directory
	data   string         // directory to which the volumes are copied at the end
	target *nemesis.Target

	network *dockernet.Network

	unasked struct {
		sync.Mutex
		ends map[string]int // unexpected exits by service, as recorded by endedUnasked
	}
}

// endedUnasked adds times to the number of unexpected exits of a service, and returns the total.
func (s *containers) endedUnasked(service string, times int) int {
	s.unasked.Lock()
	defer s.unasked.Unlock()
	if s.unasked.ends == nil {
		s.unasked.ends = map[string]int{}
	}
	s.unasked.ends[service] += times
	return s.unasked.ends[service]
}

const (
	imagesTimeout = 10 * time.Minute // for building the images from scratch, including kvorum
	// probeTimeout limits one health check across the network. It is much longer than a check
	// takes, even on a busy host.
	probeTimeout = 2 * time.Second
	// statusTimeout limits one request for the status of the cluster. Such a request waits for
	// replicas that are down.
	statusTimeout   = 3 * time.Second
	lastLogsTimeout = time.Second
)

func newContainers(ctx context.Context, c Config) (*containers, error) {
	out, err := filepath.Abs(c.Out) // docker commands run in another working directory
	if err != nil {
		return nil, err
	}
	s := &containers{logs: filepath.Join(out, logDirectory), data: filepath.Join(out, dataDirectory)}
	if err := errors.Join(os.MkdirAll(s.logs, 0o755), os.MkdirAll(s.data, 0o755)); err != nil {
		return nil, err
	}
	s.Compose, err = cluster.NewCompose(ctx, c.Checkout, fmt.Sprintf("kvorum-jepsen-%d", os.Getpid()), c.Nodes)
	if err != nil {
		return nil, err
	}
	c.Say("building the images")
	if err := s.buildImages(ctx, c.Program); err != nil {
		return nil, errors.Join(err, s.Remove())
	}
	s.shards = c.Shards
	s.network = &dockernet.Network{Name: s.Project + "_cluster", Engine: s.Compose}
	s.target = s.newTarget()
	return s, nil
}

func (s *containers) buildImages(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, imagesTimeout)
	defer cancel()
	if program != "" {
		return s.BuildImagesFrom(ctx, program)
	}
	return s.BuildImages(ctx)
}

func (s *containers) start(ctx context.Context) error {
	if err := errors.Join(s.Up(ctx), s.Administer(ctx)); err != nil {
		return err
	}
	s.front = s.Front()
	var err error
	s.kv, err = client.New(client.Config{
		Endpoints:      []string{s.URL()},
		Timeout:        statusTimeout,
		AttemptTimeout: statusTimeout,
	})
	if err != nil {
		return err
	}
	if err := s.waitHealthy(ctx); err != nil || len(s.Nodes()) == cluster.ComposeNodes {
		return err
	}
	return s.waitSpread(ctx)
}

// waitSpread waits until replicas have moved to the nodes of the profile grow, which join after the
// cluster was created. Otherwise the first fault would hit shards that have four replicas because a
// move is in progress.
func (s *containers) waitSpread(ctx context.Context) error {
	return cluster.WaitFor(ctx, "the replicas to spread over all nodes", func(ctx context.Context) error {
		plan, err := s.kv.Plan(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(plan.Nodes, func(n wire.PlacementNode) bool { return n.Replicas == 0 }) {
			return errors.New("a node has no replica")
		}
		if len(plan.Shards) < s.shards || len(plan.Steps) > 0 {
			return fmt.Errorf("%d shards have a leader, %d steps are left", len(plan.Shards), len(plan.Steps))
		}
		return nil
	})
}

func (s *containers) nemesisTarget() *nemesis.Target { return s.target }

// waitHealthy waits until, seen through HAProxy, every node has joined, every replica is ready and
// every shard has a leader.
func (s *containers) waitHealthy(ctx context.Context) error {
	return cluster.WaitFor(ctx, "the deployment to be whole", func(ctx context.Context) error {
		status, err := s.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		for _, shard := range status.Shards {
			if shard.Leader == "" {
				return fmt.Errorf("shard %d has no leader", shard.Shard)
			}
			for _, r := range shard.Replicas {
				if err := ready(r); err != nil {
					return err
				}
			}
		}
		if len(status.Shards) < s.shards {
			return fmt.Errorf("%d shards", len(status.Shards))
		}
		return joined(status, s.Nodes()...)
	})
}

// joined returns an error that names one of the nodes that has not joined the cluster.
func joined(status wire.ClusterStatus, nodes ...string) error {
	for _, name := range nodes {
		if !slices.ContainsFunc(status.Nodes, func(n wire.NodeState) bool { return n.Name == name && n.Joined }) {
			return fmt.Errorf("%s has not joined", name)
		}
	}
	return nil
}

func ready(r wire.ReplicaStatus) error {
	if r.Status == nil {
		return fmt.Errorf("%s can't be asked: %s", r.ID, r.Error)
	}
	if !r.Status.Ready {
		return fmt.Errorf("%s is not ready: %v", r.ID, r.Status.NotReady)
	}
	return nil
}

// repair starts, unpauses and reconnects all containers, and removes all network rules and CPU
// quotas.
func (s *containers) repair(ctx context.Context) error {
	errs := []error{s.network.Heal(ctx)}
	for _, service := range s.Services() {
		part := container{s, service}
		state, err := part.state(ctx)
		errs = append(errs, err)
		switch {
		case err != nil:
		case state.Paused:
			errs = append(errs, part.Resume(ctx))
		case !state.Running:
			errs = append(errs, part.Start(ctx))
		}
		if err == nil && state.throttled {
			errs = append(errs, part.unthrottle(ctx))
		}
		if err == nil && !state.connected {
			errs = append(errs, s.connect(ctx, service))
		}
	}
	return errors.Join(append(errs, s.waitHealthy(ctx))...)
}

func (s *containers) endpoints() (urls []string, only bool) { return []string{s.URL()}, true }

func (s *containers) ways() map[string][]string {
	return map[string][]string{ThroughHAProxy: {"http://" + s.API}}
}

func (s *containers) everyEndpoint() []string { return []string{s.URL()} }

func (s *containers) watchEndpoints() []string { return s.everyEndpoint() }

func (s *containers) replicaStates(ctx context.Context) ([]replicaState, error) {
	status, err := s.kv.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	return statesIn(status)
}

func (s *containers) order(states []replicaState) order {
	directories := map[string]string{}
	for _, node := range s.Nodes() {
		directories[node] = s.directory(node)
	}
	return readOrder(states, directories)
}

// directory returns the directory to which the volume of a node is copied.
func (s *containers) directory(node string) string { return filepath.Join(s.data, node) }

// close stops the nodes, saves logs and data, and removes containers, network and volumes. It
// returns an error if the engine had to restart a container, because that means that the container
// exited unexpectedly.
func (s *containers) close(ctx context.Context) error {
	if s.kv != nil {
		s.kv.Close()
	}
	var err error
	if ctx.Err() == nil {
		err = errors.Join(s.checkRestarts(ctx), s.stopNodes(ctx))
	}
	return errors.Join(err, s.saveLogs(ctx), s.Remove())
}

// saveLogs saves the logs of all services. It tries that for a short time even if ctx has ended.
func (s *containers) saveLogs(ctx context.Context) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lastLogsTimeout)
		defer cancel()
	}
	return s.onEach(s.Services(), func(c container) error { return c.saveLog(ctx) })
}

// checkRestarts returns an error that names the containers that have exited unexpectedly.
func (s *containers) checkRestarts(ctx context.Context) error {
	var errs []error
	for _, service := range s.Services() {
		part := container{s, service}
		state, err := part.state(ctx)
		if err == nil {
			if ends := s.endedUnasked(service, state.restarts); ends > 0 {
				err = fmt.Errorf("%s ended unasked, %d times", service, ends)
			}
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// stopNodes stops all nodes in an orderly way, and then copies their data.
func (s *containers) stopNodes(ctx context.Context) error {
	return s.onEach(s.Nodes(), func(c container) error {
		_, err := c.Terminate(ctx)
		return errors.Join(err, c.saveData(ctx))
	})
}

// onEach calls do for the containers of the services, all at the same time.
func (s *containers) onEach(services []string, do func(container) error) error {
	return await.AllJoined(services, func(service string) error { return do(container{s, service}) })
}

func (s *containers) alarms() ([]string, error) {
	return cluster.AlarmsIn(s.logs, s.Nodes())
}

func (s *containers) logTails(lines int) string {
	var b strings.Builder
	for _, service := range s.Services() {
		b.WriteString(cluster.LogTail(filepath.Join(s.logs, service+".log"), lines))
	}
	return b.String()
}
