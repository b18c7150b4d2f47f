package trial

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// Gap is a time in which a shard executed no writes.
type Gap struct {
	Seconds float64    `json:"seconds"`
	Shard   wire.Shard `json:"shard"`
	At      float64    `json:"at"` // seconds since the clients began
}

// service records for each shard when writes were acknowledged on one route to the cluster
// (directly or through HAProxy). Reads do not count, because some reads work without a leader.
type service struct {
	from, to int64
	writes   map[wire.Shard][]int64
}

// services returns the acknowledged writes from the start until the time to, for each route.
func services(operations []lin.Operation, c Config, clients *clients, to int64) map[string]*service {
	all := map[string]*service{c.Through: newService(c.Shards, 0, to)}
	for _, way := range clients.probes {
		if all[way] == nil {
			all[way] = newService(c.Shards, 0, to)
		}
	}
	for i := range operations {
		all[cmp.Or(clients.probes[operations[i].Client], c.Through)].add(&operations[i])
	}
	for _, s := range all {
		for _, at := range s.writes {
			slices.Sort(at)
		}
	}
	return all
}

// newService returns a service without any write between from and to.
func newService(shards int, from, to int64) *service {
	s := &service{from: from, to: to, writes: map[wire.Shard][]int64{}}
	for shard := range wire.Shard(shards) {
		s.writes[shard] = []int64{from, to}
	}
	return s
}

// add records the operation if it is a write that was acknowledged in time.
func (s *service) add(o *lin.Operation) {
	if o.Receipt != nil && acknowledgedWrite(o) && o.Return >= s.from && o.Return <= s.to {
		s.writes[wire.Shard(o.Receipt.Shard)] = append(s.writes[wire.Shard(o.Receipt.Shard)], o.Return)
	}
}

// longest returns the longest outage of the given shards that overlaps from..to. The part before
// from does not count.
func (s *service) longest(from, to int64, shards ...wire.Shard) Gap {
	var worst Gap
	for shard, at := range s.writes {
		if len(shards) > 0 && !slices.Contains(shards, shard) {
			continue
		}
		for i := 1; i < len(at); i++ {
			begin := max(at[i-1], from)
			gap := Gap{
				Seconds: time.Duration(at[i] - begin).Seconds(),
				Shard:   shard,
				At:      time.Duration(begin - s.from).Seconds(),
			}
			if at[i] >= from && at[i-1] <= to &&
				cmp.Or(cmp.Compare(gap.Seconds, worst.Seconds), cmp.Compare(worst.Shard, shard)) > 0 {
				worst = gap
			}
		}
	}
	worst.Seconds, worst.At = milli(worst.Seconds), milli(worst.At)
	return worst
}

// milli rounds to three decimal places.
func milli(seconds float64) float64 { return float64(int64(seconds*1000+0.5)) / 1000 }
