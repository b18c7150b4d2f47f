package tap

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Shards lists the numbers of all shards: the first ones, and those that a split has made and whose
// replicas have sent something.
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

// firstState is the index of the state that a split gave to this shard, or 0. The replicas take it
// from those of the parent until they have a snapshot.
func (s *shard) firstState() uint64 {
	if _, first := s.report.config.Voters[s.number]; first {
		return 0
	}
	return 1
}

// splitInto returns the index of the committed entry that made a new shard of this one, or 0.
func (s *raftState) splitInto(number wire.Shard) (index uint64) {
	for i, c := range s.committed {
		sent := s.entries[i][c.term]
		if sent == nil || sent.entry.Type != commandEntry || index > 0 && i > index {
			continue // only the first one is executed
		}
		decoded, err := store.DecodeEntry(sent.entry.Data)
		if err != nil {
			continue // the commit log reports it
		}
		if slices.ContainsFunc(decoded.Commands, func(c store.Command) bool {
			return c.Kind == store.CommandSplit && c.Split.NewShard == number
		}) {
			index = i
		}
	}
	return index
}
