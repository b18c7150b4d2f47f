package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/bench/cluster"
	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

const (
	valueBytes      = 256
	smallValueBytes = 100 // where there are many keys
)

// retries is the name of a scenario that runs only if it is selected.
const retries = "retries"

// scenario is one comparison of several sides, such as kvorum and etcd under the same load. Package
// report refers to scenarios and sides by their names.
type scenario struct {
	name    string
	measure func(context.Context, *options, scenario) ([]report.Series, error)
	sides   []side
}

// setup describes a cluster. Sides of a scenario that have the same setup share a cluster.
type setup struct {
	system              string
	keys, valueBytes    int
	shards, maxRequests int // of kvorum; 0: its default
	layout              cluster.Layout
}

// entry is where the requests of a side go.
type entry int

const (
	leader   entry = iota // each request goes to the leader of its key's shard
	anyNode               // the clients are spread over the nodes
	follower              // one node that leads no shard
	haproxy
)

// side is one contestant in a scenario: a particular load on a particular system.
type side struct {
	setup
	variant   string // tells apart the sides of one system
	operation load.Operation
	clients   int
	pause     time.Duration // see load.Plan
	library   bool          // all clients share the system's Go client
	noRetries bool          // see driver.Target
	writeIDs  bool          // see driver.Target
	oneKey    bool          // all requests are for the same key
	entry     entry
	maxStale  time.Duration // max_stale of gets; 0 means linearizable gets
	// evenShards gives each shard the same load. If requests go to the leaders, each client uses
	// only one shard.
	evenShards bool
	beside     disturbance
}

func (d side) name() string { return d.system + d.variant }

func (d side) as(variant string) side {
	d.variant = "-" + variant
	return d
}

// on returns a copy of this side for each of the systems. "kvorum" also adds "baseline", so that
// the baseline runs every load that kvorum runs.
func (d side) on(systems ...string) (sides []side) {
	for _, system := range systems {
		if system == "kvorum" {
			sides = append(sides, d.on("baseline")...)
		}
		d.system = system
		sides = append(sides, d)
	}
	return sides
}

func (o *options) side(operation load.Operation, clients int) side {
	return side{
		setup:     setup{shards: 1, keys: o.keys, valueBytes: valueBytes, layout: cluster.Layout{Nodes: 3, Voters: 3}},
		operation: operation,
		clients:   clients,
	}
}

// againstEtcd returns copies of this side for kvorum with its default settings, etcd, kvorum with
// one shard, and the other given systems.
func (d side) againstEtcd(others ...string) []side {
	return slices.Concat(d.withDefaults().on("kvorum"), d.on("etcd", "kvorum"), d.on(others...))
}

func (d side) withDefaults() side {
	d.shards = 0
	return d.as("default")
}

func (d side) withKeys(keys int) side {
	d.keys, d.valueBytes = keys, smallValueBytes
	return d
}

func (d side) throughLibrary() side {
	d.library = true
	return d
}

func (d side) at(e entry) side {
	d.entry = e
	return d
}

func (d side) while(beside disturbance) side {
	d.beside = beside
	return d
}

func (o *options) scenarios() []scenario {
	reads, large := o.side(load.Get, 16), o.side(load.Put, 64).withKeys(o.sizes.ManyKeys)
	return []scenario{
		{"put-1", inShortRounds, o.side(load.Put, 1).againstEtcd("secure")},
		o.putScenario(64), o.putScenario(256),
		{"get-64", inShortRounds, o.side(load.Get, 64).againstEtcd("secure", "bare")},
		{"get-256", inShortRounds, o.side(load.Get, 256).againstEtcd("secure", "bare")},
		{"client-put", inShortRounds, o.side(load.Put, 256).throughLibrary().againstEtcd("secure")},
		{"client-get", inShortRounds, o.side(load.Get, 256).throughLibrary().againstEtcd("secure")},
		{
			"batch",
			inShortRounds,
			slices.Concat(o.side(load.Batch, 16).againstEtcd(), o.side(load.Put, 256).as("single").on("etcd")),
		},
		{
			"sustained",
			forOneMinute,
			slices.Concat(large.withDefaults().while(snapshotHalfway).on("kvorum"), large.on("etcd")),
		},
		o.regionScenario(), o.nodeScenario(), o.manyShardsScenario(),
		{"reads-beside-writes", inShortRounds, slices.Concat(
			reads.as("calm").on("etcd", "kvorum"), reads.while(writersSaturate).on("kvorum", "etcd"))},
		{"maintenance", inLongRounds, slices.Concat(large.as("snapshot").while(snapshotIsWritten).on("kvorum"),
			large.as("calm").on("kvorum"), large.as("catch-up").while(followerCatchesUp).on("kvorum"))},
		o.overloadScenario(), o.refusalScenario(),
		{"memory", oneByOne(measureMemory), large.againstEtcd("redis")},
		{
			"idle",
			oneByOne(measureIdle),
			o.side(load.Get, o.sizes.IdleConnections).withKeys(int(load.Batch)).on("kvorum", "secure", "bare"),
		},
		o.largeClusterScenario(), o.retryScenario(),
		o.keyScenario(5), o.keyScenario(6), o.keyScenario(7),
	}
}

