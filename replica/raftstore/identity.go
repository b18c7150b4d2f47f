package raftstore

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/client/wire"
)

// IdentityFile is the first file that is created in a new directory. Later updates only add
// information to it.
const IdentityFile = "identity.json"

// Identity says which replica a data directory belongs to. A node refuses to start if its
// configuration disagrees, because it would be using the log of another shard or node.
type Identity struct {
	Version      int        `json:"version"`
	Cluster      string     `json:"cluster"`
	Shard        wire.Shard `json:"shard"`
	Node         string     `json:"node"`
	ShardCount   uint32     `json:"shard_count"`
	SlotFunction string     `json:"slot_function"`
	// Disk is a random id that is fixed when the directory is created. A node with a wiped disk
	// gets a new id (guard G11, wiped disk).
	Disk string `json:"disk"`
	// Peers holds the disk ids of the shard's other members, by replica id.
	Peers map[string]string `json:"peers"`
	// Formed is set before Raft first starts in this directory. From then on, the log, term and
	// vote must exist.
	Formed bool `json:"formed"`
	// Journal is the id of the node's journal, and Stream is the random id of this replica's log
	// within the journal. Both are 0 until the first Open.
	Journal uint64 `json:"journal,omitempty,string"`
	Stream  uint64 `json:"stream,omitempty,string"`
}

// identityVersion is the format version of the whole directory, not just of the identity file.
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

// checkFlags returns an error if the directory's identity differs from the one that the node is
// configured with.
func (have Identity) checkFlags(path string, want Identity) error {
	for _, f := range []struct{ what, have, want string }{
		{"cluster", have.Cluster, want.Cluster},
		{"shard", fmt.Sprint(have.Shard), fmt.Sprint(want.Shard)},
		{"node", have.Node, want.Node},
		{"shard count", fmt.Sprint(have.ShardCount), fmt.Sprint(want.ShardCount)},
		{"slot function", have.SlotFunction, want.SlotFunction},
	} {
		if f.have != f.want {
			return fmt.Errorf("data directory %s belongs to %s %s, but %s %s was expected there: put back the "+
				"directory that belongs there, or give another with --data", path, f.what, f.have, f.what, f.want)
		}
	}
	return nil
}
