package client

import (
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// zoneAvoidance is how long reads skip a replica in the client's zone after that replica has
// failed.
const zoneAvoidance = 5 * time.Second

// zoneRoutes is the state for routing reads to the replicas in Config.Zone.
type zoneRoutes struct {
	turn    atomic.Uint32
	avoided sync.Map // host:port -> the time.Time until which the replica is skipped
}

// inZone lists the replicas of a shard that are in the client's zone and have not failed recently.
// Each call rotates the list, which spreads the reads.
func (rs *routes) inZone(table *wire.Table, shard wire.Shard) (list []*url.URL) {
	now := time.Now()
	for _, member := range table.ReplicasInZone(shard, rs.config.Zone) {
		until, hasFailed := rs.zone.avoided.Load(member.APIAddress)
		if u := rs.at(member.APIAddress); u != nil && (!hasFailed || now.After(until.(time.Time))) {
			list = append(list, u)
		}
	}
	if len(list) < 2 {
		return list
	}
	first := rs.zone.turn.Add(1) % uint32(len(list))
	return slices.Concat(list[first:], list[:first])
}

func (z *zoneRoutes) avoid(endpoint *url.URL) {
	z.avoided.Store(endpoint.Host, time.Now().Add(zoneAvoidance))
}
