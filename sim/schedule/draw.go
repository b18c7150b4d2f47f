package schedule

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"
)

// Drawer selects random parameters for one fault.
type Drawer struct {
	*rand.Rand
	Schedule *Schedule
}

// Between returns a random duration from low to high. The distribution is log-uniform, so short
// durations are more frequent.
func (d *Drawer) Between(low, high time.Duration) Duration {
	ratio := float64(high) / float64(low)
	return round(Duration(float64(low) * math.Pow(ratio, d.Float64())))
}

// Count returns a random number from low (at least 1) to high. The distribution is log-uniform, so
// small numbers are more frequent.
func (d *Drawer) Count(low, high int64) int64 {
	return int64(float64(low) * math.Pow(float64(high)/float64(low), d.Float64()))
}

// Share returns a random time between two fractions of the run's duration. Both low and high are
// from 0 to 1.
func (d *Drawer) Share(low, high float64) Duration {
	return round(Duration(float64(d.Schedule.Duration) * (low + (high-low)*d.Float64())))
}

func round(d Duration) Duration {
	return d / Duration(time.Microsecond) * Duration(time.Microsecond)
}

// Of returns one of the words, chosen at random.
func (d *Drawer) Of(words ...string) string { return words[d.IntN(len(words))] }

// Shard returns the number of a random shard.
func (d *Drawer) Shard() int { return d.IntN(d.Schedule.Shards) }

// NodeName returns the name of the node with the given index. Index 0 is "n1".
func NodeName(number int) string { return fmt.Sprintf("n%d", number+1) }

// NodeName returns the name of a random node.
func (d *Drawer) NodeName() string { return NodeName(d.IntN(d.Schedule.Nodes)) }

// SpareName returns the name of a random spare node, or "" if there is none.
func (d *Drawer) SpareName() string {
	if d.Schedule.Spares == 0 {
		return ""
	}
	return NodeName(d.Schedule.Nodes + d.IntN(d.Schedule.Spares))
}

// ShardName returns the number of a random shard as text.
func (d *Drawer) ShardName() string { return strconv.Itoa(d.Shard()) }

// Pair returns two nodes in random order. In half of the cases they are the leader and a follower
// of one shard. If the cluster has a single node, Pair returns only that node.
func (d *Drawer) Pair() []string {
	shard := d.ShardName()
	if d.Schedule.Nodes > 1 && d.IntN(2) == 0 {
		pair := []string{"leader:" + shard, "follower:" + shard}
		d.Shuffle(2, func(i, j int) { pair[i], pair[j] = pair[j], pair[i] })
		return pair
	}
	all := d.all()
	d.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(2, len(all))]
}

// OneNode returns a node. In half of the cases it is the leader of a shard.
func (d *Drawer) OneNode() []string {
	switch d.IntN(6) {
	case 0, 1, 2:
		return []string{fmt.Sprintf("leader:%d", d.Shard())}
	case 3:
		return []string{fmt.Sprintf("follower:%d", d.Shard())}
	}
	if d.Schedule.Router && d.IntN(2) == 0 {
		return []string{"router"}
	}
	return []string{d.NodeName()}
}

// ShardOrMajority returns all nodes of a shard, or in half of the cases a bare majority of all
// nodes.
func (d *Drawer) ShardOrMajority() []string {
	if d.IntN(2) == 0 {
		return []string{fmt.Sprintf("shard:%d", d.Shard())}
	}
	some := d.all()
	d.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:len(some)/2+1]
}

func (d *Drawer) all() (names []string) {
	for i := range d.Schedule.Nodes {
		names = append(names, NodeName(i))
	}
	return names
}

// SomeNodes returns at least one node, but not all nodes unless there is only one.
func (d *Drawer) SomeNodes() []string {
	all := d.all()
	d.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+d.IntN(max(1, len(all)-1))]
}
