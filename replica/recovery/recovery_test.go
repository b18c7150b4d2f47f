package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// The tests have two shards on the nodes n1 to n3. The keys b and d begin in shard 0, a and c in
// shard 1. A split hands c to shard 2.

// testLog is the log of a replica. Each entry says that the one before it is committed.
type testLog []*raft.Log

func newLog(shard wire.Shard) testLog {
	identity := &store.Identity{Cluster: "test", Shard: shard, ShardCount: 2, SlotFunction: store.LastByte}
	return testLog{}.withVoters("n1", "n2", "n3").with(2, store.Command{Kind: store.CommandInit, Identity: identity})
}

func (l testLog) withVoters(ids ...raft.ServerID) testLog {
	var members raft.Configuration
	for _, id := range ids {
		members.Servers = append(members.Servers, raft.Server{ID: id})
	}
	return append(slices.Clip(l), &raft.Log{
		Index: uint64(len(l) + 1),
		Term:  2,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(members),
	})
}

// with adds an entry for each command.
func (l testLog) with(term uint64, commands ...store.Command) testLog {
	for _, c := range commands {
		entry := raftstore.WithCommitIndex(store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}}),
			uint64(len(l)))
		entry.Index, entry.Term = uint64(len(l)+1), term
		l = append(slices.Clip(l), &entry)
	}
	return l
}

func put(key, value string) store.Command {
	return store.Command{Kind: store.CommandPut, Key: []byte(key), Value: []byte(value)}
}

type testReplica struct {
	node     string
	shard    wire.Shard
	log      testLog
	snapshot testLog // the entries in it
	damage   string  // pattern of a file that is cut short
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r testReplica) write(t *testing.T, node *stoppedNode, hasCrashed bool) {
	made, path := membership.Replica{Shard: r.shard, ID: r.node}, node.replicaDirectory(r.shard)
	options := raftstore.Options{
		Disk:           raftstore.NewDisk(node.directory, 1, time.Minute),
		SizeStep:       1,
		SnapshotRetain: 1,
		Logger:         hclog.NewNullLogger(),
	}
	options.Journal = raftstore.NewJournal(node.directory, 1<<20, options.Disk, func() []string {
		paths, _ := filepath.Glob(filepath.Join(node.directory, "shard-*"))
		return paths
	})
	node.journal = raftstore.NewJournal(node.directory, 0, nil, nil)
	if r.shard == 2 {
		made.Parent, options.First = new(wire.Shard(1)), &raftstore.FirstState{Index: 1, Term: 1}
	}
	node.Replicas = append(node.Replicas, made)
	directory, err := raftstore.OpenDirectory(path, raftstore.Identity{
		Cluster: "test",
		Shard:   r.shard,
		Node:    r.node,
		Disk:    node.Disk,
	})
	must(t, err)
	files, err := raftstore.Open(directory, options)
	must(t, err)
	must(t, errors.Join(directory.SetFormed(), files.Votes.SetUint64([]byte("CurrentTerm"), 9)))
	if len(r.log) > 0 {
		must(t, files.Log.StoreLogs(r.log))
	}
	if r.snapshot != nil {
		state := &shardCopy{machine: store.New(), splitSnapshots: map[wire.Shard]*store.SplitSnapshot{}}
		for _, entry := range r.snapshot {
			must(t, state.apply(entry))
		}
		sink, err := files.Snapshots.Create(1, state.end.index, state.end.term, raft.Configuration{}, 1, nil)
		must(t, err)
		must(t, errors.Join(state.machine.View().WriteSnapshot(sink), sink.Close()))
	}
	if hasCrashed { // the entries stay in the journal
		_ = options.Disk.Watch(func() error { return io.ErrShortWrite })
	}
	must(t, files.Close(t.Context()))
	if err := options.Journal.Close(t.Context()); !hasCrashed {
		must(t, err)
	}
	if r.damage != "" {
		names, _ := filepath.Glob(filepath.Join(path, r.damage))
		must(t, os.Truncate(names[0], 10))
	}
}

func readLogFiles(nodes []*stoppedNode) (all []byte) {
	for _, node := range nodes {
		names, _ := filepath.Glob(filepath.Join(node.directory, "shard-*", "raft.db"))
		for _, name := range append(names, filepath.Join(node.directory, "journal")) {
			content, _ := os.ReadFile(name)
			all = append(all, content...)
		}
	}
	return all
}

type damageCount int

func (*damageCount) Reading(string)  {}
func (n *damageCount) Damaged(error) { *n++ }

