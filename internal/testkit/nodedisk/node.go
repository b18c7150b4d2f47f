package nodedisk

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// recordName is the file with a node's record, in its data directory. The replicas are in
// directories beside it, see ReplicaDirectory.
const recordName = "node.json"

// Node is node.json: which cluster a node belongs to, and which replicas it has made.
type Node struct {
	Cluster string `json:"cluster"` // name
	Name    string `json:"name"`
	Disk    string `json:"disk"` // random id of the data directory
	Plan    struct {
		ID string `json:"id"` // random id of the cluster; "": none yet
	} `json:"plan"`
	Created  bool      `json:"created"` // the plan's cluster exists, and the node belongs to it
	Replicas []Replica `json:"replicas"`
}

// Replica is a replica that a node has created. If Removed is set, the replica has since been
// deleted, and is never created again.
type Replica struct {
	Shard   wire.Shard `json:"shard"`
	ID      string     `json:"id"`
	Removed bool       `json:"removed"`
}

// IsRemoved reports whether all replicas of a shard that the node has made are removed. Its
// directory may still have some of their files.
func (n *Node) IsRemoved(shard wire.Shard) bool {
	if n == nil {
		return false
	}
	made := 0
	for _, r := range n.Replicas {
		if r.Shard != shard {
			continue
		}
		if !r.Removed {
			return false
		}
		made++
	}
	return made > 0
}

// ReplicaDirectory is the name of the directory of a shard's replica in the data directory of its
// node.
func ReplicaDirectory(shard wire.Shard) string { return fmt.Sprintf("shard-%d", shard) }

// ReadNode decodes the record in the data directory of a node. It returns nil if there is none yet,
// and a *Corrupt if it cannot be read.
func ReadNode(files map[string][]byte) (*Node, error) {
	text := files[recordName]
	if text == nil {
		return nil, nil
	}
	var n Node
	if err := json.Unmarshal(text, &n); err != nil {
		return nil, &Corrupt{recordName, err.Error()}
	}
	return &n, nil
}

// CheckNode compares two records of one data directory, the earlier one first, and the later one
// with the files in the directory. It is not valid if the disk was wiped or replaced.
func CheckNode(before, after *Node, files map[string][]byte) (problems []Problem) {
	problem := func(format string, a ...any) {
		problems = append(problems, Problem{recordOracle, fmt.Sprintf(format, a...)})
	}
	if after == nil {
		if before != nil {
			problem("node.json of disk %s is gone", before.Disk)
		}
		return problems
	}
	for _, r := range after.Replicas {
		if r.Removed {
			continue
		}
		if name := ReplicaDirectory(r.Shard) + "/" + identityName; files[name] == nil {
			problem("node.json names a replica of shard %d, and %s is not there", r.Shard, name)
		}
	}
	switch lost := missing(before, after); {
	case before == nil:
	case lost != nil:
		problem("node.json no longer names replica %s of shard %d", lost.ID, lost.Shard)
	case before.Disk != after.Disk:
		problem("the id of the disk was %s and is %s", before.Disk, after.Disk)
	case before.Created && (!after.Created || after.Plan.ID != before.Plan.ID):
		problem("the node belonged to cluster %s, and now to another or none", before.Plan.ID)
	}
	return problems
}

// missing returns a replica of the earlier record that the later one does not have, not even as a
// removed one; nil if there is none.
func missing(before, after *Node) *Replica {
	if before == nil {
		return nil
	}
	for i := range before.Replicas {
		old := &before.Replicas[i]
		if !slices.ContainsFunc(after.Replicas, func(r Replica) bool {
			return r.Shard == old.Shard && r.ID == old.ID && (r.Removed || !old.Removed)
		}) {
			return old
		}
	}
	return nil
}

// recordOracle is the oracle name in the problems that CheckNode reports.
const recordOracle = "disk-record"
