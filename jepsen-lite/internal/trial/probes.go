package trial

import (
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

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
				Keys: c.draw(map[string]string{ThroughNodes: "n", ThroughHAProxy: "h"}[way], number, shard, probeClients, 26/c.config.Shards),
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
