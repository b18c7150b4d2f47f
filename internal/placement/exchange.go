package placement

import "slices"

// spread says where the copies of items are, and evens out the weight of the places.
type spread struct {
	zones    []int
	shares   []int64   // see assign
	weights  []int64   // of a copy of each item
	homes    []int     // of each item
	on       [][]int   // items on each place
	held     []int64   // weight on each place
	prices   [][]int64 // of each item on each place: what is copied there, or -1 if it may not be there
	capacity []int64   // how much may be copied to each place
}

func newSpread(items []item, at [][]int, zones []int, shares, capacity []int64) *spread {
	s := &spread{zones: zones, shares: shares, on: make([][]int, len(zones)), held: make([]int64, len(zones)), capacity: slices.Clone(capacity)}
	for i, it := range items {
		prices := slices.Repeat([]int64{-1}, len(zones))
		for _, c := range it.choices {
			if c.cost[leaving] == 0 {
				prices[c.place] = c.cost[bytes] + c.cost[moves]
			}
		}
		s.weights, s.homes = append(s.weights, it.weight), append(s.homes, it.home)
		s.prices = append(s.prices, prices)
		for _, place := range at[i] {
			s.on[place] = append(s.on[place], i)
			s.held[place] += it.weight
			s.capacity[place] -= max(prices[place], 0)
		}
	}
	return s
}

// exchange swaps copies between two places of one size, or moves one to such a place that has one
// less. So each number of copies remains as even as it was. It begins only if the heavier of two
// places can get rid of begin/100 of its weight, and then goes on while one can get rid of end/100.
// Without this distance, small changes of the weights would cause exchanges again and again.
//
// Cheap exchanges come first. An exchange may copy at most four times the bytes by which it
// lightens the heavier place.
//
// It ends, because each exchange lowers the sum of the squares of the places' weights.
func (s *spread) exchange(begin, end int64) {
	for _, copied := range []int64{1, 2, 4} {
		for percent := begin; s.exchangeAll(percent, copied); percent = end {
		}
	}
}

func (s *spread) exchangeAll(percent, copied int64) (changed bool) {
	for a := range s.on {
		for b := range s.on {
			for s.shares[a] == s.shares[b] && s.held[a] > s.held[b] && s.exchangeBetween(a, b, percent, copied) {
				changed = true
			}
		}
	}
	return changed
}

// none takes the place of an item where one copy moves and none comes back.
const none = -1

// exchangeBetween does the cheapest exchange between two places that makes the heavier one, a,
// lighter by percent/100. Of equally cheap ones it takes the one that evens out most.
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
			if held > most || held >= s.held[a] || y != none && !s.mayMove(y, b, a) {
				continue
			}
			toA, toB := s.copied(x, y, a, b)
			if toA+toB > copied*(s.held[a]-held) || toA > max(s.capacity[a], 0) || toB > max(s.capacity[b], 0) {
				continue
			}
			if price := toA + toB; give == none || price < leastPrice || price == leastPrice && held < leastHeld {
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

// copied is how much more is copied to a and to b if x goes from a to b, and y from b to a.
func (s *spread) copied(x, y, a, b int) (toA, toB int64) {
	toA, toB = -s.prices[x][a], s.prices[x][b]
	if y != none {
		toA, toB = toA+s.prices[y][a], toB-s.prices[y][b]
	}
	return toA, toB
}

// mayMove reports whether an item can go from one place to another, without more copies in one
// zone, and without its last copy leaving its home.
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
	for place, items := range s.on {
		if s.zones[place] == zone && slices.Contains(items, x) {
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

// places lists the places of each item.
func (s *spread) places() [][]int {
	at := make([][]int, len(s.weights))
	for place, items := range s.on {
		for _, i := range items {
			at[i] = append(at[i], place)
		}
	}
	return at
}
