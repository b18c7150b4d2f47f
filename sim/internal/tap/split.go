package tap

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// Shards lists the numbers of all shards: the first ones, and those that a split has made and whose
// replicas have sent something.
func (t *Tap) Shards() []uint32 {
	list := slices.Collect(maps.Keys(t.config.Voters))
	for number := range t.shards {
		if _, first := t.config.Voters[number]; !first {
			list = append(list, number)
		}
	}
	slices.Sort(list)
	return list
}

// firstVoters returns the replicas that a shard begins with. A shard that a split has made begins
// with the voters that its parent had at that entry.
func (t *Tap) firstVoters(number uint32) []string {
	if voters, first := t.config.Voters[number]; first {
		return slices.Clone(voters)
	}
	for _, parent := range t.shards {
		if index := parent.splitInto(number); index > 0 {
			return slices.Clone(parent.committedConfigurationBefore(index).voters)
		}
	}
	return nil
}

// firstState is the index of the state that a split gave to this shard, or 0. The replicas take it
// from those of the parent until they have a snapshot.
func (s *shard) firstState() uint64 {
	if _, first := s.tap.config.Voters[s.number]; first {
		return 0
	}
	return 1
}

// splitInto returns the index of the committed entry that made a new shard of this one, or 0.
func (s *shard) splitInto(number uint32) (index uint64) {
	for i, c := range s.committed {
		sent := s.entries[i][c.term]
		if sent == nil || sent.entry.Type != 0 || index > 0 && i > index {
			continue // only the first one is executed
		}
		decoded, err := store.DecodeEntry(sent.entry.Data)
		if err != nil {
			continue // the commit log reports it
		}
		if slices.ContainsFunc(decoded.Commands, func(c store.Command) bool {
			return c.Kind == store.CommandSplit && uint32(c.Split.NewShard) == number
		}) {
			index = i
		}
	}
	return index
}