// recoverArchive recovers from the replicas, and opens the backup.
func recoverArchive(t *testing.T, replicas []testReplica, hasCrashed bool) (*archive.Reader, damageCount) {
	var nodes []*stoppedNode
	for _, r := range replicas {
		at := slices.IndexFunc(nodes, func(n *stoppedNode) bool { return n.Disk == r.node })
		if at < 0 {
			record := membership.Stopped{
				Cluster: "test",
				Disk:    r.node,
				Plan:    membership.Plan{Settings: membership.Settings{ShardCount: 2, SlotFunction: "last-byte"}},
			}
			at, nodes = len(nodes), append(nodes, &stoppedNode{Stopped: record, directory: memdir.New(t)})
		}
		r.write(t, nodes[at], hasCrashed)
	}
	var damaged damageCount
	before := readLogFiles(nodes)
	backup, err := readNodes(t.Context(), nodes, &damaged)
	must(t, err)
	if !bytes.Equal(before, readLogFiles(nodes)) {
		t.Error("the recovery has changed a journal or a raft.db")
	}
	var file bytes.Buffer
	must(t, backup.Write(t.Context(), &file))
	reader, err := archive.NewReader(&file)
	must(t, err)
	return reader, damaged
}

// recoverFrom returns the rows and the claims of a recovery in one line.
func recoverFrom(t *testing.T, replicas []testReplica, hasCrashed bool) string {
	reader, damaged := recoverArchive(t, replicas, hasCrashed)
	var words []string
	for row, err := reader.Next(); err != io.EOF; row, err = reader.Next() {
		must(t, err)
		words = append(words, fmt.Sprintf("%s=%s", row.Key, row.Value))
		if !row.ExpiresAt.IsZero() {
			words[len(words)-1] += fmt.Sprint("@", row.ExpiresAt.UnixMilli())
		}
	}
	slices.Sort(words)
	loss := reader.Header.Loss
	words = append(words, fmt.Sprint("missing", loss.MissingShards), fmt.Sprint("stale", loss.StaleShards),
		fmt.Sprintf("uncertain%s", loss.UncertainKeys), fmt.Sprintf("transactions%s", loss.UncertainTransactions))
	words = slices.DeleteFunc(words, func(word string) bool { return strings.HasSuffix(word, "[]") })
	return strings.Join(words, " ") + strings.Repeat(" damaged", int(damaged))
}

type recoveryCase struct {
	want     string
	replicas []testReplica
}

func runCases(t *testing.T, cases map[string]recoveryCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			for _, hasCrashed := range []bool{false, true} {
				if got := recoverFrom(t, c.replicas, hasCrashed); got != c.want {
					t.Errorf("after a crash: %t:\n got %s\nwant %s", hasCrashed, got, c.want)
				}
				slices.Reverse(c.replicas) // the order of the directories must not matter
			}
		})
	}
}

// on returns the same replica on several nodes.
func on(shard wire.Shard, log testLog, nodes ...string) (replicas []testReplica) {
	for _, node := range nodes {
		replicas = append(replicas, testReplica{node: node, shard: shard, log: log})
	}
	return replicas
}

func TestMostAdvancedIntactReplicaIsTaken(t *testing.T) {
	old := newLog(1).with(2, put("a", "1"), put("c", "1"))
	longer, laterTerm := old.with(2, put("a", "2"), put("a", "3")), old.with(3, put("c", "2"))
	runCases(t, map[string]recoveryCase{
		"one survivor": {"a=3 c=1 missing[0] stale[1] uncertain[a]", on(1, longer, "n1")},
		"uncertain delete": {
			"c=1 missing[0] stale[1] uncertain[a]",
			on(1, old.with(2, store.Command{Kind: store.CommandDelete, Key: []byte("a")}), "n1"),
		},
		"deadline": {
			"a=@77 c=1 missing[0]",
			on(1, old.with(2, store.Command{Kind: store.CommandPut, Key: []byte("a"), Deadline: 77}), "n1", "n2"),
		},
		"longer log": {"a=3 c=1 missing[0]", slices.Concat(on(1, old, "n1"), on(1, longer, "n2"))},
		"later term": {"a=1 c=2 missing[0]", slices.Concat(on(1, laterTerm, "n1"), on(1, longer, "n2"))},
		"half of four voters": {
			"a=1 c=1 missing[0] stale[1] uncertain[c]", on(1, old.withVoters("n1", "n2", "n3", "n4"), "n1", "n2"),
		},
		"one has no vote": {"a=1 c=1 missing[0] stale[1] uncertain[c]", on(1, old, "n1", "n4")},
		"log after snapshot": {
			"a=3 c=1 missing[0] stale[1] uncertain[a]",
			[]testReplica{{node: "n1", shard: 1, log: longer, snapshot: old}},
		},
		"log contradicts snapshot": {
			"a=1 c=2 missing[0] stale[1]", []testReplica{{node: "n1", shard: 1, log: longer, snapshot: laterTerm}},
		},
		"damaged log": {"a=1 c=1 missing[0] stale[1] uncertain[c] damaged",
			append(on(1, old, "n1"), testReplica{node: "n2", shard: 1, log: longer, damage: "raft.db"})},
		"damaged snapshot": {"a=1 c=1 missing[0] stale[1] uncertain[c] damaged",
			append(on(1, old, "n1"), testReplica{
				node:     "n2",
				shard:    1,
				snapshot: longer,
				damage:   "snapshots/*/state.bin",
			})},
		"damaged description": {"a=1 c=1 missing[0] stale[1] uncertain[c] damaged",
			append(on(1, old, "n1"), testReplica{
				node:     "n2",
				shard:    1,
				snapshot: longer,
				damage:   "snapshots/*/meta.json",
			})},
	})
}

