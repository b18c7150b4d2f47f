package nodedisk

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc64"
	"slices"
	"sort"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// Names of a node's files, in its data directory.
const (
	logName      = "raft.db"
	identityName = "identity.json"
	snapshotsDir = "snapshots"
)

// Image is the decoded content of a node's data directory.
type Image struct {
	Identity  *Identity // nil: there is none yet
	HasLog    bool      // the log file is there and not empty
	Term      uint64
	VoteTerm  uint64 // 0: no vote
	Vote      string // candidate
	First     uint64 // index of the first entry in Entries; 0 if there is none
	Last      uint64
	Entries   []Entry    // by index
	Snapshots []Snapshot // finished snapshots, sorted as raft ranks them, with the best one last
	Problems  []Problem  // problems that are visible without comparing to an earlier image
}

// Identity is identity.json.
type Identity struct {
	Cluster string            `json:"cluster"`
	Shard   wire.Shard        `json:"shard"`
	Node    string            `json:"node"`
	Disk    string            `json:"disk"`
	Peers   map[string]string `json:"peers"`
	Formed  bool              `json:"formed"`
	Journal uint64            `json:"journal,omitempty,string"` // id of the journal; 0 until it is first opened
	Stream  uint64            `json:"stream,omitempty,string"`
}

// Entry is an entry of the log.
type Entry struct {
	Index, Term uint64
	Type        uint8
	Data        []byte
	Extensions  []byte // without the node's checksum
}

// Snapshot is a finished snapshot.
type Snapshot struct {
	ID          string
	Index, Term uint64
	Good        bool   // its content has the checksum that its meta.json says
	State       []byte // content
}

// Problem is a violation that a check (oracle) found.
type Problem struct{ Oracle, Detail string }

// Corrupt is the error of Read for a directory that the node must refuse or repair.
type Corrupt struct{ File, Detail string }

func (c *Corrupt) Error() string { return c.File + ": " + c.Detail }

// Read decodes the directory of a replica, with the journal of its node. The keys of files are
// paths relative to the directory, such as "raft.db"; Directory selects them from a whole disk. The
// error is a *Corrupt if the log or the identity can't be read. The returned image then has
// everything that was read before the error. A damaged snapshot is not an error: it is in Snapshots
// with Good set to false.
func Read(files map[string][]byte, journal []byte) (Image, error) {
	return new(Reader).Read(files, journal)
}

// Reader reads the directory of one replica again and again. It decodes raft.db only if that file
// has changed, which is rare because new entries go to the journal. The zero value is ready to use.
type Reader struct {
	file    []byte // a copy of the raft.db that was decoded last
	decoded Image  // the content of file
	err     error  // the error from decoding file
}

// readLog adds the content of raft.db to the image.
func (r *Reader) readLog(image *Image, file []byte) error {
	if !bytes.Equal(file, r.file) {
		r.file, r.decoded = append(r.file[:0], file...), Image{}
		r.err = r.decoded.readLog(file)
	}
	image.Term, image.VoteTerm, image.Vote = r.decoded.Term, r.decoded.VoteTerm, r.decoded.Vote
	image.Entries = slices.Clone(r.decoded.Entries)
	image.Problems = append(image.Problems, r.decoded.Problems...)
	return r.err
}

// Read is like the function Read.
func (r *Reader) Read(files map[string][]byte, journal []byte) (Image, error) {
	var image Image
	if err := image.readIdentity(files[identityName]); err != nil {
		return image, err
	}
	image.readSnapshots(files)
	log := files[logName]
	if len(log) == 0 {
		return image, nil
	}
	if err := r.readLog(&image, log); err != nil {
		return image, &Corrupt{logName, err.Error()}
	}
	if image.Identity != nil && image.Identity.Journal != 0 {
		if err := image.applyJournal(journal); err != nil {
			return image, &Corrupt{JournalName, err.Error()}
		}
	}
	if n := len(image.Entries); n > 0 {
		image.First, image.Last = image.Entries[0].Index, image.Entries[n-1].Index
	}
	image.HasLog = true
	image.checkLog()
	return image, nil
}

// Directory returns the files of one directory from those of a whole disk, as disk.Durable returns
// them.
func Directory(files map[string][]byte, directory string) map[string][]byte {
	cut := map[string][]byte{}
	for name, b := range files {
		if rest, ok := bytes.CutPrefix([]byte(name), []byte(directory+"/")); ok {
			cut[string(rest)] = b
		}
	}
	return cut
}

