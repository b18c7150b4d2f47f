package raftstore

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/client/wire"
)

// IdentityFile is the first file in a new directory. Later it only gains fields.
const IdentityFile = "identity.json"

// Identity says which node a data directory belongs to. A node whose flags disagree does not start:
// its log is that of another shard or node.
type Identity struct {
	Version      int        `json:"version"`
	Cluster      string     `json:"cluster"`
	Shard        wire.Shard `json:"shard"`
	Node         string     `json:"node"`
	ShardCount   uint32     `json:"shard_count"`
	SlotFunction string     `json:"slot_function"`
	// random, made with the directory: a wiped disk gets another one (guard G11, wiped disk)
	Disk string `json:"disk"`
	// disk ids of the shard's other members, by their ids in Raft
	Peers map[string]string `json:"peers"`
	// Raft has been started here once: log, term and vote must be there
	Formed bool `json:"formed"`
	// The id of the node's journal, and the random id of this log in it; 0 until the first Open.
	Journal uint64 `json:"journal,omitempty,string"`
	Stream  uint64 `json:"stream,omitempty,string"`
}

// identityVersion is the version of the whole directory.
const identityVersion = 3

func readIdentity(directory string) (Identity, error) {
	raw, err := os.ReadFile(filepath.Join(directory, IdentityFile))
	id, ok := decodeIdentity(raw)
	if err == nil && !ok {
		err = fmt.Errorf("%s is corrupt or of another version", filepath.Join(directory, IdentityFile))
	}
	return id, err
}

// decodeIdentity reads an identity file. ok is false if it is damaged or of another version. A
// single wrong bit in the disk id of a peer would make this node refuse that peer for ever.
func decodeIdentity(raw []byte) (id Identity, ok bool) {
	if !DecodeChecked(raw, &id) || id.Version != identityVersion {
		return Identity{}, false
	}
	if id.Peers == nil {
		id.Peers = map[string]string{}
	}
	return id, true
}

// checkFlags returns an error if the directory is not the one that the node wants there.
func (have Identity) checkFlags(path string, want Identity) error {
	for _, f := range []struct{ what, have, want string }{
		{"cluster", have.Cluster, want.Cluster},
		{"shard", fmt.Sprint(have.Shard), fmt.Sprint(want.Shard)},
		{"node", have.Node, want.Node},
		{"shard count", fmt.Sprint(have.ShardCount), fmt.Sprint(want.ShardCount)},
		{"slot function", have.SlotFunction, want.SlotFunction},
	} {
		if f.have != f.want {
			return fmt.Errorf("data directory %s belongs to %s %s, but %s %s was expected there: put back the directory that belongs there, or give another with --data", path, f.what, f.have, f.what, f.want)
		}
	}
	return nil
}
