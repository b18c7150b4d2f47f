package nodedisk

import (
	"bytes"
	"fmt"
)

// Check compares two images of one disk, the earlier one first. It returns the problems of after,
// and all changes between the images that a correct node and disk never make. It is not valid if
// the disk was wiped or replaced by an old image.
func Check(before, after Image) []Problem {
	c := &after
	if !before.HasLog {
		return c.Problems
	}
	if !after.HasLog {
		c.problem("disk-lost", "the log file, with entries %d to %d and term %d, is gone",
			before.First, before.Last, before.Term)
		return c.Problems
	}
	if before.Identity != nil && (after.Identity == nil || after.Identity.Disk != before.Identity.Disk) {
		c.problem("disk-lost", "identity.json of disk %s is gone or another", before.Identity.Disk)
	}
	if after.Term < before.Term {
		c.problem("disk-term-back", "the term goes back from %d to %d", before.Term, after.Term)
	}
	switch {
	case after.VoteTerm < before.VoteTerm:
		c.problem("disk-vote", "the vote of term %d for %s is gone, there is one of term %d",
			before.VoteTerm, before.Vote, after.VoteTerm)
	case after.VoteTerm == before.VoteTerm && after.Vote != before.Vote:
		c.problem("disk-vote", "the vote of term %d was for %s and is for %s", after.VoteTerm, before.Vote, after.Vote)
	}
	if old, now := before.SnapshotIndex(), after.SnapshotIndex(); now < old {
		c.problem("disk-snapshot", "the best snapshot ended at entry %d and ends at %d", old, now)
	}
	c.compareLogs(&before)
	return c.Problems
}

// compareLogs checks three rules. If an entry was replaced, the old entries after it are gone. Two
// entries with the same index and term are equal. Entries are truncated only on behalf of a leader
// of a later term.
func (m *Image) compareLogs(before *Image) {
	replaced := uint64(0)
	for i := range before.Entries {
		old := &before.Entries[i]
		now, ok := m.Entry(old.Index)
		switch {
		case !ok:
			if old.Index > m.Last && old.Index > m.SnapshotIndex() && m.Term == before.Term && replaced == 0 &&
				old.Term == m.Term {
				m.problem("disk-lost", "entry %d is gone, in its own term %d", old.Index, old.Term)
				return
			}
		case now.Term != old.Term:
			if replaced == 0 {
				replaced = old.Index
			}
		case replaced > 0:
			m.problem("disk-stale-suffix",
				"entry %d was replaced by one of another term, and entry %d of term %d that followed it is still there",
				replaced, old.Index, old.Term)
			return
		case now.Type != old.Type || !bytes.Equal(now.Data, old.Data) || !bytes.Equal(now.Extensions, old.Extensions):
			m.problem("disk-stale-suffix", "entry %d of term %d has changed", old.Index, old.Term)
			return
		}
	}
}

// Oracles returns the name and the description of each check in this package.
func Oracles() [][2]string {
	return [][2]string{
		{"disk-hole", "no entry is missing between the newest good snapshot and the end of the log"},
		{"disk-term", "terms in the log never decrease, and none is higher than the current term"},
		{"disk-term-back", "the current term on disk never decreases"},
		{
			"disk-vote",
			"a stored vote is not of a later term than the current one, its term never decreases, " +
				"and it never changes within a term",
		},
		{"disk-checksum", "each entry has a correct checksum and the correct index"},
		{"disk-snapshot", "the newest snapshot has a correct checksum, and no newer one was lost"},
		{
			"disk-stale-suffix",
			"after an entry was replaced, the old entries behind it are gone; an entry never changes within its term",
		},
		{
			recordOracle,
			"node.json never loses the id of its disk or its cluster, and names each replica that was ever made; " +
				"those that were not removed have a directory",
		},
		{"disk-lost", "raft.db, identity.json and the entries of the current term are not lost"},
	}
}

// String returns the problem as text for people.
func (p Problem) String() string { return fmt.Sprintf("%s: %s", p.Oracle, p.Detail) }