func TestDamagedJournalMattersOnlyAfterACrash(t *testing.T) {
	old := newLog(1).with(2, put("a", "1"))
	replicas := append(on(1, old, "n1"), testReplica{
		node:   "n2",
		shard:  1,
		log:    old.with(2, put("a", "2")),
		damage: "../journal",
	})
	for hasCrashed, want := range map[bool]string{
		false: "a=2 missing[0]",
		true:  "a=1 missing[0] stale[1] uncertain[a] damaged",
	} {
		if got := recoverFrom(t, replicas, hasCrashed); got != want {
			t.Errorf("after a crash: %t:\n got %s\nwant %s", hasCrashed, got, want)
		}
	}
}

func TestNewestOwnerIsTakenAfterSplit(t *testing.T) {
	handOver := &store.Split{NewShard: 2, Buckets: store.WholeSlots('c'), Epoch: 2}
	before := newLog(1).with(2, put("a", "1"), put("c", "1"))
	parent := before.with(2, store.Command{Kind: store.CommandSplit, Split: handOver})
	released := testReplica{
		node:     "n1",
		shard:    1,
		snapshot: parent.with(2, store.Command{Kind: store.CommandReleaseSplit, Split: handOver}),
	}
	child := testLog{nil}.with(2, put("c", "2"))[1:]
	runCases(t, map[string]recoveryCase{
		"only the parent": {"a=1 c=1 missing[0] stale[1 2]", on(1, parent, "n1")},
		"empty new shard": {"a=1 c=1 missing[0]", slices.Concat(on(1, parent, "n1", "n2"), on(2, nil, "n1", "n2"))},
		"new shard has a log": {
			"a=1 c=2 missing[0] stale[2] uncertain[c]",
			slices.Concat(on(1, before, "n2"), on(1, parent, "n1"), on(2, child, "n1")),
		},
		"split overwritten": {
			"a=1 c=3 missing[0]",
			slices.Concat(on(1, parent, "n1"), on(2, nil, "n1", "n2"), on(1, before.with(3, put("c", "3")), "n2")),
		},
		"new shard is lost":   {"a=1 missing[0 2] stale[1]", []testReplica{released}},
		"an old owner has it": {"a=1 c=1 missing[0 2] stale[1] uncertain[c]", append(on(1, before, "n2"), released)},
	})
}

// The log of the parent shows the first state of the new shard long after the parent has released
// that state. The keys of that state are recovered, but the new shard must be reported as missing.
func TestStateAtAnOldSplitDoesNotHideAMissingShard(t *testing.T) {
	handOver := &store.Split{NewShard: 2, Buckets: store.WholeSlots('c'), Epoch: 2}
	parent := newLog(1).with(2, put("a", "1"), put("c", "1"), store.Command{Kind: store.CommandSplit, Split: handOver})
	parent = parent.with(2, store.Command{Kind: store.CommandTick}) // shows that the split is committed
	released := parent.with(2, store.Command{Kind: store.CommandReleaseSplit, Split: handOver})
	child := testLog{nil}.with(2, put("c", "2"))[1:]
	runCases(t, map[string]recoveryCase{
		"no replica of the new shard": {"a=1 c=1 missing[0 2] stale[2]", on(1, released, "n1", "n2")},
		"one parent lags": {"a=1 c=1 missing[0 2] stale[2]",
			append(on(1, parent, "n1"), testReplica{node: "n2", shard: 1, snapshot: released})},
		"one replica of the new shard": {"a=1 c=2 missing[0] stale[2] uncertain[c]",
			slices.Concat(on(1, released, "n1", "n2"), on(2, child, "n1"))},
	})
}

