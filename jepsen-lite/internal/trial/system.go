package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	lin "github.com/kvorum/kvorum/linearizability"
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
	// ways returns the routes to the cluster on which outages are measured, as a map from
	// ThroughNodes or ThroughHAProxy to the endpoints of that route.
	ways() map[string][]string
	// everyEndpoint returns all endpoints, for the reads at the end.
	everyEndpoint() []string
	// watchEndpoints returns all endpoints that serve watches.
	watchEndpoints() []string
	// replicaStates asks every replica for its last applied index and the digest of its state.
	replicaStates(ctx context.Context) ([]replicaState, error)
	// close ends all processes, and reports those that had exited unexpectedly. If ctx has ended,
	// close finishes as fast as it can, and the data of the nodes may be lost.
	close(ctx context.Context) error
	// The following methods inspect the logs and data that remain after close.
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

// leaders returns the changes of leaders, as the receipts of writes show them. A write is executed
// by the leader of its term, so the first acknowledged write of a term identifies the leader. A
// leader that executed no write is not in the list.
func leaders(operations []lin.Operation) []lin.Annotation {
	type term struct {
		shard wire.Shard
		term  uint64
	}
	first := map[term]*lin.Operation{}
	for i := range operations {
		o := &operations[i]
		if o.Receipt == nil || !acknowledgedWrite(o) {
			continue
		}
		t := term{wire.Shard(o.Receipt.Shard), o.Receipt.Term}
		if known := first[t]; known == nil || o.Return < known.Return {
			first[t] = o
		}
	}
	var changes []lin.Annotation
	for t, o := range first {
		changes = append(changes, lin.Annotation{
			Kind:  "leader",
			Text:  fmt.Sprintf("%s in term %d", o.Node, t.term),
			Node:  fmt.Sprintf("shard %d", t.shard),
			Start: o.Return,
		})
	}
	slices.SortFunc(changes, func(a, b lin.Annotation) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Node, b.Node))
	})
	return changes
}

// reloadTimeout is the time after which a reload that had no effect is requested again. HAProxy's
// master re-executes itself after it has started its first worker, and loses a signal that arrives
// at that moment.
const reloadTimeout = 10 * time.Second

// reloaded requests a new worker from HAProxy's master until a new one serves. The proof is the
// process id of the worker that replies.
func reloaded(
	ctx context.Context, ask func(context.Context) error, worker func(context.Context) (string, error),
) (string, error) {
	before, err := worker(ctx)
	if err != nil {
		return "", err
	}
	for {
		if err := ask(ctx); err != nil {
			return "", err
		}
		limited, cancel := context.WithTimeout(ctx, reloadTimeout)
		after := ""
		err := cluster.WaitFor(limited, "HAProxy's new worker", func(ctx context.Context) (err error) {
			if after, err = worker(ctx); err != nil || after == before {
				err = errors.Join(errors.New("worker "+after), err)
			}
			return err
		})
		cancel()
		if err == nil {
			return fmt.Sprintf("HAProxy's worker is process %s, was %s", after, before), nil
		}
		if ctx.Err() != nil {
			return "", err
		}
	}
}
