package shortage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/await"
)

// Period is the number of seconds between two equal calls. It is long, because each simulated call
// takes much CPU time.
const Period = 3

// Observe runs the modest application and the operator until ctx ends. It calls report, from
// several goroutines, with the result of each call. additionBytes is the size of the value of an
// Addition.
func (c Cluster) Observe(ctx context.Context, additionBytes int, report func(Observation)) error {
	application, err := c.asApplication(ctx, "modest", modestPrefix)
	if err != nil {
		return err
	}
	m := &modest{Cluster: application, client: application.connect(callTimeout), report: report}
	defer m.client.Close()
	if err := untilItSucceeds(ctx, func() error { return m.createKeys(ctx) }); err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	repeat := func(offset int, do func()) { running.Go(func() { everyTurn(ctx, Period, offset, do) }) }
	running.Go(func() { m.watch(ctx) })
	for shard := range c.Shards {
		repeat(shard, func() { m.renew(ctx, shard) })
		repeat(shard+1, func() { m.add(ctx, shard, additionBytes) })
	}
	o := &operator{Cluster: c, transport: c.newTransport(), report: report}
	repeat(0, func() { o.askForStatus(ctx) })
	for i, endpoint := range c.Endpoints {
		repeat(i, func() { o.askNode(ctx, endpoint) })
		bound := application.only(endpoint).connect(callTimeout)
		for shard := range c.Shards {
			repeat(i+shard, func() { m.overwrite(ctx, bound, nodeOf(endpoint), shard) })
		}
	}
	return nil
}

// modest is an application that sends a few small writes, and watches its own keys.
type modest struct {
	Cluster
	client *client.Client // uses any node
	report func(Observation)
}

// The keys of the modest application. Each shard has one key with each name.
const (
	valueName    = modestPrefix + "value"
	lockName     = modestPrefix + "lock"
	additionName = modestPrefix + "addition"
)

const (
	lockHolder = "modest"
	lockTTL    = time.Hour // longer than any run
)

// createKeys stores the keys that later calls overwrite and renew, before the memory is full.
func (m *modest) createKeys(ctx context.Context) error {
	for shard := range m.Shards {
		if _, err := m.client.Put(ctx, m.keyIn(shard, valueName), valueOfFixedSize()); err != nil {
			return err
		}
		if _, err := m.client.Put(ctx, m.keyIn(shard, lockName), []byte(lockHolder), client.TTL(lockTTL)); err != nil {
			return err
		}
	}
	return nil
}

func valueOfFixedSize() []byte { return fmt.Appendf(nil, "%020d", time.Now().UnixMicro()) }

// overwrite makes the call Overwrite with a client that is bound to the given node.
func (m *modest) overwrite(ctx context.Context, bound *client.Client, node string, shard int) {
	record(m.report, Observation{Call: Overwrite, Node: node, Shard: shard}, func() error {
		_, err := bound.Put(ctx, m.keyIn(shard, valueName), valueOfFixedSize())
		return err
	})
}

func (m *modest) renew(ctx context.Context, shard int) {
	key := m.keyIn(shard, lockName)
	record(m.report, Observation{Call: Renewal, Shard: shard}, func() error {
		_, err := m.client.Transact(ctx, client.Transaction{
			If:   []client.Comparison{client.ValueIs(key, []byte(lockHolder))},
			Then: []client.Op{client.OpSetExpiry(key, lockTTL)},
		})
		return err
	})
}

func (m *modest) add(ctx context.Context, shard, bytes int) {
	key, isStored := m.keyIn(shard, additionName), false
	record(m.report, Observation{Call: Addition, Shard: shard}, func() error {
		_, err := m.client.Put(ctx, key, make([]byte, bytes))
		isStored = err == nil
		return err
	})
	if isStored {
		_, _ = m.client.Delete(ctx, key) // if the key stays, the next addition replaces it
	}
}

// watch watches the keys that overwrite writes, and starts a new watch whenever a watch ends.
func (m *modest) watch(ctx context.Context) {
	for await.Sleep(ctx, time.Second) {
		for _, err := range m.client.Watch(ctx, client.WatchOptions{Prefix: valueName, FromNow: true}) {
			if errors.Is(err, client.ErrWatchGap) {
				m.report(Observation{Call: Watch, Error: err.Error(), Code: codeOf(err)})
			}
		}
	}
}
