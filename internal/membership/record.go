package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// recordFile is the first file in a node's data directory.
const recordFile = "node.json"

const recordVersion = 1

// record is what a node knows of itself and its cluster, on disk.
type record struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"` // name
	Name    string `json:"name"`
	Disk    string `json:"disk"` // random, made with the directory
	// NonVoting never changes: a node that has a vote must not look like one that has none.
	NonVoting bool `json:"non_voting,omitempty"`
	// Plan is the cluster that the node has accepted; nil before.
	Plan *Plan `json:"plan,omitempty"`
	// Created: the plan's cluster exists, and the node belongs to it.
	Created bool `json:"created"`
	// Replicas are those that the node has made, by shard.
	Replicas []Replica `json:"replicas,omitempty"`
	// Table is the last slot table that the node has seen: where the others are when it starts
	// again, also if all of them do.
	Table *wire.Table `json:"table,omitempty"`
}

// Replica is a replica that the node has made. Until it is removed its data directory must exist:
// it may have voted.
type Replica struct {
	Shard   wire.Shard    `json:"shard"`
	ID      string        `json:"id"`      // in Raft; never used again in this shard
	Members []wire.Member `json:"members"` // of the shard, when the replica was made
	// Joined: the replica was made for a shard that existed, whose configuration was that of the
	// log entry Configuration.
	Joined        bool   `json:"joined,omitempty"`
	Configuration uint64 `json:"configuration,omitempty"`
	// Removed: it is no member any more, and its directory is deleted. It is never made again,
	// whatever an old log says.
	Removed bool `json:"removed,omitempty"`
	// Parent is the shard whose split made this one; nil: it was made with the cluster.
	Parent *wire.Shard `json:"parent,omitempty"`
	// Independent: a replica with a Parent has had a snapshot of its own. Before that its directory
	// may be empty, since it can be made again from its parent.
	Independent bool `json:"independent,omitempty"`
}

func (r record) save(directory string) error {
	raw, err := raftstore.EncodeChecked(r)
	if err != nil {
		return err
	}
	if err := raftstore.ReplaceFile(filepath.Join(directory, recordFile), raw); err != nil {
		return fmt.Errorf("data directory %s cannot be written: %w", directory, err)
	}
	return nil
}

// CheckRecord returns an error if the file of the record is gone.
func (m *Member) CheckRecord() error {
	return raftstore.CheckInPlace(filepath.Join(m.cfg.Directory, recordFile), nil)
}

// openRecord reads the record of a data directory, or makes a new one in an empty directory. It
// changes no directory that belongs to another node or program.
func openRecord(cfg Config) (record, error) {
	directory, cluster, name := cfg.Directory, cfg.Cluster, cfg.Name
	if err := raftstore.MakeDirectory(directory); err != nil {
		return record{}, fmt.Errorf("data directory %s cannot be made: %w; give another with --data", directory, err)
	}
	raw, err := os.ReadFile(filepath.Join(directory, recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return newRecord(cfg)
	}
	if err != nil {
		return record{}, fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode", directory, err)
	}
	r, ok := decodeRecord(raw)
	if !ok {
		return record{}, fmt.Errorf("data directory %s: %s is corrupt or of another version: %s", directory, recordFile, raftstore.DamageAdvice)
	}
	if r.Cluster != cluster {
		return record{}, fmt.Errorf("data directory %s belongs to --cluster=%s, but this node was started with --cluster=%s; start it with the first, or give it another --data", directory, r.Cluster, cluster)
	}
	if r.Name != name {
		return record{}, fmt.Errorf("data directory %s belongs to node %s, but this node was started as %s; start it with --name=%s, or give it another --data", directory, r.Name, name, r.Name)
	}
	if r.NonVoting != cfg.NonVoting {
		return record{}, fmt.Errorf("data directory %s belongs to a node with --non-voting=%t; start it so, or remove the node from its cluster and give it an empty --data", directory, r.NonVoting)
	}
	return r, nil
}

func newRecord(cfg Config) (record, error) {
	directory := cfg.Directory
	entries, err := os.ReadDir(directory)
	if err != nil {
		return record{}, fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode", directory, err)
	}
	for _, e := range entries {
		switch e.Name() {
		case "lost+found", recordFile + ".tmp":
		default:
			return record{}, fmt.Errorf("data directory %s holds %q but no %s: it is not a kvorum directory, or lost its record; give an empty directory with --data", directory, e.Name(), recordFile)
		}
	}
	r := record{Version: recordVersion, Cluster: cfg.Cluster, Name: cfg.Name, NonVoting: cfg.NonVoting, Disk: raftstore.NewID()}
	return r, r.save(directory)
}

// decodeRecord reports false if the record is damaged or of another version.
func decodeRecord(raw []byte) (r record, ok bool) {
	ok = raftstore.DecodeChecked(raw, &r) && r.Version == recordVersion
	return r, ok
}
