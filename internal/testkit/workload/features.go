package workload

import (
	"fmt"
	"slices"
	"strings"
)

// Feature is a part of kvorum, together with the clients that use it and check its promises. A
// simulated run enables only a few features, so that each gets enough operations to reach its rare
// states (Groce et al., Swarm Testing, 2012).
type Feature struct {
	Name string
	// Weight says how often the simulator selects this feature, relative to the other features.
	Weight int
	// Needs lists the successes that must occur in a run. Without them, the feature's clients have
	// checked nothing.
	Needs []Success
	// SpansShards says that the feature tests transactions across shards.
	SpansShards bool

	programs func(*sharedState) []program // nil if the feature is tested by the clients of the package-level Run
}

// program is the main function of one client. It returns when application.next returns false.
type program = func(*application)

// These features are tested by the clients of the package-level Run; see Config.Restore and
// Config.Backups.
const (
	FeatureRestore = "restore"
	FeatureBackups = "backups"
)

// Features that need certain settings of the nodes.
const (
	FeatureTokens = "tokens" // needs a cluster secret
	FeatureBulk   = "bulk"   // is slow if the nodes' batch and queue limits are lowered
	// needs a short change history in some runs, so that watches also resume from expired positions
	FeatureEvents = "events"
	FeatureExpiry = "expiry" // checks little unless the wall clocks are about right
)

// Features returns all features.
func Features() []Feature { return append(defaultFeatures(), exactFeatures()...) }

// exactFeatures returns the features whose checks require that the endpoints are nodes of this
// release, and that clients are never delayed.
func exactFeatures() []Feature {
	return []Feature{
		{
			Name:     "writes",
			Weight:   4,
			Needs:    []Success{Modeled},
			programs: owners(1, (*owner).writeOne, (*owner).readWeakly, (*owner).callTogether, (*owner).transact),
		},
		{
			Name:     "batches",
			Weight:   4,
			Needs:    []Success{Modeled},
			programs: owners(0, (*owner).sendBatch, (*owner).sendBatch, (*owner).sendSequenced, (*owner).callTogether),
		},
		{
			Name:   "repeats",
			Weight: 6,
			Needs:  []Success{Repeated},
			programs: owners(0, (*owner).repeatOne, (*owner).repeatOne, (*owner).repeatOne, (*owner).repeatOne,
				(*owner).repeatOne, (*owner).sendSequenced, (*owner).transact, (*owner).transact),
		},
		{
			Name:   "listings",
			Weight: 5,
			Needs:  []Success{Listed},
			programs: owners(0, (*owner).list, (*owner).list, (*owner).listByHTTP, (*owner).readWeakly,
				(*owner).deletePrefix, (*owner).backUp, (*owner).sendBatch),
		},
		{
			Name:     "ranges",
			Weight:   3,
			Needs:    []Success{RangeListed},
			programs: always((*application).listRanges, (*application).listRanges),
		},
		{
			Name:        "snapshot-listings",
			Weight:      4,
			SpansShards: true,
			Needs:       []Success{Transferred, SnapshotAudited, SeriesListed},
			programs: func(*sharedState) []program {
				series := new(keySeries)
				return []program{
					(*application).transfer, (*application).transfer, (*application).auditSnapshots,
					series.write, series.read,
				}
			},
		},
		{
			Name:        "races",
			Weight:      6,
			SpansShards: true,
			Needs:       []Success{TransactionModeled, Raced},
			programs:    owners(1, (*owner).transact, (*owner).race),
		},
		{
			Name:   FeatureEvents,
			Weight: 7,
			Needs:  []Success{ChangeModeled},
			programs: owners(3, (*owner).writeOne, (*owner).writeOne, (*owner).writeOne, (*owner).sendBatch,
				(*owner).transact, (*owner).deletePrefix, (*owner).pauseWatch, (*owner).pauseWatch),
		},
		{
			Name:     "http",
			Weight:   3,
			Needs:    []Success{ReadByHTTP},
			programs: owners(0, (*owner).readByHTTP, (*owner).readByHTTP, (*owner).writeByHTTP, (*owner).sendInvalid),
		},
		{
			Name:     "atomic-backups",
			Weight:   3,
			Needs:    []Success{Transferred, Audited},
			programs: always((*application).transfer, (*application).transfer, (*application).auditBackups),
		},
		{
			Name:   "handovers",
			Weight: 4,
			Needs:  []Success{HandedOver},
			programs: always((*application).handOver, (*application).handOver, (*application).lineUp,
				(*application).handOverInTime),
		},
		{Name: "lost-replies", Weight: 5, Needs: []Success{Leased}, programs: func(s *sharedState) []program {
			return losingReplies((*application).holdLeases, (*application).holdLeases, s.lock.run, s.jobs.work,
				s.election.campaign)
		}},
		{Name: FeatureBulk, Weight: 2, Needs: []Success{BulkChecked}, programs: always((*application).storeInBulk)},
		{
			Name:     FeatureTokens,
			Weight:   5,
			Needs:    []Success{CallAllowed, CallForbidden},
			programs: always((*application).useTokens, (*application).useTokens),
		},
	}
}

