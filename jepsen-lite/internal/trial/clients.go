package trial

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// Clients work on one set of keys for an episode, and then on new ones. The history of a key must
// stay short, because the search for a linearization takes too long otherwise, and long histories
// of a key find few additional bugs.
const (
	episode     = 30 * time.Second
	keysOfShard = 6
	leastLists  = 2
	mostLists   = 8
	prefixBytes = 5 // length of the key prefix that listings use: a letter and the number of the episode

	batchingClients = 16 // of each shard
)

// clients are all clients of a trial.
type clients struct {
	config      Config
	credentials workload.Credentials
	endpoints   []string
	only        bool // the clients use only these endpoints, and do not look up the addresses of the nodes
	ways        func() map[string][]string
	rec         *Recorder
	written     atomic.Int64 // acknowledged writes, not counting those of the probes
	set         *workload.Set
	report      workload.ApplicationsReport // valid after wait has succeeded
	finishing   sync.WaitGroup

	registers []string
	lists     []string
	probeKeys []string
	probes    map[int]string // the route (ThroughNodes or ThroughHAProxy) of each probe client, by client number
	next      int            // number of the next client; each number is used once in a history

	unexpected struct {
		sync.Mutex
		told []string // unexpected replies, at most maxUnexpected
	}
}

// maxUnexpected limits how many unexpected replies are reported. Usually there are either none or
// thousands.
const maxUnexpected = 10

func (c *clients) unexpectedReply(err error) {
	c.unexpected.Lock()
	defer c.unexpected.Unlock()
	if len(c.unexpected.told) < maxUnexpected {
		c.unexpected.told = append(c.unexpected.told, err.Error())
	}
}

// unexpectedReplies returns the replies that were reported so far.
func (c *clients) unexpectedReplies() []string {
	c.unexpected.Lock()
	defer c.unexpected.Unlock()
	return slices.Clone(c.unexpected.told)
}

func newClients(c Config, p system, rec *Recorder) *clients {
	urls, only := p.endpoints()
	all := &clients{config: c, endpoints: urls, only: only, ways: p.ways, rec: rec, probes: map[int]string{}}
	if local, ok := p.(*processes); ok {
		all.credentials = local.credentials()
	}
	all.set = workload.NewSet(all.applications("set"), p.watchEndpoints())
	return all
}

// keys returns all keys that clients have used, except those of the probes.
func (c *clients) keys() []string { return append(append([]string(nil), c.registers...), c.lists...) }

// applications returns the configuration of the test applications, which check their own
// invariants. Each violation that they report is prefixed with name.
func (c *clients) applications(name string) workload.Applications {
	broken := func(err error) { c.unexpectedReply(fmt.Errorf("%s: %w", name, err)) }
	return workload.Applications{
		Credentials: c.credentials,
		Seed:        c.config.Seed,
		Endpoints:   c.endpoints,
		Broken:      broken,
		ClockError:  0.05,
	}
}

// run runs the clients until ctx ends. Clients of one episode finish their last operations while
// those of the next begin.
func (c *clients) run(ctx context.Context) {
	c.finishing.Go(func() { c.set.Write(ctx) })
	c.finishing.Go(func() {
		var err error
		if c.report, err = c.applications("applications").Run(ctx); err != nil {
			panic(err) // invalid endpoints are a bug in this package
		}
	})
	for number := 0; ctx.Err() == nil; number++ {
		limited, cancel := context.WithTimeout(ctx, episode)
		var working sync.WaitGroup
		for _, config := range c.episode(number) {
			working.Go(func() {
				if err := workload.Run(limited, config, writeCounter{c.rec, &c.written}); err != nil {
					panic(err) // invalid endpoints are a bug in this package
				}
			})
		}
		for _, probe := range c.newProbes(number) {
			working.Go(func() {
				if err := probe.Run(limited, c.rec); err != nil {
					panic(err) // invalid endpoints are a bug in this package
				}
			})
		}
		c.finishing.Go(func() {
			defer cancel()
			working.Wait()
		})
		<-limited.Done()
	}
}

// wait waits after run until all clients have finished their last operations.
func (c *clients) wait(ctx context.Context) error {
	return cluster.Await(ctx, func() error {
		c.finishing.Wait()
		return nil
	})
}

// episode creates the keys and clients of one episode. Each shard has its own clients, except for
// listings, which read all shards. If clients used all shards, they would all soon wait for a shard
// without a leader, and every shard would seem to be down.
func (c *clients) episode(number int) (each []workload.Config) {
	shards := c.config.Shards
	clients := max(1, c.config.Clients/shards)
	for shard := range shards {
		config := workload.Config{
			Seed:          c.config.Seed,
			Clients:       clients,
			First:         c.next,
			Endpoints:     c.endpoints,
			EndpointsOnly: c.only,
			PrefixBytes:   prefixBytes,
			Backups:       true,
			Unexpected:    c.unexpectedReply,
			Credentials:   c.credentials,
			Pause:         time.Duration(float64(time.Second) * float64(clients*shards) / float64(c.config.Rate)),
		}
		c.next += clients
		config.Keys = c.draw("abc", number, shard, keysOfShard, 4)
		config.Lists = c.draw("l", number, shard, min(mostLists, max(leastLists, c.config.Rate/40)), 26/shards)
		c.registers, c.lists = append(c.registers, config.Keys...), append(c.lists, config.Lists...)
		each = append(each, config, c.autoBatching(config, number, shard))
	}
	return each
}

