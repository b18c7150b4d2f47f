package oracles

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/testkit/model"
	"github.com/kvorum/kvorum/store"
)

// stateAt returns the state of a shard after the committed entry at index, and the term of that
// entry. The term is 0 if no entry was committed at that index.
func (logs CommittedLogs) stateAt(shard wire.Shard, index uint64) (m *model.Shard, term uint64) {
	log, exists := logs.of(shard)
	if !exists {
		return model.New(), 0
	}
	return log.StateAt(index), log.Entry(index).Term
}

// recovered is a backup that 'kvorum recover' has written.
type recovered struct {
	archive.Header
	rows map[string]wire.Entry
}

func readRecovered(in io.Reader) (*recovered, error) {
	reader, err := archive.NewReader(in)
	if err != nil {
		return nil, err
	}
	r := &recovered{reader.Header, map[string]wire.Entry{}}
	for {
		row, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		if err != nil {
			return nil, err
		}
		r.rows[string(row.Key)] = row
	}
}

// check compares the claims of the backup with the logs.
func (r *recovered) check(d *disaster, logs CommittedLogs, reach func(probe string)) error {
	if err := r.checkSlots(d, logs); err != nil {
		return err
	}
	uncertain := map[string]bool{}
	for _, key := range slices.Concat(append(r.Loss.UncertainTransactions, r.Loss.UncertainKeys)...) {
		uncertain[string(key)] = true
	}
	states := make([]*model.Shard, len(r.Shards))
	for i, s := range r.Shards {
		state, term := logs.stateAt(s.Shard, s.Index)
		switch {
		case slices.Contains(r.Loss.StaleShards, s.Shard):
			reach("recovered from a minority")
			if s.CommitIndex > max(d.committed[s.Shard], 1) {
				return fmt.Errorf("shard %d is said to be committed up to %d, and was up to %d",
					s.Shard, s.CommitIndex, d.committed[s.Shard])
			}
			if s.CommitIndex > 0 {
				states[i], _ = logs.stateAt(s.Shard, s.CommitIndex)
			}
		case term == s.Term: // otherwise the cluster has later overwritten the end of this log
			reach("recovered from a majority")
			states[i] = state
		}
	}
	finishOpenTransactions(states, uncertain, reach)
	for i, s := range r.Shards {
		if states[i] != nil {
			if err := r.checkRows(s, states[i], uncertain); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSlots checks that the backup has all committed entries of each bucket, unless it reports the
// bucket's slot as missing or its shard as stale.
func (r *recovered) checkSlots(d *disaster, logs CommittedLogs) error {
	var taken []*model.Buckets
	for _, s := range r.Shards {
		taken = append(taken, takenBuckets(s))
	}
	for _, owner := range slices.Sorted(maps.Keys(d.committed)) {
		index := d.committed[owner]
		state, term := logs.stateAt(owner, index)
		for bucket, isOwned := range state.Owned {
			if !isOwned {
				continue
			}
			slot := bucket / store.BucketsPerSlot
			at := slices.IndexFunc(taken, func(p *model.Buckets) bool { return p[bucket] })
			if at < 0 {
				if d.isAll || (len(r.Shards) > 0 && !slices.Contains(r.Loss.MissingSlots, slot)) {
					return fmt.Errorf("slot %d of shard %d is missing", slot, owner)
				}
				continue
			}
			s := r.Shards[at] // if s has a higher number than owner, it got the bucket in a later split
			isBehind := s.Shard < owner || (s.Shard == owner && (s.Index < index || s.Term < term))
			if isBehind && (d.isAll || !slices.Contains(r.Loss.StaleShards, s.Shard)) {
				return fmt.Errorf(
					"slot %d was committed up to entry %d of shard %d, and is taken from entry %d of shard %d",
					slot, index, owner, s.Index, s.Shard)
			}
		}
	}
	return nil
}

func takenBuckets(s archive.Shard) *model.Buckets {
	buckets, _ := store.ParseBucketSet(s.Slots) // after a parse error the set is empty, and checkSlots reports that
	return model.BucketsIn(buckets)
}

// finishOpenTransactions applies the recorded decisions of transactions to the keys that are still
// locked in states. A nil element of states is a shard whose state is unknown. If there is such a
// shard, it may hold a missing decision, so each locked key without a decision is added to
// uncertain.
func finishOpenTransactions(states []*model.Shard, uncertain map[string]bool, reach func(probe string)) {
	known := slices.DeleteFunc(slices.Clone(states), func(m *model.Shard) bool { return m == nil })
	decisions := map[store.TransactionID]store.Decision{}
	for _, m := range known {
		for _, t := range m.Decisions {
			if len(t.Keys) > 0 {
				decisions[t.ID] = t.Decision
			}
		}
	}
	for _, m := range known {
		var entry store.Entry
		for _, key := range slices.Sorted(maps.Keys(m.Locks)) {
			lock := m.Locks[key]
			reach("recovered with an open transaction")
			decision, isDecided := decisions[lock.ID]
			if !isDecided && len(known) < len(states) {
				uncertain[key] = true
			}
			if isDecided {
				finish := store.Command{
					Kind:        store.CommandFinish,
					Transaction: &store.Transaction{ID: lock.ID, Decision: decision, Keys: [][]byte{lock.Key}},
				}
				entry.Commands = append(entry.Commands, finish)
			}
		}
		if len(m.Locks) > 0 {
			m.Apply(m.Index+1, m.Term, entry)
		}
	}
}

// checkRows checks that all keys of a shard, except uncertain ones, have the values of the model.
func (r *recovered) checkRows(s archive.Shard, want *model.Shard, uncertain map[string]bool) error {
	buckets, keys := takenBuckets(s), slices.Sorted(maps.Keys(r.rows))
	keys = append(keys, slices.Sorted(maps.Keys(want.Rows))...)
	for _, key := range keys {
		if uncertain[key] || !buckets.Has(key) {
			continue
		}
		row, present := want.Get(key)
		if got, has := r.rows[key]; has != present || !bytes.Equal(got.Value, row.Value) {
			return fmt.Errorf(
				"key %q of shard %d is not reported, and has revision %d (%.40q); the committed log gives %d (%.40q)",
				key, s.Shard, got.Revision, got.Value, row.Revision, row.Value)
		}
	}
	return nil
}
