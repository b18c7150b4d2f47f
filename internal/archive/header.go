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
	ClusterID    string    `json:"cluster_id"`    // distinguishes clusters that have the same name
	Time         time.Time `json:"time"`          // by a node's clock; for a recovery, the time of the last log entry
	SlotFunction string    `json:"slot_function"` // for information; a restore does not need it
	Shards       []Shard   `json:"shards"`
	Keys         uint64    `json:"keys"` // in all shards
	// HighestRevision is the highest revision that any shard had issued, or that a recovery has
	// assigned to uncertain keys.
	HighestRevision uint64 `json:"highest_revision"`
	// Tokens are the access tokens, with their hashes. TokensOmitted is true if the cluster had
	// tokens, but they were left out because the client that took the backup sent no token.
	Tokens        []wire.Token `json:"tokens,omitempty"`
	TokensOmitted bool         `json:"tokens_omitted,omitempty"`
	Loss          Loss         `json:"loss,omitzero"`
}

// Shard says which state of a shard the backup holds.
type Shard struct {
	Shard wire.Shard `json:"shard"`
	Index uint64     `json:"index"` // index of the last log entry that the backup includes
	// The remaining fields are set only by a recovery from data directories. A recovery may list a
	// shard twice, if it uses states from both before and after a split.
	Term        uint64 `json:"term,omitempty"`         // term of the entry at Index
	CommitIndex uint64 `json:"commit_index,omitempty"` // the highest index that the log shows to be committed
	Slots       string `json:"slots,omitempty"`        // the slots taken from this state, such as 3,9-11,101:0-127
}

// End is the last line of a backup.
type End struct {
	Complete bool          `json:"complete"`
	Count    uint64        `json:"count"` // the number of keys
	SHA256   string        `json:"sha256,omitempty"`
	Problem  *wire.Problem `json:"problem,omitempty"` // why the backup is not complete
}