func (m *Image) readIdentity(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	var id Identity
	if err := json.Unmarshal(b, &id); err != nil {
		return &Corrupt{identityName, err.Error()}
	}
	m.Identity = &id
	return nil
}

// Entry returns the entry at the index.
func (m *Image) Entry(index uint64) (Entry, bool) {
	if found := between(m.Entries, index, index); len(found) > 0 {
		return found[0], true
	}
	return Entry{}, false
}

// between returns the part of sorted entries from index first to index last.
func between(entries []Entry, first, last uint64) []Entry {
	entries = entries[sort.Search(len(entries), func(i int) bool { return entries[i].Index >= first }):]
	return entries[:sort.Search(len(entries), func(i int) bool { return entries[i].Index > last })]
}

// EntryTerm returns the term of the entry at the index, or of a good snapshot whose last entry it
// is.
func (m *Image) EntryTerm(index uint64) (uint64, bool) {
	if e, ok := m.Entry(index); ok {
		return e.Term, true
	}
	for _, s := range m.Snapshots {
		if s.Good && s.Index == index {
			return s.Term, true
		}
	}
	return 0, false
}

// SnapshotIndex returns the last index in the best good snapshot, or 0 without one.
func (m *Image) SnapshotIndex() uint64 {
	for _, s := range slices.Backward(m.Snapshots) {
		if s.Good {
			return s.Index
		}
	}
	return 0
}

func (m *Image) problem(oracle, format string, a ...any) {
	m.Problems = append(m.Problems, Problem{oracle, fmt.Sprintf(format, a...)})
}

// checkLog reports states of the log that no sequence of crashes can leave.
func (m *Image) checkLog() {
	if m.VoteTerm > m.Term {
		m.problem("disk-vote", "a vote of term %d for %s, and the current term is %d", m.VoteTerm, m.Vote, m.Term)
	}
	covered := m.SnapshotIndex()
	if m.First > covered+1 {
		m.problem("disk-hole", "the log begins at entry %d, and the best snapshot ends at %d", m.First, covered)
	}
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Term > m.Term {
			m.problem("disk-term", "entry %d is of term %d, and the current term is %d", e.Index, e.Term, m.Term)
		}
		if i == 0 {
			continue
		}
		before := &m.Entries[i-1]
		switch {
		// A term of 0 marks an unreadable entry, which has already been reported.
		case e.Term < before.Term && e.Term != 0:
			m.problem("disk-term", "entry %d of term %d follows entry %d of term %d",
				e.Index, e.Term, before.Index, before.Term)
		case e.Index == before.Index+1:
		// A gap is allowed if the snapshot covers the missing entries, because installing a
		// snapshot leaves older entries in the log.
		case e.Index <= covered+1:
		default:
			m.problem("disk-hole", "entries %d to %d are missing", before.Index+1, e.Index-1)
		}
	}
}

func rank(a, b Snapshot) int {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
}

// readSnapshots lists the finished snapshots. Like raft, it ignores those without a readable
// meta.json.
func (m *Image) readSnapshots(files map[string][]byte) {
	for name, b := range files {
		parts := strings.Split(name, "/")
		if len(parts) != 3 || parts[0] != snapshotsDir || parts[2] != "meta.json" ||
			strings.HasSuffix(parts[1], ".tmp") {
			continue
		}
		var meta struct {
			ID          string
			Index, Term uint64
			CRC         []byte // CRC-64 (ECMA) of state.bin
		}
		if json.Unmarshal(b, &meta) != nil {
			continue
		}
		state := files[snapshotsDir+"/"+parts[1]+"/state.bin"]
		sum := crc64.New(crc64.MakeTable(crc64.ECMA))
		sum.Write(state)
		m.Snapshots = append(m.Snapshots, Snapshot{
			ID:    parts[1],
			Index: meta.Index,
			Term:  meta.Term,
			Good:  bytes.Equal(sum.Sum(nil), meta.CRC),
			State: state,
		})
	}
	slices.SortFunc(m.Snapshots, rank)
	if n := len(m.Snapshots); n > 0 && !m.Snapshots[n-1].Good {
		s := m.Snapshots[n-1]
		m.problem("disk-snapshot", "the newest snapshot, %s up to entry %d (term %d), fails its checksum",
			s.ID, s.Index, s.Term)
	}
}
