package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/client/wire"
)

// ReplicaDirectoryPrefix followed by a shard number is the name of a replica's directory inside the
// node's data directory.
const ReplicaDirectoryPrefix = "shard-"

// Stopped describes a stopped node, as read from its data directory.
type Stopped struct {
	Cluster  string // name
	Disk     string // random id of the directory
	Plan     Plan
	Replicas []Replica
	Table    *wire.Table // the last slot table that the node has seen; may be nil
}

// ReadStopped reads the record in a data directory, and writes nothing. It returns an error if the
// record is missing or damaged, or if the node belongs to no cluster.
func ReadStopped(directory string) (Stopped, error) {
	raw, err := os.ReadFile(filepath.Join(directory, recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return Stopped{}, fmt.Errorf(
			"%s is not the data directory of a node, as it has no %s: name what was given to 'kvorum serve' as --data",
			directory, recordFile)
	}
	if err != nil {
		return Stopped{}, err
	}
	r, ok := decodeRecord(raw)
	if !ok {
		return Stopped{}, fmt.Errorf("%s: %s is corrupt or of another version: leave this directory out",
			directory, recordFile)
	}
	if !r.Created || r.Plan == nil {
		return Stopped{}, fmt.Errorf("%s has no data, as node %s has not joined a cluster: leave this directory out",
			directory, r.Name)
	}
	return Stopped{Cluster: r.Cluster, Disk: r.Disk, Plan: *r.Plan, Replicas: r.Replicas, Table: r.Table}, nil
}
