package placement

import (
	"cmp"
	"math"
	"slices"
)

// Thresholds of fullness, as fractions of a node's capacity. Each kind of copy stops at or below
// the threshold at which the node would give that replica away again, so replicas do not move back
// and forth.
const (
	balanceFillLimit = 0.70 // limit for copies that only even out replica counts or bytes
	almostFull       = 0.80 // a fuller node gives replicas away; they may fill other nodes up to this limit
	zoneFillLimit    = 0.85 // limit for copies that improve the spread of a shard over zones
	criticallyFull   = 0.95 // a fuller node gives replicas away even if their shards then span fewer zones
	reliefMargin     = 0.10 // the receiver of such a replica must stay this far below the giver's fullness

	// sameSize is the capacity ratio down to which two nodes count as equally large. Machines of
	// the same type differ slightly in memory, and such differences should not move replicas.
	sameSize = 0.9
)

// fullness returns bytes as a fraction of the node's capacity, or 0 if the capacity is unknown.
func (n *Node) fullness(bytes int64) float64 {
	if n.Capacity <= 0 {
		return 0
	}
	return float64(bytes) / float64(n.Capacity)
}

// stored returns the total size of all replicas on a node. A replica that is still catching up
// counts with its full size.
func (c *Cluster) stored(node string) (bytes int64) {
	for _, s := range c.Shards {
		if slices.Contains(s.Voters, node) || slices.Contains(s.Learners, node) ||
			slices.Contains(s.ReadReplicas, node) || slices.Contains(s.NewReadReplicas, node) {
			bytes += s.Bytes
		}
	}
	return bytes
}

// room returns, for each node, how many more bytes can be copied to it before it is filled to the
// given fraction of its capacity.
func (c *Cluster) room(fraction float64) []int64 {
	room := make([]int64, len(c.Nodes))
	for i, n := range c.Nodes {
		room[i] = c.roomOn(n, fraction)
	}
	return room
}

func (c *Cluster) roomOn(n Node, fraction float64) int64 {
	if n.Capacity <= 0 {
		return n.FreeBytes
	}
	return min(n.FreeBytes, int64(fraction*float64(n.Capacity))-c.stored(n.Name))
}

// nodeWeights returns, for each node, the weight with which one replica counts on it. The weight is
// inversely proportional to the node's capacity, so smaller nodes get fewer replicas. A node of
// unknown capacity is treated like the largest node.
func (c *Cluster) nodeWeights() []int64 {
	const unit, smallest = 1000, 1e-6
	order := make([]int, len(c.Nodes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(c.Nodes[b].Capacity, c.Nodes[a].Capacity) })
	nodeWeights := slices.Repeat([]int64{unit}, len(c.Nodes))
	size := 1.0 // capacity of the current group of equally large nodes, relative to the largest node
	for _, i := range order {
		if c.Nodes[i].Capacity <= 0 {
			break
		}
		if own := float64(c.Nodes[i].Capacity) / float64(c.Nodes[order[0]].Capacity); own < size*sameSize {
			size = max(own, smallest)
		}
		nodeWeights[i] = int64(math.Round(unit / size))
	}
	return nodeWeights
}

// relief moves replicas away from nodes that are almost full.
type relief struct {
	cluster *Cluster
	items   []item
	at      [][]int
	held    []int64 // bytes on each node
	free    []int64 // bytes that may still be copied to each node
}

// reliefMove moves one replica from one node to another. The field shard is an index into
// Cluster.Shards.
type reliefMove struct {
	shard    int
	from, to choice
	rank     [5]float64 // compared from left to right; lower is better
}

// relieve changes the assignment at, moving replicas off nodes that are almost full, until no such
// move is possible.
//
// The loop terminates because each move leaves both nodes less full than the fuller one was before.
func (c *Cluster) relieve(items []item, at [][]int) {
	r := relief{cluster: c, items: items, at: at, held: make([]int64, len(c.Nodes)), free: c.room(almostFull)}
	each(items, at, func(i int, to choice) { r.count(i, to, 1) })
	for move, found := r.best(); found; move, found = r.best() {
		r.count(move.shard, move.from, -1)
		r.count(move.shard, move.to, 1)
		at[move.shard][slices.Index(at[move.shard], move.from.nodeIndex)] = move.to.nodeIndex
		slices.Sort(at[move.shard])
	}
}

func (r *relief) count(shard int, on choice, times int64) {
	r.held[on.nodeIndex] += times * r.cluster.Shards[shard].Bytes
	r.free[on.nodeIndex] -= times * on.cost[bytes]
}

func (r *relief) best() (best reliefMove, found bool) {
	each(r.items, r.at, func(shard int, from choice) {
		if r.fullness(from.nodeIndex, 0) <= almostFull || from.cost[leaving] > 0 {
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

// judge ranks the move of a replica and reports whether the move is allowed. In order of priority,
// it prefers moves that keep the shard's spread over zones, moves whose copy has already begun,
// moves from the fullest node, moves that leave the fuller of the two nodes least full, and moves
// to the emptiest node.
func (r *relief) judge(shard int, from, to choice) (move reliefMove, helps bool) {
	size, was := r.cluster.Shards[shard].Bytes, r.fullness(from.nodeIndex, 0)
	if size == 0 || to.cost[leaving] > 0 || slices.Contains(r.at[shard], to.nodeIndex) ||
		to.cost[bytes] > max(r.free[to.nodeIndex], 0) || r.fullness(to.nodeIndex, size) > was-reliefMargin {
		return move, false
	}
	var others []string
	for _, nodeIndex := range r.at[shard] {
		if nodeIndex != from.nodeIndex {
			others = append(others, r.cluster.Nodes[nodeIndex].Name)
		}
	}
	others = r.cluster.staying(others)
	inZoneOf := func(c choice) int { return r.cluster.othersInZone(others, r.cluster.Nodes[c.nodeIndex].Name) }
	morePairs := max(inZoneOf(to)-inZoneOf(from), 0)
	nodes := r.cluster.Nodes
	if r.cluster.isInLeaderZone(&nodes[from.nodeIndex]) && !r.cluster.isInLeaderZone(&nodes[to.nodeIndex]) &&
		inZoneOf(from) == 0 {
		morePairs++ // count leaving the leader zone as losing a zone, or the next plan would undo the move
	}
	after := max(r.fullness(from.nodeIndex, -size), r.fullness(to.nodeIndex, size))
	rank := [5]float64{float64(morePairs), float64(to.cost[moves]), -was, after, r.fullness(to.nodeIndex, size)}
	return reliefMove{shard, from, to, rank}, morePairs == 0 || was > criticallyFull
}

func (r *relief) fullness(nodeIndex int, more int64) float64 {
	return r.cluster.Nodes[nodeIndex].fullness(r.held[nodeIndex] + more)
}