// The lost majority may have given the revision of an uncertain key to another value of that key.
// The restored cluster must not accept the ETag of that other value.
func TestUncertainKeysGetRevisionsThatWereNeverGivenOut(t *testing.T) {
	lock := store.Command{Kind: store.CommandPrepare, Key: []byte("e"), Transaction: &store.Transaction{
		ID: store.TransactionID{1}, Then: []store.Command{put("e", "finished")}, Keys: [][]byte{[]byte("e")},
	}}
	decide := store.Command{Kind: store.CommandDecide, Key: lock.Key, Transaction: &store.Transaction{
		ID: lock.Transaction.ID, Decision: store.ExecuteThen,
	}}
	// A restore with --revisions-above can put the revisions far ahead of the clock.
	for _, base := range []uint64{1, uint64(time.Now().Add(24 * time.Hour).UnixMicro())} {
		restore := store.Command{Kind: store.CommandPrepareRestore, BaseRevision: store.Revision(base)}
		log := newLog(1).with(2, restore, put("c", "committed"), lock, decide, put("a", "uncertain"))
		reader, _ := recoverArchive(t, on(1, log, "n1"), false)
		revisions := map[string]uint64{}
		for row, err := reader.Next(); err != io.EOF; row, err = reader.Next() {
			must(t, err)
			revisions[string(row.Key)] = row.Revision
		}
		if revisions["c"] != base+1 {
			t.Errorf("the committed key has revision %d, want %d", revisions["c"], base+1)
		}
		for _, key := range []string{"a", "e"} {
			if got := revisions[key]; got < base+1e9 || got > reader.Header.HighestRevision {
				t.Errorf("%s has revision %d; the shard counted from %d, and the header allows %d",
					key, got, base, reader.Header.HighestRevision)
			}
		}
	}
}

func TestEachPartOfADividedSlotIsTakenFromItsOwner(t *testing.T) {
	bucket := store.BucketOf([]byte("2a"))
	handOver := &store.Split{NewShard: 2, Buckets: store.BucketRange(bucket, bucket), Epoch: 2}
	before := newLog(1).with(2, put("1a", "1"), put("2a", "1"))
	parent := before.with(2, store.Command{Kind: store.CommandSplit, Split: handOver}, put("1a", "2"))
	released := parent.with(2, store.Command{Kind: store.CommandReleaseSplit, Split: handOver})
	child := testLog{nil}.with(2, put("2a", "2"))[1:]
	runCases(t, map[string]recoveryCase{
		"both are there": {
			"1a=2 2a=2 missing[0]",
			slices.Concat(on(1, before, "n3"), on(1, parent, "n1", "n2"), on(2, child, "n1", "n2")),
		},
		"new shard is lost": {"1a=2 missing[0 2] stale[1]", []testReplica{{node: "n1", shard: 1, snapshot: released}}},
	})
}

func TestOpenTransactionsAreSettled(t *testing.T) {
	id, primary := store.TransactionID{1}, []byte("b")
	prepared := newLog(1).with(2, put("a", "old"), store.Command{
		Kind: store.CommandPrepare,
		Key:  primary,
		Transaction: &store.Transaction{
			ID: id, Then: []store.Command{put("a", "then")}, Else: []store.Command{put("a", "else")},
		},
	})
	undecided := newLog(0).with(2, store.Command{
		Kind: store.CommandPrepare,
		Key:  primary,
		Transaction: &store.Transaction{
			ID: id, Then: []store.Command{put("b", "then")}, Keys: [][]byte{primary, []byte("a")},
		},
	})
	decided := func(d store.Decision) []testReplica {
		return on(0, undecided.with(2, store.Command{
			Kind:        store.CommandDecide,
			Key:         primary,
			Transaction: &store.Transaction{ID: id, Decision: d},
		}), "n1", "n2")
	}
	locked := on(1, prepared, "n1", "n2")
	runCases(t, map[string]recoveryCase{
		"then":            {"a=then b=then", slices.Concat(locked, decided(store.ExecuteThen))},
		"else":            {"a=else", slices.Concat(locked, decided(store.ExecuteElse))},
		"aborted":         {"a=old", slices.Concat(locked, decided(store.Abort))},
		"undecided":       {"a=old", slices.Concat(locked, on(0, undecided, "n1", "n2"))},
		"primary is lost": {"a=old missing[0] transactions[[a b]]", locked},
		"decision deleted": {
			"a=old stale[1] transactions[[a b]]", slices.Concat(on(1, prepared, "n1"), on(0, newLog(0), "n1", "n2")),
		},
		"prepare is lost": {
			"b=then stale[1] transactions[[a b]]", slices.Concat(on(1, newLog(1), "n1"), decided(store.ExecuteThen)),
		},
	})
}
