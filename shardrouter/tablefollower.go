package shardrouter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	tablePollWait   = 20 * time.Second       // how long a source may wait for the table to change
	tablePollSlack  = 2 * time.Second        // extra time allowed for the reply to arrive
	tableRetryPause = 200 * time.Millisecond // after a pass in which no source had the table
	tableSamePause  = 50 * time.Millisecond  // after a pass in which no source had a newer one
)

// tableFollower keeps the slot table of a Directory up to date.
type tableFollower struct {
	dir     *Directory
	leaders *Leaders
	shards  *Shards
	seeds   []string
}

// run takes the table from one source after the other, until ctx ends.
func (f *tableFollower) run(ctx context.Context) {
	for pass := 0; ctx.Err() == nil; pass++ {
		found, before := false, f.version()
		for _, source := range f.replicas() {
			found = f.follow(ctx, source) || found
		}
		for _, address := range f.nodes(pass) {
			found = ctx.Err() != nil || f.fetch(ctx, address) || found
		}
		if !found {
			f.leaders.querySeeds(ctx)
			await.Sleep(ctx, tableRetryPause)
		} else if f.version() == before {
			// avoid a busy loop: seeds answer immediately even if the table is unchanged
			await.Sleep(ctx, tableSamePause)
		}
	}
}

func (f *tableFollower) version() uint64 { return f.dir.Routing().Table.Version }

// replicas returns the preferred sources of the table: the replicas of shard 0, the local one
// first.
func (f *tableFollower) replicas() []kv.Target {
	sources := f.shards.readOrder(0, true)
	if local, ok := f.dir.Local(0); ok && local.Local.IsMember() && !slices.Contains(sources, local) {
		// The stored table may be older than this replica, and name only replicas that are gone.
		sources = append(sources, local)
	}
	return sources
}

// nodes returns the addresses of the fallback sources; every node serves the table that it uses.
// These are the seeds and one other node, a different one in each pass, because the replicas of
// shard 0 and the seeds may all have moved while this node was down.
func (f *tableFollower) nodes(pass int) []string {
	addresses := slices.Clone(f.seeds)
	others := slices.DeleteFunc(slices.Clone(f.dir.Routing().Table.Nodes), func(n wire.Node) bool {
		return n.Name == f.dir.name
	})
	if len(others) > 0 {
		addresses = append(addresses, f.dir.locate(kv.MemberOf(others[pass%len(others)])).PeerAddress)
	}
	return addresses
}

// follow long-polls a replica until it fails, or until another source may know more. It reports
// whether the replica has answered.
func (f *tableFollower) follow(ctx context.Context, source kv.Target) (answered bool) {
	for ctx.Err() == nil {
		if local, _ := f.dir.Local(0); source.IsLocal() && source != local {
			return answered // this node has no replica of shard 0 any more
		}
		table, err := f.poll(ctx, source)
		if err != nil {
			return answered
		}
		answered = true
		switch isNewer := f.dir.Install(table); {
		case isNewer:
		case table.Version < f.version():
			return true // this source has an older table than this router
		case source.IsLocal() && !source.Local.IsMember():
			return true // the local replica may have been removed while it was cut off
		case source.IsLocal() && len(source.Local.NotReady()) > 0:
			return true // the local replica may not be applying entries, for example because its disk is full
		}
	}
	return answered
}

// poll waits for a table that is newer than the current one.
func (f *tableFollower) poll(ctx context.Context, source kv.Target) (wire.Table, error) {
	if !source.IsLocal() {
		var stop func()
		ctx, stop = f.untilRefresh(ctx, tablePollWait+tablePollSlack)
		defer stop()
	}
	return source.Admin.Table(ctx, f.version(), tablePollWait)
}

// fetch gets the table from the node at an address and installs it if it is newer. It reports
// whether the node answered.
func (f *tableFollower) fetch(ctx context.Context, address string) bool {
	ctx, stop := f.untilRefresh(ctx, tablePollSlack)
	defer stop()
	table, err := f.dir.NodeAt("", address).Table(ctx)
	if err == nil {
		f.dir.Install(table)
	}
	return err == nil
}

// untilRefresh returns a context that ends after timeout, or shortly after Directory.Refresh is
// called. A refresh ends the wait because the source being polled may be cut off from the cluster.
// The caller must call stop.
func (f *tableFollower) untilRefresh(ctx context.Context, timeout time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-f.dir.refresh:
			await.Sleep(ctx, tableRetryPause) // any reply may call Refresh: limit the rate
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}
