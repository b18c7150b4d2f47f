package oracles

import (
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/store"
)

// resourceChecker implements the oracle resource-limits.
type resourceChecker struct {
	circumstances
	logs *LogChecker
	data map[*cluster.Node]int64 // bytes of data, according to the node's latest metrics
}

// fullness returns the share of its quota that the node's data takes.
func (r *resourceChecker) fullness(n *cluster.Node) float64 {
	return float64(r.data[n]) / float64(r.Schedule.Quota(n.Name))
}

// quotaOvershoot is the factor by which data may exceed a quota. A follower must apply every
// committed entry, and its leader can learn only with a delay that the follower is full.
const quotaOvershoot = 1.25

// observe compares the metrics of a node with its limits.
func (r *resourceChecker) observe(o shortage.Observation) {
	if o.Call != shortage.Scrape {
		return
	}
	n, metrics := r.Topology.Node(o.Node), samples(o.Samples)
	check := func(resource string, used, limit int64) {
		if used > limit {
			r.report(0, resourceLimits, resource, "%s holds %d %s, and may hold %d", n.Name, used, resource, limit)
		}
	}
	for _, name := range []string{shortage.RequestLimit, shortage.ConnectionsLimit} {
		if metrics.sum(name, "") == 0 {
			r.Journal.Fail(resourceLimits, fmt.Sprintf("%s does not report the metric %s", n.Name, name))
		}
	}
	r.data[n] = metrics.sum(shortage.MemoryBytes, `part="data"`)
	check("bytes of data", r.data[n], int64(quotaOvershoot*float64(r.Schedule.Quota(n.Name))))
	check("bytes for requests", metrics.sum(shortage.RequestBytes, ""), metrics.sum(shortage.RequestLimit, ""))
	check("connections", metrics.sum(shortage.Connections, ""), metrics.sum(shortage.ConnectionsLimit, ""))
	replicas := int64(len(r.Topology.ShardNumbers()))
	if limit, isSet := r.Schedule.NumberOfFlag("idempotency-bytes"); isSet {
		used := metrics.sum(shortage.MemoryBytes, `part="writers"`) +
			metrics.sum(shortage.MemoryBytes, `part="idempotency"`)
		check("bytes for safe retries", used, replicas*limit/int64(r.Schedule.Shards))
	}
}

// samples are the metrics of one node.
type samples []shortage.Sample

// sum adds the samples of a metric whose labels contain the given text.
func (all samples) sum(name, label string) (sum int64) {
	for _, s := range all {
		if s.Name == name && strings.Contains(s.Labels, label) {
			sum += int64(s.Value)
		}
	}
	return sum
}

const (
	// A simulated node without data and clients needs at most programBytes, plus replicaBytes for
	// each shard. Both have a margin.
	programBytes, replicaBytes = 56 << 20, 8 << 20
	// garbageFactor is the memory that Go needs for each byte that is in use.
	garbageFactor = 3
)

// checkProcesses compares the true memory of each node with what its limits allow. The metrics
// cannot show memory that a node forgets to count.
func (r *resourceChecker) checkProcesses() {
	requests, isSet := r.Schedule.NumberOfFlag("max-request-bytes")
	if !isSet {
		return
	}
	for _, n := range r.Topology.Present() {
		// A node that restores a snapshot holds its data twice.
		limit := programBytes + replicaBytes*int64(len(r.Topology.ShardNumbers())) +
			garbageFactor*(2*r.Schedule.Quota(n.Name)+requests)
		if n.Up && int64(n.VM.MemoryBytes()) > limit {
			r.report(0, resourceLimits, "process", "the process of %s uses %d MiB of memory, and its limits explain "+
				"at most %d MiB", n.Name, n.VM.MemoryBytes()>>20, limit>>20)
		}
	}
}

// diskFreedWithin is the time in which a node must free the disk space of deleted data.
const diskFreedWithin = 65 * time.Second

// checkDisks waits until the snapshots on each disk are within the limit of docs/configuration.md.
// That limit is ten times the data plus a fixed part, of which about ten times --log-least-bytes is
// left for logs and snapshots.
func (r *resourceChecker) checkDisks() {
	leastLog, isSet := r.Schedule.NumberOfFlag("log-least-bytes")
	if !isSet {
		return
	}
	limit := 10 * leastLog
	for _, log := range r.logs.Replay() {
		limit += 10 * dataBytes(log)
	}
	end := r.Timeline.Now().Add(diskFreedWithin)
	for _, n := range r.Topology.Alive() {
		for r.snapshotBytes(n) > limit && r.Timeline.Now() < end && !r.Journal.Stopped {
			r.Advance(r.Timeline.Now().Add(time.Second), nil)
		}
		if bytes := r.snapshotBytes(n); bytes > limit {
			r.report(0, resourceLimits, "disk", "%s after the data was deleted, %s keeps %d bytes of snapshots, "+
				"and may keep %d", diskFreedWithin, n.Name, bytes, limit)
		}
	}
}

func (r *resourceChecker) snapshotBytes(n *cluster.Node) (sum int64) {
	for _, file := range n.Disk.Files("/") {
		// A file that was removed frees its space even if its directory is never synced.
		if _, errno := n.Disk.Stat(file.Name); errno == 0 && strings.Contains(file.Name, "/snapshots/") {
			sum += file.Size
		}
	}
	return sum
}

// dataBytes returns the memory that a shard's rows need after the last entry of its log.
func dataBytes(log CommittedLog) (sum int64) {
	for key, row := range log.Final.Rows {
		sum += int64(len(key) + len(row.Value) + store.RowOverhead)
	}
	return sum
}
