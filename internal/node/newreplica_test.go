package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// A request for a new replica may be repeated. But once the members have changed, the replica may
// have been one of them and been removed: then its id must not be used again.
func TestNewReplicaIsMadeForOneConfiguration(t *testing.T) {
	n := openAlone(t, Config{})
	wanted := wire.NewReplica{Shard: 7, Configuration: 5, Members: []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}}}
	first, err := n.host.addReplica(wanted)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := n.host.addReplica(wanted); err != nil || again != first {
		t.Errorf("repeated: replica %s and %v, want %s", again, err, first)
	}
	wanted.Configuration++
	if id, err := n.host.addReplica(wanted); err == nil || !strings.Contains(err.Error(), first) {
		t.Errorf("after a change of the members: replica %s and %v, want a refusal", id, err)
	}
}

// A crash can leave the directory of a replica that the node's record does not have. It never
// voted, so a new one takes its place.
func TestDirectoryOfUnknownReplicaIsReplaced(t *testing.T) {
	n := openAlone(t, Config{})
	left, err := n.host.replicaConfig(membership.Replica{Shard: 7, ID: kv.NewReplicaID("a"), Joined: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := controller.MakeDirectory(left); err != nil {
		t.Fatal(err)
	}
	if id, err := n.host.addReplica(wire.NewReplica{
		Shard:         7,
		Configuration: 5,
		Members:       []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}},
	}); err != nil || id == left.ID {
		t.Errorf("replica %s and %v", id, err)
	}
}

// The node may never be asked for that shard again. Directories with data, or with a record, stay.
func TestDirectoryOfUnknownReplicaIsDeletedAtTheStart(t *testing.T) {
	n := openAlone(t, Config{})
	const unknown, withData, recorded = 7, 8, 9
	for _, shard := range []wire.Shard{unknown, withData, recorded} {
		cfg, err := n.host.replicaConfig(membership.Replica{Shard: shard, ID: "a", Joined: true})
		if err := errors.Join(err, controller.MakeDirectory(cfg)); err != nil {
			t.Fatal(err)
		}
	}
	waitsForPart := membership.Replica{Shard: recorded, ID: "a", Parent: new(wire.Shard)}
	err := os.WriteFile(filepath.Join(n.host.dirs.path(withData), "raft.db"), nil, 0o600)
	if err := errors.Join(err, n.member.SetMade(waitsForPart), n.host.reopenReplicas()); err != nil {
		t.Fatal(err)
	}
	for shard, stays := range map[wire.Shard]bool{unknown: false, withData: true, recorded: true} {
		if _, err := os.Stat(n.host.dirs.path(shard)); (err == nil) != stays {
			t.Errorf("the directory of shard %d must stay: %t; got %v", shard, stays, err)
		}
	}
}

// Each attempt of a removed node to register again would be an entry in the log of shard 0.
func TestRemovedNodeDoesNotRegisterAgain(t *testing.T) {
	n := openAlone(t, Config{})
	other := wire.Node{Name: "b", Disk: "disk of b", PeerAddress: "127.0.0.1:1", APIAddress: "127.0.0.1:2"}
	registering, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = n.stack.manager.Registrar.NodeLoop(registering, other)
	}()
	for known := false; !known; _, known = n.router.Directory().Member("b") {
		runtime.Gosched()
	}
	stop()
	<-ended
	waitUntil(t, "the removal", func() bool {
		n.ask(t, http.MethodPost, "/v1/cluster/nodes/b/drain", "")
		status, _ := n.ask(t, http.MethodDelete, "/v1/cluster/nodes/b", "")
		return status == http.StatusOK
	})
	trying, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := n.stack.manager.Registrar.NodeLoop(trying, other); err != nil || trying.Err() != nil {
		t.Error("it goes on trying")
	}
}

// An error of the disk can leave such a directory too, and the node need not start again.
func TestDirectoryIsDeletedAfterItsRecordHasFailed(t *testing.T) {
	parent := wire.Shard(0)
	for name, wanted := range map[string]wire.NewReplica{
		"move":  {Shard: 7, Configuration: 5, Members: []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}}},
		"split": {Shard: 7, Parent: &parent},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := openAlone(t, Config{Network: new(memnet.Network)})
			obstacle := filepath.Join(n.cfg.DataDir, "node.json.tmp")
			waitUntil(t, "an obstacle for the record", func() bool {
				return os.MkdirAll(filepath.Join(obstacle, "x"), 0o700) == nil
			})
			waitUntil(t, "the directory", func() bool {
				if _, err := n.host.addReplica(wanted); err == nil {
					t.Fatal("the replica was made without a record")
				}
				return raftstore.HasIdentity(n.host.dirs.path(wanted.Shard))
			})
			if err := os.RemoveAll(obstacle); err != nil {
				t.Fatal(err)
			}
			waitUntil(t, "the deletion of the directory", func() bool {
				_, err := os.Stat(n.host.dirs.path(wanted.Shard))
				return errors.Is(err, os.ErrNotExist)
			})
		})
	}
}

