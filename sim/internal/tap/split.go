package tap

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Shards lists the numbers of all shards: the initial shards, and the shards created by splits
// whose replicas have sent something.
func (t *Tap) Shards() []wire.Shard {
	list := slices.Collect(maps.Keys(t.report.config.Voters))
	for number := range t.shards.byNumber {
		if _, first := t.report.config.Voters[number]; !first {
			list = append(list, number)
		}
	}
	slices.Sort(list)
	return list
}

// firstState returns the log index of the state that this shard got from a split: 1, or 0 if the
// shard was not created by a split. Until a replica has its own snapshot, it takes that state from
// the parent shard's replica.
func (s *shard) firstState() uint64 {
	if _, first := s.report.config.Voters[s.number]; first {
		return 0
	}
	return 1
}

// splitInto returns the index of the committed entry that split the shard with the given number off
// this shard, or 0 if there is none.
func (s *raftState) splitInto(number wire.Shard) (index uint64) {
	for i, c := range s.committed {
		sent := s.entries[i][c.term]
		if sent == nil || sent.entry.Type != commandEntry || (index > 0 && i > index) {
			continue // of several entries for one split, only the first is executed
		}
		decoded, err := store.DecodeEntry(sent.entry.Data)
		if err != nil {
			continue // the oracle "commit log" reports this error
		}
		if slices.ContainsFunc(decoded.Commands, func(c store.Command) bool {
			return c.Kind == store.CommandSplit && c.Split.NewShard == number
		}) {
			index = i
		}
	}
	return index
}