// defaultFeatures returns the features that work with any cluster, even behind a proxy.
func defaultFeatures() []Feature {
	return []Feature{
		{Name: FeatureRestore, Weight: 3},
		{Name: FeatureBackups, Weight: 2},
		{
			Name:        "transfers",
			Weight:      3,
			SpansShards: true,
			Needs:       []Success{Transferred, Audited},
			programs:    always((*application).transfer, (*application).transfer, (*application).audit),
		},
		{
			Name:        "transactions",
			Weight:      4,
			SpansShards: true,
			Needs:       []Success{Serialized, Compared},
			programs: func(s *sharedState) []program {
				return []program{s.registers.run, s.registers.run, s.registers.run, (*application).compare}
			},
		},
		{Name: "counters", Weight: 1, Needs: []Success{Incremented}, programs: always((*application).count)},
		{
			Name:   FeatureExpiry,
			Weight: 3,
			Needs:  []Success{Expired, DeadlinePassed},
			programs: func(s *sharedState) []program {
				return []program{(*application).expire, s.deadlines.run}
			},
		},
		{
			Name:     "prefix-deletes",
			Weight:   1,
			Needs:    []Success{PrefixDeleted},
			programs: always((*application).deleteByPrefix),
		},
		{Name: "watches", Weight: 1, Needs: []Success{Watched}, programs: func(s *sharedState) []program {
			return []program{
				s.watched.write, s.watched.watchOnOneConnection, s.watched.watchOnOneConnection, s.watched.watch,
			}
		}},
		{Name: "locks", Weight: 2, Needs: []Success{Locked}, programs: func(s *sharedState) []program {
			return []program{s.lock.run, s.lock.run, (*application).waitInQueue}
		}},
		{Name: "leases", Weight: 3, Needs: []Success{Leased}, programs: always((*application).holdLeases)},
		{
			Name:     "queues",
			Weight:   2,
			Needs:    []Success{JobTaken},
			programs: func(s *sharedState) []program { return []program{s.jobs.work, s.jobs.work} },
		},
		{Name: "elections", Weight: 2, Needs: []Success{Elected}, programs: func(s *sharedState) []program {
			return []program{s.election.campaign, s.election.campaign}
		}},
	}
}

func always(programs ...program) func(*sharedState) []program {
	return func(*sharedState) []program { return programs }
}

// IsApplication reports whether the feature is tested by Applications.Run.
func (f Feature) IsApplication() bool { return f.programs != nil }

// FeaturesNamed returns the features with these names, in the order of Features. The error for an
// unknown name lists all names.
func FeaturesNamed(names []string) (selected []Feature, err error) {
	var known []string
	for _, f := range Features() {
		known = append(known, f.Name)
		if slices.Contains(names, f.Name) {
			selected = append(selected, f)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no feature %q: use %s", name, strings.Join(known, ", "))
		}
	}
	return selected, nil
}

func neededBy(features []Feature) (needed []Success) {
	for _, f := range features {
		needed = append(needed, f.Needs...)
	}
	return needed
}
