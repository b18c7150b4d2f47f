package placement

import (
	"cmp"
	"math"
	"slices"
)

// Shares of a node's capacity. Copies stop below the share at which replicas leave again, so none
// goes back and forth.
const (
	evenUpTo     = 0.70 // a copy that only evens out numbers or bytes may fill a node so far
	almostFull   = 0.80 // beyond this a node gives replicas away, which may fill another so far
	zonesUpTo    = 0.85 // a copy into another zone may fill a node so far
	quiteFull    = 0.95 // beyond this a node gives replicas away even if they lose a zone
	reliefMargin = 0.10 // who takes such a replica stays so much less full than the node was

	// sameSize: machines of one type differ a little in their memory, which shall move nothing.
	sameSize = 0.9
)

// fullness is the share of the node's capacity that so many bytes take; 0 if that is not known.
func (n *Node) fullness(bytes int64) float64 {
	if n.Capacity <= 0 {
		return 0
	}
	return float64(bytes) / float64(n.Capacity)
}

// stored is the bytes of all replicas on a node, as if learners had caught up.
func (c *Cluster) stored(node string) (bytes int64) {
	for _, s := range c.Shards {
		if slices.Contains(s.Voters, node) || slices.Contains(s.Learners, node) || slices.Contains(s.ReadReplicas, node) || slices.Contains(s.NewReadReplicas, node) {
			bytes += s.Bytes
		}
	}
	return bytes
}

// room is how many bytes may be copied to each node until it has this share of its capacity.
func (c *Cluster) room(share float64) []int64 {
	room := make([]int64, len(c.Nodes))
	for i, n := range c.Nodes {
		room[i] = c.roomOn(n, share)
	}
	return room
}

func (c *Cluster) roomOn(n Node, share float64) int64 {
	if n.Capacity <= 0 {
		return n.FreeBytes
	}
	return min(n.FreeBytes, int64(share*float64(n.Capacity))-c.stored(n.Name))
}

// shares says how much one replica counts on each node: the smaller the node, the more. A node
// whose capacity is not known counts like the largest.
func (c *Cluster) shares() []int64 {
	const unit, smallest = 1000, 1e-6
	order := make([]int, len(c.Nodes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(c.Nodes[b].Capacity, c.Nodes[a].Capacity) })
	shares := slices.Repeat([]int64{unit}, len(c.Nodes))
	size := 1.0 // of the nodes that count alike, relative to the largest
	for _, i := range order {
		if c.Nodes[i].Capacity <= 0 {
			break
		}
		if own := float64(c.Nodes[i].Capacity) / float64(c.Nodes[order[0]].Capacity); own < size*sameSize {
			size = max(own, smallest)
		}
		shares[i] = int64(math.Round(unit / size))
	}
	return shares
}

// relief moves replicas away from nodes that are almost full.
type relief struct {
	cluster *Cluster
	items   []item
	at      [][]int
	held    []int64 // bytes on each node
	free    []int64 // bytes that may still be copied to each node
}

// reliefMove takes the replica of the shard with this index from one node to another.
type reliefMove struct {
	shard    int
	from, to choice
	rank     [5]float64 // less is better, from left to right
}

// relieve changes the places of replicas until no node that is almost full can give one away.
//
// It ends, because each move leaves both nodes less full than the fuller one was.
func (c *Cluster) relieve(items []item, at [][]int) {
	r := relief{cluster: c, items: items, at: at, held: make([]int64, len(c.Nodes)), free: c.room(almostFull)}
	each(items, at, func(i int, to choice) { r.count(i, to, 1) })
	for move, found := r.best(); found; move, found = r.best() {
		r.count(move.shard, move.from, -1)
		r.count(move.shard, move.to, 1)
		at[move.shard][slices.Index(at[move.shard], move.from.place)] = move.to.place
		slices.Sort(at[move.shard])
	}
}

func (r *relief) count(shard int, on choice, times int64) {
	r.held[on.place] += times * r.cluster.Shards[shard].Bytes
	r.free[on.place] -= times * on.cost[bytes]
}

func (r *relief) best() (best reliefMove, found bool) {
	each(r.items, r.at, func(shard int, from choice) {
		if r.fullness(from.place, 0) <= almostFull || from.cost[leaving] > 0 {
			return
		}
		for _, to := range r.items[shard].choices {
			move, helps := r.judge(shard, from, to)
			if helps && (!found || slices.Compare(move.rank[:], best.rank[:]) < 0) {
				best, found = move, true
			}
		}
	})
	return best, found
}

// judge prefers moves that keep the zones, then those that have begun, then those from the fullest
// node, then those that leave both nodes least full, then those to the emptiest node.
func (r *relief) judge(shard int, from, to choice) (move reliefMove, helps bool) {
	size, was := r.cluster.Shards[shard].Bytes, r.fullness(from.place, 0)
	if size == 0 || to.cost[leaving] > 0 || slices.Contains(r.at[shard], to.place) ||
		to.cost[bytes] > max(r.free[to.place], 0) || r.fullness(to.place, size) > was-reliefMargin {
		return move, false
	}
	var others []string
	for _, place := range r.at[shard] {
		if place != from.place {
			others = append(others, r.cluster.Nodes[place].Name)
		}
	}
	others = r.cluster.staying(others)
	inZoneOf := func(c choice) int { return r.cluster.othersInZone(others, r.cluster.Nodes[c.place].Name) }
	morePairs := max(inZoneOf(to)-inZoneOf(from), 0)
	if nodes := r.cluster.Nodes; r.cluster.isInLeaderZone(&nodes[from.place]) && !r.cluster.isInLeaderZone(&nodes[to.place]) && inZoneOf(from) == 0 {
		morePairs++ // to lose the zone of leaders counts alike, or the replica would come back
	}
	after := max(r.fullness(from.place, -size), r.fullness(to.place, size))
	rank := [5]float64{float64(morePairs), float64(to.cost[moves]), -was, after, r.fullness(to.place, size)}
	return reliefMove{shard, from, to, rank}, morePairs == 0 || was > quiteFull
}

func (r *relief) fullness(place int, more int64) float64 {
	return r.cluster.Nodes[place].fullness(r.held[place] + more)
}
