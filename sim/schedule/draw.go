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

// Between returns a random duration. Short ones are more frequent: its logarithm is evenly
// distributed.
func (d *Drawer) Between(low, high time.Duration) Duration {
	ratio := float64(high) / float64(low)
	return round(Duration(float64(low) * math.Pow(ratio, d.Float64())))
}

// Count returns a random number from low (at least 1) to high. Small ones are more frequent: its
// logarithm is evenly distributed.
func (d *Drawer) Count(low, high int64) int64 {
	return int64(float64(low) * math.Pow(float64(high)/float64(low), d.Float64()))
}

// Share returns a random time between two shares of the run's duration, each from 0 to 1.
func (d *Drawer) Share(low, high float64) Duration {
	return round(Duration(float64(d.Schedule.Duration) * (low + (high-low)*d.Float64())))
}

func round(d Duration) Duration {
	return d / Duration(time.Microsecond) * Duration(time.Microsecond)
}

// Of returns one of the words.
func (d *Drawer) Of(words ...string) string { return words[d.IntN(len(words))] }

// Shard returns the number of a random shard.
func (d *Drawer) Shard() int { return d.IntN(d.Schedule.Shards) }

// NodeName is the name of a node, whose number counts from 0.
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

// Pair returns two nodes. In half of the cases, the first one is the leader.
// In a cluster with a single node it returns only this one.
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