// A split begins only when a majority has all its files, so a repeated request must complete them.
func TestPreparationThatFailedIsRepeated(t *testing.T) {
	n, parent := openAlone(t, Config{}), wire.Shard(0)
	made := splitReplica(n.replicas.Get(parent).Controller(), 7, []string{"a"})
	cfg, err := n.host.replicaConfig(made)
	if err := errors.Join(err, n.host.dirs.create(cfg, made)); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the preparation", func() bool {
		_, err := n.host.addReplica(wire.NewReplica{Shard: 7, Parent: &parent})
		return err == nil
	})
	if raftstore.IsUnused(cfg.DataDir) {
		t.Error("the replica is reported as prepared, and has no log")
	}
}

// Each of these errors of the disk comes after the replica was recorded. None may last.
func TestReplicaIsMadeAfterAnErrorOfTheDisk(t *testing.T) {
	wanted := wire.NewReplica{Shard: 7, Configuration: 5, Members: []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}}}
	record := func(t *testing.T) (*Node, string) {
		n := openAlone(t, Config{})
		made := membership.Replica{
			Shard:         wanted.Shard,
			ID:            kv.NewReplicaID("a"),
			Members:       wanted.Members,
			Joined:        true,
			Configuration: wanted.Configuration,
		}
		cfg, err := n.host.replicaConfig(made)
		if err := errors.Join(err, n.host.dirs.create(cfg, made)); err != nil {
			t.Fatal(err)
		}
		return n, cfg.DataDir
	}
	t.Run("log file half written", func(t *testing.T) {
		n, directory := record(t)
		if err := os.WriteFile(filepath.Join(directory, "raft.db"), make([]byte, 5000), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := n.host.addReplica(wanted); err != nil {
			t.Error(err)
		}
	})
	t.Run("identity not written", func(t *testing.T) {
		n, directory := record(t)
		obstacle := filepath.Join(directory, raftstore.IdentityFile+".tmp")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := n.host.addReplica(wanted); err == nil {
			t.Fatal("the replica is open, and would end the node")
		}
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		if _, err := n.host.addReplica(wanted); err != nil {
			t.Error(err)
		}
	})
}

func TestSlotTableIsStoredAfterAnErrorOfTheDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log logText
		n := openAlone(t, Config{Network: new(memnet.Network), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		waitUntil(t, "the first slot table", func() bool {
			return n.member.Table() != nil && len(n.member.Table().Nodes) > 0
		})
		obstacle := filepath.Join(n.cfg.DataDir, "node.json.tmp")
		waitUntil(t, "an obstacle for the record", func() bool { return os.Mkdir(obstacle, 0o700) == nil })
		table, _ := n.router.Directory().Table()
		table.Version += 100
		n.router.Directory().Install(table)
		waitUntil(t, "the failed write", func() bool { return strings.Contains(log.String(), "could not be stored") })
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the newer slot table", func() bool { return n.member.Table().Version == table.Version })
	})
}

// A record whose write has failed may be on the disk, and a node does not start without its
// directory.
func TestDirectoryStaysWhileTheRecordCannotBeWritten(t *testing.T) {
	n := openAlone(t, Config{})
	waitUntil(t, "an obstacle for the record", func() bool {
		return os.Mkdir(filepath.Join(n.cfg.DataDir, "node.json.tmp"), 0o700) == nil
	})
	var identities []string
	for range 2 {
		if _, err := n.host.addReplica(wire.NewReplica{
			Shard:         7,
			Configuration: 5,
			Members:       []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}},
		}); err == nil {
			t.Fatal("the replica was made without a record")
		}
		identity, err := os.ReadFile(filepath.Join(n.host.dirs.path(7), raftstore.IdentityFile))
		if err != nil {
			t.Fatal(err)
		}
		identities = append(identities, string(identity))
	}
	if identities[0] != identities[1] {
		t.Errorf("the directory was replaced: %q", identities)
	}
}