func (o *options) putScenario(clients int) scenario {
	d := o.side(load.Put, clients)
	return scenario{fmt.Sprint("put-", clients), inShortRounds,
		slices.Concat(d.againstEtcd("secure"), d.withDefaults().at(anyNode).as("default-forwarded").on("kvorum"))}
}

// retryScenario measures what write ids cost. Each side writes for three minutes, which is longer
// than a shard remembers a write.
func (o *options) retryScenario() scenario {
	var sides []side
	for _, keys := range []string{"random", "one-key"} {
		with := o.side(load.Put, 256).throughLibrary().withDefaults().as(keys)
		with.oneKey = keys == "one-key"
		without := with.as(keys + "-no-retries")
		without.noRetries = true
		sides = slices.Concat(sides, with.on("kvorum"), without.on("kvorum"))
	}
	return scenario{retries, forThreeMinutes, sides}
}

func (o *options) regionScenario() scenario {
	put := o.side(load.Put, 32)
	put.keys, put.layout.RoundTrip, put.pause = 1000, 60*time.Millisecond, 100*time.Millisecond
	get := put
	get.operation = load.Get
	bounded, five := get.at(follower), get.at(follower)
	bounded.maxStale = 500 * time.Millisecond
	five.layout.Nodes, five.layout.Voters = 5, 5
	return scenario{"regions", inShortRounds, slices.Concat(put.againstEtcd(),
		put.at(follower).as("put-follower").on("etcd", "kvorum"), get.as("get").on("etcd", "kvorum"),
		get.at(follower).as("get-follower").on("etcd", "kvorum"), five.as("get-follower-of-5").on("etcd", "kvorum"),
		bounded.as("bounded-follower").on("kvorum"))}
}

// nodeScenario compares 3 nodes with 9. It limits each node to a fraction of a CPU, as if the node
// had a small machine of its own, so that a single host can show how kvorum scales with more
// machines.
func (o *options) nodeScenario() scenario {
	var sides []side
	for _, row := range []struct {
		name      string
		operation load.Operation
		entry     entry
	}{
		{"put", load.Put, leader}, {"put-forwarded", load.Put, anyNode}, {"put-haproxy", load.Put, haproxy},
		{"put-haproxy-ids", load.Put, haproxy},
		{"get", load.Get, leader}, {"get-forwarded", load.Get, anyNode}, {"get-haproxy", load.Get, haproxy},
	} {
		for _, nodes := range []int{3, 9} {
			d := o.side(row.operation, 64*nodes).at(row.entry).as(fmt.Sprint(row.name, "-", nodes))
			d.keys, d.shards, d.evenShards = 1000*nodes, nodes, true
			d.layout.Nodes, d.layout.CPUPercent = nodes, 12
			d.writeIDs = row.name == "put-haproxy-ids"
			sides = append(sides, d.on("kvorum")...)
		}
	}
	return scenario{"nodes", inRoundsOfSlowNodes, sides}
}

func (o *options) manyShardsScenario() scenario {
	one := o.side(load.Put, 1024)
	many := one.as("12-shards")
	many.shards = 12
	return scenario{"shards-many", inShortRounds, slices.Concat(one.on("kvorum"), many.on("kvorum"),
		one.at(anyNode).as("forwarded").on("kvorum"), many.at(anyNode).as("12-shards-forwarded").on("kvorum"))}
}

// overloadScenario compares the throughput with very many clients to the peak throughput, which it
// looks for with a twelfth and a third of the clients. The clients are spread over all nodes, as
// behind a load balancer, because with a limit of 20,000 open files a single node accepts fewer
// than 10,000 connections.
func (o *options) overloadScenario() scenario {
	var sides []side
	for _, clients := range []int{o.sizes.ManyClients / 12, o.sizes.ManyClients / 3} {
		sides = append(sides, o.side(load.Put, clients).at(anyNode).as(fmt.Sprint(clients, "-clients")).on("kvorum")...)
	}
	many := o.side(load.Put, o.sizes.ManyClients).at(anyNode)
	return scenario{"overload", inLongRounds, slices.Concat(sides, many.on("kvorum", "etcd"))}
}

// refusalScenario is like overloadScenario, but limits the concurrent requests of the nodes so that
// together they accept only half of the clients at a time.
func (o *options) refusalScenario() scenario {
	many := o.side(load.Put, o.sizes.ManyClients).at(anyNode)
	many.maxRequests = o.sizes.ManyClients / 6
	few := many.as("peak")
	few.clients /= 3
	return scenario{"refusals", inRoundsWithRetries, slices.Concat(few.on("kvorum"), many.on("kvorum"))}
}

func (o *options) keyScenario(exponent int) scenario {
	const few = 10_000
	many, put, get := int(math.Pow10(exponent)), o.side(load.Put, 64), o.side(load.Get, 64)
	return scenario{fmt.Sprint("keys-1e", exponent), inShortRounds, slices.Concat(
		put.withKeys(few).as("put-few").on("kvorum"), put.withKeys(many).as("put").on("kvorum"),
		get.withKeys(few).as("get-few").on("kvorum"), get.withKeys(many).as("get").on("kvorum"))}
}
