package placement

import "slices"

// spread holds an assignment of copies to nodes, and evens out the total weight on the nodes.
type spread struct {
	zones       []int
	nodeWeights []int64   // see assign
	weights     []int64   // by item: the weight of one copy
	homes       []int     // by item: its home zone
	on          [][]int   // by node: the items that have a copy there
	held        []int64   // by node: the total weight of its copies
	prices      [][]int64 // by item and node: the cost of copying it there, or -1 if that is not allowed
	capacity    []int64   // by node: how many more bytes may be copied there
}

func newSpread(items []item, at [][]int, zones []int, nodeWeights, capacity []int64) *spread {
	s := &spread{
		zones:       zones,
		nodeWeights: nodeWeights,
		on:          make([][]int, len(zones)),
		held:        make([]int64, len(zones)),
		capacity:    slices.Clone(capacity),
	}
	for i, it := range items {
		prices := slices.Repeat([]int64{-1}, len(zones))
		for _, c := range it.choices {
			if c.cost[leaving] == 0 {
				prices[c.nodeIndex] = c.cost[bytes] + c.cost[moves]
			}
		}
		s.weights, s.homes = append(s.weights, it.weight), append(s.homes, it.home)
		s.prices = append(s.prices, prices)
		for _, nodeIndex := range at[i] {
			s.on[nodeIndex] = append(s.on[nodeIndex], i)
			s.held[nodeIndex] += it.weight
			s.capacity[nodeIndex] -= max(prices[nodeIndex], 0)
		}
	}
	return s
}

// exchange evens out the weights of equally large nodes. It swaps two copies between two nodes, or
// moves one copy to a node that has one copy fewer, so the numbers of copies stay as even as they
// were.
//
// Exchanging starts only if some exchange reduces the weight of the heavier node by at least begin
// percent. It then continues as long as an exchange gains at least end percent. Without this
// hysteresis, small changes in weight would trigger exchanges again and again.
//
// Cheap exchanges are made first. An exchange may copy at most four times as many bytes as it takes
// off the heavier node.
//
// The loop terminates because each exchange lowers the sum of the squares of the nodes' weights.
func (s *spread) exchange(begin, end int64) {
	for _, copied := range []int64{1, 2, 4} {
		for percent := begin; s.exchangeAll(percent, copied); percent = end {
		}
	}
}

func (s *spread) exchangeAll(percent, copied int64) (changed bool) {
	for a := range s.on {
		for b := range s.on {
			for s.nodeWeights[a] == s.nodeWeights[b] && s.held[a] > s.held[b] &&
				s.exchangeBetween(a, b, percent, copied) {
				changed = true
			}
		}
	}
	return changed
}

// none stands for the second item of an exchange in which one copy moves and no copy comes back.
const none = -1

// exchangeBetween makes the cheapest exchange between the heavier node a and the node b that lowers
// the larger of their weights by at least percent. The exchange may copy at most copied times the
// weight that it gains. Among equally cheap exchanges, it picks the one that evens out the weights
// most. It reports whether it found an exchange.
func (s *spread) exchangeBetween(a, b int, percent, copied int64) bool {
	most := s.held[a] - s.held[a]*percent/100
	back := s.on[b]
	if len(s.on[a]) == len(s.on[b])+1 {
		back = append(slices.Clone(back), none)
	}
	give, take, leastPrice, leastHeld := none, none, int64(0), int64(0)
	for _, x := range s.on[a] {
		if !s.mayMove(x, a, b) {
			continue
		}
		for _, y := range back {
			difference := s.weights[x]
			if y != none {
				difference -= s.weights[y]
			}
			held := max(s.held[a]-difference, s.held[b]+difference)
			if held > most || held >= s.held[a] || (y != none && !s.mayMove(y, b, a)) {
				continue
			}
			toA, toB := s.copied(x, y, a, b)
			if toA+toB > copied*(s.held[a]-held) || toA > max(s.capacity[a], 0) || toB > max(s.capacity[b], 0) {
				continue
			}
			if price := toA + toB; give == none || price < leastPrice || (price == leastPrice && held < leastHeld) {
				give, take, leastPrice, leastHeld = x, y, price, held
			}
		}
	}
	if give == none {
		return false
	}
	s.swap(give, take, a, b)
	return true
}

// copied returns how many additional bytes have to be copied to the nodes a and b if item x moves
// from a to b and item y moves from b to a.
func (s *spread) copied(x, y, a, b int) (toA, toB int64) {
	toA, toB = -s.prices[x][a], s.prices[x][b]
	if y != none {
		toA, toB = toA+s.prices[y][a], toB-s.prices[y][b]
	}
	return toA, toB
}

// mayMove reports whether a copy of item x may move from one node to another. The move must not
// concentrate the item's copies in fewer zones, and must not take the last copy out of the item's
// home zone.
func (s *spread) mayMove(x, from, to int) bool {
	if s.prices[x][from] < 0 || s.prices[x][to] < 0 || slices.Contains(s.on[to], x) {
		return false
	}
	if s.zones[from] == s.zones[to] {
		return true
	}
	old := s.copiesIn(s.zones[from], x)
	return s.copiesIn(s.zones[to], x) < old && (old > 1 || s.zones[from] != s.homes[x])
}

// copiesIn counts the copies of an item in a zone.
func (s *spread) copiesIn(zone, x int) (copies int) {
	for nodeIndex, items := range s.on {
		if s.zones[nodeIndex] == zone && slices.Contains(items, x) {
			copies++
		}
	}
	return copies
}

func (s *spread) swap(x, y, a, b int) {
	toA, toB := s.copied(x, y, a, b)
	s.capacity[a] -= toA
	s.capacity[b] -= toB
	s.move(x, a, b)
	if y != none {
		s.move(y, b, a)
	}
}

func (s *spread) move(x, from, to int) {
	s.on[from] = slices.DeleteFunc(slices.Clone(s.on[from]), func(i int) bool { return i == x })
	s.on[to] = append(slices.Clone(s.on[to]), x)
	s.held[from] -= s.weights[x]
	s.held[to] += s.weights[x]
}

// nodeIndexes returns the node indexes of each item.
func (s *spread) nodeIndexes() [][]int {
	at := make([][]int, len(s.weights))
	for nodeIndex, items := range s.on {
		for _, i := range items {
			at[i] = append(at[i], nodeIndex)
		}
	}
	return at
}
