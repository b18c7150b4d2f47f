// Package overlap counts how often two features met: both were in progress at the same time on the
// same shard. A pair that never meets in a campaign is a gap in the tests.
package overlap

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Feature is something that lasts for some time on one shard.
type Feature string

// These are the features. Each comment says during which time the feature is in progress. A log
// entry is in progress from when it is first sent until it is committed.
const (
	Write        Feature = "write"         // an entry with a write of a client
	Read         Feature = "read"          // a get, from its call until its reply
	Retry        Feature = "retry"         // from a write until its repetition is committed
	Lock         Feature = "lock"          // a transaction holds a key
	Expiry       Feature = "expiry"        // an entry that removes expired keys
	PrefixDelete Feature = "prefix delete" // an entry that deletes a prefix
	Restore      Feature = "restore"       // an entry of a restore
	Token        Feature = "token change"  // an entry that creates or revokes a token
	Watch        Feature = "watch"         // from the request until the last byte of a successful reply
	Listing      Feature = "listing"       // as for Watch
	Backup       Feature = "backup"        // as for Watch
	Split        Feature = "split"         // on both shards, from the split entry until the new shard's first commit
	Move         Feature = "move"          // an entry changes the members, or there is a learner
	Snapshot     Feature = "snapshot"      // from sending it to a replica until the reply
	Election     Feature = "election"      // from asking for votes until the winner commits an entry
	NodeDown     Feature = "node down"     // a node with a replica of the shard is down
	Pause        Feature = "pause"         // such a node is paused
	Partition    Feature = "partition"     // a link between two such nodes is cut
	DiskFault    Feature = "disk fault"    // on such a node
	ClockFault   Feature = "clock fault"   // on such a node
)

func features() []Feature {
	return []Feature{
		Write, Read, Retry, Lock, Expiry, PrefixDelete, Restore, Token, Watch, Listing, Backup,
		Split, Move, Snapshot, Election, NodeDown, Pause, Partition, DiskFault, ClockFault,
	}
}

// Period is the time of a feature on a shard. It includes both ends.
type Period struct {
	Feature  Feature
	Shard    wire.Shard
	From, To timeline.Time
}

// Table holds how often each pair of features met, under keys such as "lock + split". Pairs that
// never met have no key.
type Table map[string]int

func pair(a, b Feature) string { return string(min(a, b) + " + " + max(a, b)) }

// Count counts each time that two features begin to be in progress together. Periods of one feature
// that overlap count as one.
func Count(periods []Period) Table {
	table := Table{}
	ends := map[wire.Shard]map[Feature]timeline.Time{} // by shard: the end time of each feature in progress
	for _, p := range slices.SortedFunc(slices.Values(periods), func(a, b Period) int {
		return cmp.Compare(a.From, b.From)
	}) {
		if p.To < p.From {
			continue
		}
		if ends[p.Shard] == nil {
			ends[p.Shard] = map[Feature]timeline.Time{}
		}
		active := ends[p.Shard]
		maps.DeleteFunc(active, func(_ Feature, end timeline.Time) bool { return end < p.From })
		if _, continues := active[p.Feature]; !continues {
			for other := range active {
				table[pair(p.Feature, other)]++
			}
		}
		active[p.Feature] = max(active[p.Feature], p.To)
	}
	return table
}

// Add adds the numbers of another table.
func (t Table) Add(other Table) {
	for pair, n := range other {
		t[pair] += n
	}
}

// Missing lists the pairs that never met. It is never nil.
func (t Table) Missing() []string {
	missing := []string{}
	for i, a := range features() {
		for _, b := range features()[:i] {
			if t[pair(a, b)] == 0 {
				missing = append(missing, pair(a, b))
			}
		}
	}
	return missing
}

// Print writes the table as a matrix that fits into 100 columns, and then lists the pairs that
// never met.
func (t Table) Print(w io.Writer) {
	fmt.Fprintln(w, "\nhow often two features met, at the same time on the same shard (k: thousands, M: millions)")
	for i, a := range features() {
		fmt.Fprintf(w, "%-13s", a)
		for _, b := range features()[:i] {
			fmt.Fprintf(w, " %3s", short(t[pair(a, b)]))
		}
		if i < len(features())-1 { // the heading of the column below
			fmt.Fprintf(w, " %s", a)
		}
		fmt.Fprintln(w)
	}
	t.printZeros(w)
}

// short rounds a number down to three characters.
func short(n int) string {
	switch {
	case n < 1000:
		return fmt.Sprint(n)
	case n < 100_000:
		return fmt.Sprintf("%dk", n/1000)
	case n < 1_000_000:
		return fmt.Sprintf(".%dM", n/100_000)
	}
	return fmt.Sprintf("%dM", n/1_000_000)
}

// printZeros lists the pairs that never met. Each pair appears once, under whichever of its two
// features has more such pairs.
func (t Table) printZeros(w io.Writer) {
	left := features()
	neverMet := func(a Feature) (others []string) {
		for _, b := range left {
			if a != b && t[pair(a, b)] == 0 {
				others = append(others, string(b))
			}
		}
		return others
	}
	fmt.Fprintf(w, "\n%d of %d pairs never met\n", len(t.Missing()), len(Table{}.Missing()))
	for {
		rarest := slices.MaxFunc(left, func(a, b Feature) int { return len(neverMet(a)) - len(neverMet(b)) })
		others := neverMet(rarest)
		if len(others) == 0 {
			return
		}
		fmt.Fprintf(w, "%-14s %s\n", rarest+":", strings.Join(others, ", "))
		left = slices.DeleteFunc(left, func(f Feature) bool { return f == rarest })
	}
}
