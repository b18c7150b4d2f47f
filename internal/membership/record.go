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

// recordFile holds the record. It is the first file that is created in a node's data directory.
const recordFile = "node.json"

const recordVersion = 1

// record is what a node stores on disk about itself and its cluster.
type record struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"` // name
	Name    string `json:"name"`
	Disk    string `json:"disk"` // random id, generated when the directory is created
	// NonVoting never changes, because a node that holds voters must not be mistaken for a
	// non-voting node.
	NonVoting bool `json:"non_voting,omitempty"`
	// Plan is the plan that the node has accepted, or nil if it has accepted none.
	Plan *Plan `json:"plan,omitempty"`
	// Created is set once the plan's cluster exists and the node belongs to it.
	Created bool `json:"created"`
	// Replicas lists the replicas that the node has created, ordered by shard.
	Replicas []Replica `json:"replicas,omitempty"`
	// Table is the last slot table that the node has seen. It lets the node find the other nodes
	// after a restart, even if all nodes restart at once.
	Table *wire.Table `json:"table,omitempty"`
}

// Replica describes a replica that the node has created. Until the replica is removed, its
// directory must exist, because the replica may have voted.
type Replica struct {
	Shard   wire.Shard    `json:"shard"`
	ID      string        `json:"id"`      // Raft id; never reused in this shard
	Members []wire.Member `json:"members"` // members of the shard when the replica was created
	// Joined is set if the replica was added to an existing shard. Configuration is then the log
	// index of the shard's configuration at that time.
	Joined        bool   `json:"joined,omitempty"`
	Configuration uint64 `json:"configuration,omitempty"`
	// Removed is set once the replica is no longer a member, so that its directory can be deleted.
	// A removed replica is never created again, even if an old log entry is replayed.
	Removed bool `json:"removed,omitempty"`
	// Parent is the shard whose split created this replica, or nil if no split did.
	Parent *wire.Shard `json:"parent,omitempty"`
	// Independent is set once a replica with a Parent has taken a snapshot of its own. Before that
	// its directory may be empty, because the replica can be rebuilt from its parent.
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

// openRecord reads the record of a data directory, or creates a new record in an empty directory.
// It never modifies a directory that belongs to another node or program.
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
		return record{}, fmt.Errorf("data directory %s: %s is corrupt or of another version: %s",
			directory, recordFile, raftstore.DamageAdvice)
	}
	if r.Cluster != cluster {
		return record{}, fmt.Errorf("data directory %s belongs to --cluster=%s, but this node was started with "+
			"--cluster=%s; start it with the directory's cluster name, or give it another --data",
			directory, r.Cluster, cluster)
	}
	if r.Name != name {
		return record{}, fmt.Errorf("data directory %s belongs to node %s, but this node was started as %s; "+
			"start it with --name=%s, or give it another --data", directory, r.Name, name, r.Name)
	}
	if r.NonVoting != cfg.NonVoting {
		return record{}, fmt.Errorf("data directory %s belongs to a node with --non-voting=%t; start this node with "+
			"the same value, or remove the node from its cluster and give it an empty --data", directory, r.NonVoting)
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
			return record{}, fmt.Errorf("data directory %s holds %q but no %s: it is not a kvorum directory, "+
				"or lost its record; give an empty directory with --data", directory, e.Name(), recordFile)
		}
	}
	r := record{
		Version:   recordVersion,
		Cluster:   cfg.Cluster,
		Name:      cfg.Name,
		NonVoting: cfg.NonVoting,
		Disk:      raftstore.NewID(),
	}
	return r, r.save(directory)
}

// decodeRecord reports false if the record is damaged or of another version.
func decodeRecord(raw []byte) (r record, ok bool) {
	ok = raftstore.DecodeChecked(raw, &r) && r.Version == recordVersion
	return r, ok
}
