// Package overlap counts how often two features met: both were in progress at the same time on the
// same shard. A pair that never meets in a campaign is a gap in the tests.
package overlap

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Feature is something that lasts for some time on one shard.
type Feature string

// The features, each with the time for which it lasts. That of a log entry is from its first
// message until it is committed.
const (
	Write        Feature = "write"         // an entry with a write of a client
	Read         Feature = "read"          // a get, from its call until its reply
	Retry        Feature = "retry"         // from a write until the log has its repetition
	Lock         Feature = "lock"          // a transaction holds a key
	Expiry       Feature = "expiry"        // an entry that removes expired keys
	PrefixDelete Feature = "prefix delete" // its entry
	Restore      Feature = "restore"       // its entries
	Token        Feature = "token change"  // its entry
	Watch        Feature = "watch"         // from the request until the last byte of a good reply
	Listing      Feature = "listing"       // the same
	Backup       Feature = "backup"        // the same
	Split        Feature = "split"         // from its entry until the new shard commits one; on both
	Move         Feature = "move"          // an entry changes the members, or there is a learner
	Snapshot     Feature = "snapshot"      // from sending it to a replica until the reply
	Election     Feature = "election"      // from asking for votes until the winner commits an entry
	NodeDown     Feature = "node down"     // a node with a replica of the shard
	Pause        Feature = "pause"         // the same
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
	Shard    uint32
	From, To timeline.Time
}

// Table has the number of meetings by pair, such as "lock + split". Pairs without one are missing.
type Table map[string]int

func pair(a, b Feature) string { return string(min(a, b) + " + " + max(a, b)) }

// Count counts each time that two features begin to be in progress together. Periods of one feature
// that overlap count as one.
func Count(periods []Period) Table {
	table := Table{}
	ends := map[uint32]map[Feature]timeline.Time{} // by shard, of the features in progress
	for _, p := range slices.SortedFunc(slices.Values(periods), func(a, b Period) int { return cmp.Compare(a.From, b.From) }) {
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
