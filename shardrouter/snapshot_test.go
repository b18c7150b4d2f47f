package shardrouter

import (
	"context"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/collect"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

func TestWhichViewsAreOneMoment(t *testing.T) {
	x, y := []store.TransactionID{{1}}, []store.TransactionID{{2}}
	for name, test := range map[string]struct {
		shards []kv.Rechecked
		want   bool
	}{
		"other keys were written":       {[]kv.Rechecked{{Written: true}, {Committed: x}}, true},
		"a key has changed":             {[]kv.Rechecked{{}, {Changed: true}}, false},
		"a lock without a decision":     {[]kv.Rechecked{{Committed: y}, {Locking: x}}, true},
		"a lock with a decision":        {[]kv.Rechecked{{Committed: x}, {Locking: x}}, false},
		"its decision may be forgotten": {[]kv.Rechecked{{Written: true}, {Locking: x}}, false},
	} {
		if isOneMoment(test.shards) != test.want {
			t.Errorf("%s: want %t", name, test.want)
		}
	}
}

// changingShard is an empty shard whose keys change unless its writes are held.
type changingShard struct {
	kv.Replica
	inHold         kv.Rechecked
	rechecksInHold int
}

func (*changingShard) Scan(context.Context, kv.ShardScan) (kv.Rows, kv.ScanHeader, error) {
	return noRows{}, kv.ScanHeader{Index: 7, Buckets: store.AllBuckets()}, nil
}

func (s *changingShard) Recheck(_ context.Context, query kv.Recheck) (kv.Rechecked, error) {
	if !query.NoWait {
		return kv.Rechecked{Changed: true}, nil
	}
	s.rechecksInHold++
	return s.inHold, nil
}

type noRows struct{}

func (noRows) Next() (wire.Entry, bool, error) { return wire.Entry{}, false, nil }
func (noRows) Close()                          {}

// countedHolds counts the holds of a leader.
type countedHolds struct {
	kv.ReplicaAdmin
	holds int
}

func (h *countedHolds) HoldWrites(context.Context, kv.Hold) error {
	h.holds++
	return nil
}

func (*countedHolds) TickAt(context.Context, uint64) (index uint64, err error) { return 7, nil }

func (*countedHolds) ReleaseWrites(context.Context, string) error { return nil }

func TestSnapshotOfKeysThatKeepChanging(t *testing.T) {
	for name, test := range map[string]struct {
		noHold                bool
		inHold                kv.Rechecked
		holds, rechecksInHold int
		advice                string // in the error; "": the listing succeeds
	}{
		"the caller may hold writes":     {holds: 1, rechecksInHold: 1},
		"the caller may not hold writes": {noHold: true, advice: "a token that may read all keys"},
		"a key stays due after the tick": {
			inHold:         kv.Rechecked{Due: true},
			holds:          collect.MaxAttempts,
			rechecksInHold: 2 * collect.MaxAttempts,
			advice:         "try again",
		},
	} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			shard, leader := &changingShard{inHold: test.inHold}, new(countedHolds)
			c.n1.data, c.n1.ReplicaAdmin = shard, leader
			c.n0.data, c.n2.data = shard, shard
			c.elect(c.n1)
			c.dir.Install(wire.Table{
				Version: 1, SlotFunction: store.LastByte.String(), Slots: make([]wire.Shard, store.SlotCount),
				Shards: map[wire.Shard][]wire.Member{0: membersAt("n1")},
			})
			_, err := c.Scan(t.Context(), kv.ScanQuery{Snapshot: true, NoHold: test.noHold, Limit: 1})
			if (err == nil) != (test.advice == "") || (err != nil && !strings.Contains(err.Error(), test.advice)) {
				t.Errorf("%s: %v, want %q", name, err, test.advice)
			}
			if leader.holds != test.holds || shard.rechecksInHold != test.rechecksInHold {
				t.Errorf("%s: %d holds with %d second reads, want %d with %d",
					name, leader.holds, shard.rechecksInHold, test.holds, test.rechecksInHold)
			}
		})
	}
}
