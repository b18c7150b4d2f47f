package archive

import (
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	format  = "kvorum-backup"
	version = 1
)

// Header is the first line of a backup. Format and Version are filled in by NewWriter.
type Header struct {
	Format       string    `json:"format"`
	Version      int       `json:"version"`
	Cluster      string    `json:"cluster"`       // its name
	ClusterID    string    `json:"cluster_id"`    // tells clusters of one name apart
	Time         time.Time `json:"time"`          // by a node's clock; after a recovery, of the last log entry
	SlotFunction string    `json:"slot_function"` // of the cluster; a restore does not need it
	Shards       []Shard   `json:"shards"`
	Keys         uint64    `json:"keys"` // in all shards
	// HighestRevision is the highest that any shard had given out, or that a recovery has given to
	// uncertain keys.
	HighestRevision uint64 `json:"highest_revision"`
	// Tokens are the access tokens, with their hashes. TokensOmitted: the cluster had some, but the
	// backup was taken without one.
	Tokens        []wire.Token `json:"tokens,omitempty"`
	TokensOmitted bool         `json:"tokens_omitted,omitempty"`
	Loss          Loss         `json:"loss,omitzero"`
}

// Shard says which state of a shard the backup holds.
type Shard struct {
	Shard wire.Shard `json:"shard"`
	Index uint64     `json:"index"` // of the last log entry in it
	// The others are set by a recovery from data directories, which may use two states of a shard
	// that has split.
	Term        uint64 `json:"term,omitempty"`         // of that entry
	CommitIndex uint64 `json:"commit_index,omitempty"` // as far as the log shows it
	Slots       string `json:"slots,omitempty"`        // taken from this state: a list such as 3,9-11,101:0-127
}

// End is the last line of a backup.
type End struct {
	Complete bool          `json:"complete"`
	Count    uint64        `json:"count"` // of the keys
	SHA256   string        `json:"sha256,omitempty"`
	Problem  *wire.Problem `json:"problem,omitempty"` // why the backup is not complete
}
