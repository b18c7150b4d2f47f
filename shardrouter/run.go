package shardrouter

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

const (
	tablePollWait   = 20 * time.Second       // how long a source may wait for the table to change
	tablePollSlack  = 2 * time.Second        // how long the reply may take in addition
	tableRetryPause = 200 * time.Millisecond // after a round in which no source had the table
	tableSamePause  = 50 * time.Millisecond  // after a round in which no source had a newer one
	// how often to check whether the members are registered
	registerInterval = 500 * time.Millisecond
)

// Run keeps the slot table up to date and the shards of local replicas registered until ctx ends.
// It joins its goroutines and closes the idle connections to other nodes.
func (r *Router) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { r.followTable(ctx) })
	running.Go(func() { r.forgetFinished(ctx) })
	if r.cfg.Local != nil {
		running.Go(func() { r.keepRegistered(ctx) })
		running.Go(func() { r.search.run(ctx) })
		running.Go(func() { r.keepSplitting(ctx) })
		running.Go(func() { r.keepBalanced(ctx) })
		running.Go(func() { r.keepTransactions(ctx) })
		running.Go(func() { r.keepTimingFindings(ctx) })
	}
	running.Wait()
	r.streams.close()
	for _, transport := range r.transports {
		transport.CloseIdleConnections()
	}
	return nil
}

// followTable long-polls the table, from one source after the other.
func (r *Router) followTable(ctx context.Context) {
	for round := 0; ctx.Err() == nil; round++ {
		found, before := false, r.routing().table.Version
		for _, source := range r.tableSources(round) {
			if r.followSource(ctx, source) {
				found = true
			}
			if ctx.Err() != nil {
				return
			}
		}
		if !found {
			r.askSeeds(ctx)
			sleep(ctx, tableRetryPause)
		} else if r.routing().table.Version == before {
			sleep(ctx, tableSamePause) // seeds answer at once, also without news
		}
	}
}

// tableSources are the replicas of shard 0, the local one first, and then the seeds: any node
// passes on the table that it uses. Last comes one more node, another in each round: shard 0 and
// the seeds may all have moved while this node was away.
func (r *Router) tableSources(round int) []target {
	sources := r.readOrder(0, true)
	if local := r.local(0); local != nil && local.Controller().IsMember() && (len(sources) == 0 || sources[0].local == nil) {
		// The stored table may be older than this replica, and name only replicas that are gone.
		sources = append(sources, target{node: r.cfg.Self.Node, local: local})
	}
	for _, address := range r.cfg.Seeds {
		sources = append(sources, target{address: address})
	}
	others := slices.DeleteFunc(slices.Clone(r.routing().table.Nodes), func(n wire.Node) bool { return n.Name == r.cfg.Self.Node })
	if len(others) > 0 {
		sources = append(sources, target{address: r.nodeTarget(others[round%len(others)]).address})
	}
	return sources
}

// followSource polls one source until it fails, or until another source may know more. It reports
// whether the source has answered.
func (r *Router) followSource(ctx context.Context, source target) (answered bool) {
	for ctx.Err() == nil {
		if source.local != nil && source.local != r.local(source.shard) {
			return answered // this node has no replica of shard 0 any more
		}
		table, err := r.pollTable(ctx, source)
		if err != nil {
			return answered
		}
		answered = true
		isNewer := r.install(table)
		if !isNewer && table.Version < r.routing().table.Version {
			return answered // it lags behind
		}
		if !isNewer && source.local != nil && !source.local.Controller().IsMember() {
			return answered // it may have been removed while it was cut off
		}
		if !isNewer && source.local != nil && len(source.local.Controller().NotReady()) > 0 {
			return answered // with a full disk it applies no entries
		}
		if source.node == "" {
			// the table says where the replicas of shard 0 are, which are better sources than a
			// seed
			return answered
		}
	}
	return answered
}

// pollTable waits for a table newer than the present one. It ends early with an error after
// requestRefresh.
func (r *Router) pollTable(ctx context.Context, source target) (wire.Table, error) {
	after, wait := r.routing().table.Version, tablePollWait
	if source.node == "" {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(ctx, wait+tablePollSlack)
	defer cancel()
	if source.local != nil {
		return source.local.Table(ctx, after, wait)
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-r.refresh:
			// Any reply may call requestRefresh. The pause limits how often this asks for the
			// table.
			sleep(ctx, tableRetryPause)
			cancel()
		case <-ctx.Done():
		}
	})
	var table wire.Table
	path := replica.PathTable + "?after=" + strconv.FormatUint(after, 10) + "&wait=" + wait.String()
	err := r.ask(ctx, source, http.MethodGet, path, nil, &table)
	cancel()
	watching.Wait()
	return table, err
}

// keepRegistered registers the addresses of a shard's replicas at shard 0 whenever they have
// changed and a local replica leads that shard.
func (r *Router) keepRegistered(ctx context.Context) {
	for ctx.Err() == nil {
		for _, local := range r.locals() {
			if !local.Controller().Leading() || r.registered(local) {
				continue
			}
			if err := r.register(ctx, local); err != nil {
				r.log.Debug("shard is not registered yet", "shard", local.Controller().Shard(), "error", err)
			}
		}
		sleep(ctx, registerInterval)
	}
}

// registered reports whether the table has the members that the replica was configured with.
// Without a table it reports false: registering again does no harm.
func (r *Router) registered(local *replica.Replica) bool {
	byID := func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) }
	if r.routing().table.Version == 0 {
		return false
	}
	if slices.ContainsFunc(local.Controller().Members(), func(m wire.Member) bool { return m.PeerAddress == "" }) {
		return true // the address of a new node is not known here yet
	}
	there := slices.SortedFunc(slices.Values(r.routing().table.Shards[local.Controller().Shard()]), byID)
	return slices.Equal(there, slices.SortedFunc(slices.Values(local.Controller().Members()), byID))
}

func (r *Router) register(ctx context.Context, local *replica.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	registration := replica.Registration{Shard: local.Controller().Shard(), Members: local.Controller().Members()}
	return r.write(ctx, 0, func(ctx context.Context, to target) error {
		if to.local != nil {
			return to.local.Register(ctx, registration)
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathRegister, registration, nil)
	})
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