// autoBatching returns the configuration of additional clients for a shard. They share one Go
// client and begin their operations at the same time, so that the Go client combines the operations
// into auto-batches. They add a quarter to the rate. They use separate keys, because one lost
// auto-batch leaves many outcomes unknown, which slows down the search for a linearization.
func (c *clients) autoBatching(config workload.Config, episode, shard int) workload.Config {
	config.Shared, config.Clients, config.First = true, batchingClients, c.next
	c.next += batchingClients
	config.Pause, config.Tick = time.Millisecond,
		time.Duration(4*batchingClients*c.config.Shards)*time.Second/time.Duration(c.config.Rate)
	config.Keys, config.Lists, config.Backups = c.draw("s", episode, shard, keysOfShard, 4), nil, false
	c.registers = append(c.registers, config.Keys...)
	return config
}

// draw generates n keys of one shard. Their first letters cycle through first. The keys use at most
// the given number of slots (last bytes), so that some keys share a slot and their revisions
// interleave.
func (c *clients) draw(first string, episode, shard, n, slots int) (keys []string) {
	var ends []byte
	for end := byte('a'); len(ends) < slots && end <= 'z'; end++ {
		if int(end)%c.config.Shards == shard {
			ends = append(ends, end)
		}
	}
	for i := range n {
		keys = append(keys, fmt.Sprintf("%c%04d-%d:%c", first[i%len(first)], episode, i, ends[i%len(ends)]))
	}
	return keys
}

// The clients' history does not show well how long a shard accepted no writes, because clients wait
// and back off. So probes write to each shard at a fixed interval, both directly and through
// HAProxy if it is used.
const (
	probeEvery = 50 * time.Millisecond
	// A put that takes longer counts as an outage. A longer timeout would also keep its outcome
	// unknown and its client busy for longer.
	probeLimit = time.Second
	// There are enough clients that each is free again before its next turn, even if its previous
	// put timed out.
	probeClients = int(probeLimit*3/2) / int(probeEvery)
)

// newProbes returns the probes of one episode, and adds their keys and clients to c.
func (c *clients) newProbes(number int) (all []workload.AvailabilityProbe) {
	ways := c.ways()
	for shard := range c.config.Shards {
		for _, way := range slices.Sorted(maps.Keys(ways)) {
			probe := workload.AvailabilityProbe{
				Credentials: c.credentials, First: c.next, Endpoints: ways[way], Every: probeEvery, Limit: probeLimit,
				Keys: c.draw(map[string]string{ThroughNodes: "n", ThroughHAProxy: "h"}[way], number, shard,
					probeClients, 26/c.config.Shards),
			}
			for range probeClients {
				c.probes[c.next] = way
				c.next++
			}
			c.probeKeys = append(c.probeKeys, probe.Keys...)
			all = append(all, probe)
		}
	}
	return all
}

// A long trial has many keys. The final reads are done in groups, each with its own timeout, so
// that a large number of keys is not mistaken for a cluster that does not answer.
const (
	keysOfGroup  = 100
	finalReaders = 16
)

// readAll reads every key at every endpoint, and returns the first failure. The many keys of the
// probes are read only once: the states of all replicas are compared anyway.
func (c *clients) readAll(ctx context.Context, endpoints []string) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var reading sync.WaitGroup
	busy := make(chan struct{}, finalReaders)
	read := func(endpoint string, keys []string) {
		for group := range slices.Chunk(keys, keysOfGroup) {
			if ctx.Err() != nil {
				return
			}
			config := workload.Config{
				Credentials: c.credentials,
				Seed:        c.config.Seed,
				First:       c.next,
				Endpoints:   []string{endpoint},
				Keys:        group,
			}
			c.next++
			busy <- struct{}{}
			reading.Go(func() {
				defer func() { <-busy }()
				err := c.config.limits.awaitRecovery(ctx, func(ctx context.Context) error {
					return workload.ReadAll(ctx, config, c.rec)
				})
				if err != nil {
					fail(fmt.Errorf("client %d, %d keys from %q: %w", config.First, len(group), group[0], err))
				}
			})
		}
	}
	for _, endpoint := range endpoints {
		read(endpoint, c.keys())
	}
	read(endpoints[0], c.probeKeys)
	reading.Wait()
	return context.Cause(ctx)
}
