package trial

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// Targets: how the cluster runs.
const (
	Processes = "processes"
	Compose   = "compose" // the project's docker-compose.yml
)

// system is a cluster that a trial can run against.
type system interface {
	// start starts everything and waits until it serves.
	start(ctx context.Context) error
	// nemesisTarget returns the cluster in the form that nemeses use.
	nemesisTarget() *nemesis.Target
	// repair heals everything that a nemesis may have left broken, and waits until all parts serve.
	repair(ctx context.Context) error
	// endpoints returns the URLs for clients, and whether clients may use only these.
	endpoints() (urls []string, only bool)
	// ways returns the ways to the cluster on which outages are measured: the name of each way, and
	// its endpoints.
	ways() map[string][]string
	// everyEndpoint returns all endpoints, for the reads at the end.
	everyEndpoint() []string
	// watchEndpoints returns all endpoints that serve watches.
	watchEndpoints() []string
	// replicaStates asks every replica for its last applied index and the digest of its state.
	replicaStates(ctx context.Context) ([]replicaState, error)
	// close ends all processes, and reports those that had already ended by themselves. If ctx has
	// ended, it takes the fastest way, and the data of the nodes may be lost.
	close(ctx context.Context) error
	// The following methods return what remains after close.
	alarms() ([]string, error)
	order(states []replicaState) order
	logTails(lines int) string
}

// leaderError marks err as a failure of the cluster: a shard with a quorum must elect a leader
// within the time that a trial waits.
func leaderError(err error) error {
	if err != nil {
		err = fmt.Errorf("%w: %w", nemesis.ErrBroken, err)
	}
	return err
}

func newSystem(ctx context.Context, c Config) (system, error) {
	if c.Target == Compose {
		return newContainers(ctx, c)
	}
	return newProcesses(ctx, c)
}
