package raftstore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestFlippedBitInSnapshotDescriptionIsFound: whatever single bit of a snapshot's description or of
// its checksum flips, the node never takes the snapshot for one of another term, index, content or
// membership, at start or later. (Found by the simulator, seed 1520: "Term" became another word, so
// that the term was 0.)
func TestFlippedBitInSnapshotDescriptionIsFound(t *testing.T) {
	directory := memdir.New(t)
	inner, err := raft.NewFileSnapshotStore(directory, 2, io.Discard)
	must(t, err)
	snapshots := filepath.Join(directory, "snapshots")
	store := &Snapshots{FileSnapshotStore: inner, directory: snapshots}
	_, transport := raft.NewInmemTransport("a")
	sink, err := store.Create(1, 842, 3, raft.Configuration{
		Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}},
	}, 1, transport)
	must(t, err)
	_, err = sink.Write([]byte("content"))
	must(t, errors.Join(err, sink.Close()))
	if index, term, err := newestSnapshot(snapshots); index != 842 || term != 3 || err != nil {
		t.Fatalf("the whole one: index %d, term %d, %v", index, term, err)
	}
	meta, state, err := store.Open(sink.ID())
	must(t, err)
	must(t, state.Close())
	good := metaSum(meta)

	for _, name := range []string{"meta.json", metaSumFile} {
		path := filepath.Join(snapshots, sink.ID(), name)
		whole, err := os.ReadFile(path)
		must(t, err)
		refused := 0
		for bit := range 8 * len(whole) {
			bad := bytes.Clone(whole)
			bad[bit/8] ^= 1 << (bit % 8)
			must(t, os.WriteFile(path, bad, 0o600))
			list, err := listSnapshots(snapshots)
			if err == nil {
				_, _, err = newestSnapshot(snapshots)
			}
			switch {
			case err != nil:
				refused++
			case len(list) == 1 && (!bytes.Equal(metaSum(&list[0].SnapshotMeta), good) || list[0].Size != meta.Size):
				t.Errorf("%s, bit %d: taken for %+v: %s", name, bit, list[0].SnapshotMeta, bad)
			}
			if listed, err := store.List(); err == nil && len(listed) == 1 && !bytes.Equal(metaSum(listed[0]), good) {
				t.Errorf("%s, bit %d: listed as %+v: %s", name, bit, listed[0], bad)
			}
			opened, state, err := store.Open(sink.ID())
			if err == nil {
				if must(t, state.Close()); !bytes.Equal(metaSum(opened), good) || opened.Size != meta.Size {
					t.Errorf("%s, bit %d: opened as %+v: %s", name, bit, opened, bad)
				}
			}
		}
		must(t, os.WriteFile(path, whole, 0o600))
		if refused < len(whole) {
			t.Errorf("%s: only %d of %d flips were refused", name, refused, 8*len(whole))
		}
	}
}

// TestSnapshotWithoutChecksumIsAccepted: raft removes the files of an old snapshot in any order.
func TestSnapshotWithoutChecksumIsAccepted(t *testing.T) {
	directory := memdir.New(t)
	store, err := raft.NewFileSnapshotStore(directory, 2, io.Discard)
	must(t, err)
	_, transport := raft.NewInmemTransport("a")
	sink, err := store.Create(1, 842, 3, raft.Configuration{
		Servers: []raft.Server{{ID: "a", Address: "a"}},
	}, 1, transport)
	must(t, err)
	must(t, sink.Close())
	if index, term, err := newestSnapshot(filepath.Join(directory, "snapshots")); index != 842 ||
		term != 3 || err != nil {
		t.Errorf("index %d, term %d, %v", index, term, err)
	}
}

// TestRestOfARemovedSnapshotGoesAtTheStart: a snapshot that is newer than all whole ones was not
// being removed. It is damaged, and stays for whoever looks for the cause.
func TestRestOfARemovedSnapshotGoesAtTheStart(t *testing.T) {
	parent := memdir.New(t)
	store, err := openSnapshots(parent, 3, nil, hclog.NewNullLogger())
	must(t, err)
	_, transport := raft.NewInmemTransport("a")
	var directories []string
	for _, index := range []uint64{10, 20, 30} {
		sink, err := store.Create(1, index, 3, raft.Configuration{}, 1, transport)
		must(t, err)
		must(t, sink.Close())
		directories = append(directories, filepath.Join(store.directory, sink.ID()))
	}
	must(t, errors.Join(os.Remove(filepath.Join(directories[0], "meta.json")),
		os.Remove(filepath.Join(directories[2], "meta.json"))))
	_, err = openSnapshots(parent, 3, nil, hclog.NewNullLogger())
	must(t, err)
	if left, _ := filepath.Glob(filepath.Join(store.directory, "*")); !slices.Equal(left, directories[1:]) {
		t.Errorf("%v are left, want %v", left, directories[1:])
	}
}

// The parent of a split keeps its part until the new shard has a durable snapshot.
func TestSnapshotIsDurableOnlyAfterItsDirectoryIsSynced(t *testing.T) {
	store, err := openSnapshots(memdir.New(t), 2, nil, hclog.NewNullLogger())
	must(t, err)
	if store.Durable() {
		t.Error("durable without a snapshot")
	}
	_, transport := raft.NewInmemTransport("a")
	sink, err := store.Create(1, 10, 3, raft.Configuration{}, 1, transport)
	must(t, err)
	must(t, sink.Close())

	directory := store.directory
	store.directory = filepath.Join(directory, "missing") // the sync fails; raft still lists the snapshot
	if !store.OnDisk() || store.Durable() {
		t.Errorf("after a failed sync: on disk %t, durable %t", store.OnDisk(), store.Durable())
	}
	store.directory = directory
	if !store.Durable() {
		t.Error("not durable after the sync")
	}
}
