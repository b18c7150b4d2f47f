package transactions

import (
	"cmp"
	"math"
	"slices"
)

// registers finds out what was read in the model Registers.
func (c *checker) registers() {
	c.eachRead(func(k *key, t, at int32) {
		read := c.operation(t, at)
		same, known := k.byValue[read.Value]
		switch {
		case read.Absent:
			c.readVersion(k, k.chain[0], t)
		case !known:
			c.reportUnwritten(t, at)
		case same.count > 1:
			c.notUnique(k, read.Value)
		default:
			c.readWrite(k, same.first, t, at)
		}
	})
}

// orderRegisters orders the versions of a key in the model Registers, as far as the order is
// certain. If a transaction read one version and wrote another, the two versions are adjacent.
// Adjacent versions form rows, which are then ordered by real time. Every transaction that read or
// wrote a version took effect while that version was current. So if one such transaction ended
// before another one began, its version is the earlier one.
func (c *checker) orderRegisters(k *key) {
	next, previous := c.overwrites(k)
	done := make([]bool, len(k.versions))
	var rows [][]int32
	addRow := func(v int32) {
		var row []int32
		for ; v >= 0 && !done[v]; v = next[v] {
			done[v] = true
			row = append(row, v)
		}
		rows = append(rows, row)
	}
	addRow(0)
	for _, begins := range []bool{true, false} { // the second pass picks up the remaining versions, which form cycles
		for v := range k.versions {
			if v > 0 && !done[v] && c.applied(k.versions[v].writer) && (previous[v] < 0) == begins {
				addRow(int32(v))
			}
		}
	}
	k.chain, k.loose = rows[0], rows[1:]
	k.pairChain()
	for _, row := range k.loose {
		why := byBeginning
		if len(k.chain) > 1 {
			why = byNeighbors
		}
		k.pairs = append(k.pairs, pair{k.chain[len(k.chain)-1], row[0], why})
		for i := range row[1:] {
			k.pairs = append(k.pairs, pair{row[i], row[i+1], byOverwrite})
		}
	}
	c.orderRowsByTime(k)
}

// overwrites links each version to the version that one of its readers wrote. It returns the links
// in both directions, with -1 for none. If several readers overwrote the same version, an update
// was lost. The additional links are then added to k.pairs, so that the graph shows the anomaly.
func (c *checker) overwrites(k *key) (next, previous []int32) {
	next, previous = make([]int32, len(k.versions)), make([]int32, len(k.versions))
	for v := range next {
		next[v], previous[v] = -1, -1
	}
	for v := range k.versions {
		for _, r := range k.versions[v].readers {
			for _, made := range c.wrote[r] {
				switch {
				case made.key != k.number || made.version == int32(v):
				case next[v] < 0:
					next[v], previous[made.version] = made.version, int32(v)
				default:
					k.pairs = append(k.pairs, pair{int32(v), made.version, byOverwrite})
				}
			}
		}
	}
	return next, previous
}

// timedRow is one row of key.loose, with the combined times of the transactions that wrote or read
// its versions.
type timedRow struct {
	times
	versions []int32
}

func (r timedRow) last() int32 { return r.versions[len(r.versions)-1] }

// orderRowsByTime adds a pair for any two rows whose order follows from the times of their writers
// and readers. It omits pairs that follow from other pairs by transitivity.
func (c *checker) orderRowsByTime(k *key) {
	rows := make([]timedRow, len(k.loose))
	for i, versions := range k.loose {
		rows[i] = timedRow{times{math.MaxInt64, math.MinInt64}, versions}
		for _, v := range versions {
			at := c.times(k, v)
			rows[i].ended, rows[i].began = min(rows[i].ended, at.ended), max(rows[i].began, at.began)
		}
	}
	slices.SortStableFunc(rows, func(a, b timedRow) int { return cmp.Compare(a.ended, b.ended) })
	latest := latestRows(rows)
	for i, later := range rows {
		before, _ := slices.BinarySearchFunc(rows, later.began, func(r timedRow, began int64) int {
			return cmp.Compare(r.ended, began)
		})
		if before == 0 {
			continue
		}
		last := latest[before-1][0]
		if last == i {
			last = latest[before-1][1]
		}
		if last < 0 {
			continue // no other row ended before this one began
		}
		add := func(j int) {
			// if each row precedes the other, a pair in one direction is enough to show that
			if j < i || later.ended >= rows[j].began {
				k.pairs = append(k.pairs, pair{rows[j].last(), later.versions[0], byTime})
			}
		}
		add(last)
		// the remaining rows precede last, so their pairs follow by transitivity
		for j := before - 1; j >= 0 && rows[j].ended >= rows[last].began; j-- {
			if j != i && j != last {
				add(j)
			}
		}
	}
}

// latestRows returns, for each i, the indexes of the two rows in rows[:i+1] with the latest began,
// or -1 where there is no such row.
func latestRows(rows []timedRow) [][2]int {
	latest := make([][2]int, len(rows))
	now := [2]int{-1, -1}
	for i := range rows {
		switch {
		case now[0] < 0 || rows[i].began > rows[now[0]].began:
			now = [2]int{i, now[0]}
		case now[1] < 0 || rows[i].began > rows[now[1]].began:
			now[1] = i
		}
		latest[i] = now
	}
	return latest
}
