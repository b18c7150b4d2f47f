package tap

import (
	"slices"
	"sort"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// sentEntry is an entry that any node has sent.
type sentEntry struct {
	commands     []string // see commandsOf
	entry        logEntry
	previous     uint64 // term of the entry before it
	by           string
	at           timeline.Time // when it was first sent
	committed    timeline.Time // when isReplicated was set
	isReplicated bool          // see termState.replicated
}

// Entry is a committed log entry.
type Entry struct {
	commitlog.Entry
	Sent timeline.Time // when it was first sent
	// Election is the time of the first vote request in the entry's term, or 0 if the leader needed
	// no votes.
	Election  timeline.Time
	Committed timeline.Time // when a majority had acknowledged it
	// ChangesMembers is set if the entry is a configuration other than the first. HasLearners is
	// set if, in addition, that configuration has learners.
	ChangesMembers, HasLearners bool
}

// CommitIndex is the highest index that a majority has synced.
func (t *Tap) CommitIndex(shard wire.Shard) uint64 {
	s := t.shards.get(shard)
	s.readLeaderDisks()
	return s.known.commit
}

// commitIndexAt is the highest commit index that any leader had sent up to a certain time.
type commitIndexAt struct {
	at    timeline.Time
	index uint64
}

// recordCommitIndex saves a commit index that a leader sends now. VMs run slightly ahead of
// each other, so the times are not always in order.
func (s *shard) recordCommitIndex(commit uint64) {
	last := commitIndexAt{}
	if len(s.known.commitIndexes) > 0 {
		last = s.known.commitIndexes[len(s.known.commitIndexes)-1]
	}
	if commit > last.index {
		s.known.commitIndexes = append(s.known.commitIndexes, commitIndexAt{max(last.at, s.report.now), commit})
	}
}

// CommittedBefore is the highest commit index that any leader had sent before the given time. A
// linearizable read that begins then must see this index.
func (t *Tap) CommittedBefore(shard wire.Shard, at timeline.Time) uint64 {
	list := t.shards.get(shard).known.commitIndexes
	i := sort.Search(len(list), func(i int) bool { return list[i].at >= at })
	if i == 0 {
		return 0
	}
	return list[i-1].index
}

// Leader is the node that leads in the highest term, as far as messages show it, or "".
func (t *Tap) Leader(shard wire.Shard) string {
	s := t.shards.get(shard)
	if t := s.known.terms[s.known.highest]; t != nil {
		return t.leader
	}
	return ""
}

// Committed returns the committed entries of a shard in index order, as they were sent. Entries
// that were never sent are missing: the first configuration, and all entries of a shard with a
// single replica.
func (t *Tap) Committed(shard wire.Shard) []Entry {
	s := t.shards.get(shard)
	s.readLeaderDisks()
	indexes := make([]uint64, 0, len(s.known.committed))
	for i, d := range s.known.committed {
		if s.known.entries[i][d.term] != nil {
			indexes = append(indexes, i)
		}
	}
	slices.Sort(indexes)
	list := make([]Entry, 0, len(indexes))
	for _, i := range indexes {
		k := s.known.entries[i][s.known.committed[i].term]
		e := Entry{Sent: k.at, Election: s.known.elections[k.entry.Term], Committed: max(k.at, k.committed)}
		e.Entry = commitlog.Entry{Index: k.entry.Index, Term: k.entry.Term, Type: k.entry.Type, Data: k.entry.Data}
		e.ChangesMembers = e.Type == configurationEntry && i > 1
		e.HasLearners = e.ChangesMembers && len(s.known.committedConfigurationBefore(i+1).learners) > 0
		list = append(list, e)
	}
	return list
}
