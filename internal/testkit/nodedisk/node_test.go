package nodedisk

import (
	"bytes"
	"fmt"
	"testing"
)

// nodeFiles is the data directory of a node with a replica of shard 1, without the replica's log.
func nodeFiles(disk, cluster string, created bool) map[string][]byte {
	record := fmt.Sprintf(`{"version":1,"cluster":"c","name":"n1","disk":%q,"plan":{"id":%q},`+
		`"created":%t,"replicas":[{"shard":1,"id":"n1"}]}`, disk, cluster, created)
	return map[string][]byte{recordName: []byte(record), ReplicaDirectory(1) + "/" + identityName: []byte("{}")}
}

func TestChangesOfTheNodeRecord(t *testing.T) {
	for name, c := range map[string]struct {
		after map[string][]byte
		want  string
	}{
		"nothing":            {nodeFiles("d1", "x", true), ""},
		"record gone":        {map[string][]byte{}, "disk-record: node.json of disk d1 is gone"},
		"other disk":         {nodeFiles("d2", "x", true), "disk-record: the id of the disk was d1"},
		"other cluster":      {nodeFiles("d1", "y", true), "disk-record: the node belonged to cluster x"},
		"no longer a member": {nodeFiles("d1", "x", false), "disk-record: the node belonged to cluster x"},
		"replica forgotten": {
			map[string][]byte{
				recordName: bytes.ReplaceAll(nodeFiles("d1", "x", true)[recordName],
					[]byte(`{"shard":1,"id":"n1"}`), nil),
			},
			"disk-record: node.json no longer names replica n1 of shard 1",
		},
		"replica removed": {
			map[string][]byte{
				recordName: bytes.ReplaceAll(nodeFiles("d1", "x", true)[recordName], []byte(`"id":"n1"`),
					[]byte(`"id":"n1","removed":true`)),
			},
			"",
		},
		"replica not durable": {
			map[string][]byte{recordName: nodeFiles("d1", "x", true)[recordName]},
			"disk-record: node.json names a replica of shard 1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			before, err := ReadNode(nodeFiles("d1", "x", true))
			must(t, err)
			after, err := ReadNode(c.after)
			must(t, err)
			expect(t, CheckNode(before, after, c.after), c.want)
			if after != nil && c.want != "" && after.Disk != before.Disk {
				expect(t, CheckNode(nil, after, c.after), "") // a new directory
			}
		})
	}
	if _, err := ReadNode(map[string][]byte{recordName: []byte("{")}); err == nil {
		t.Error("a torn node.json was read")
	}
	if n, err := ReadNode(nil); n != nil || err != nil {
		t.Errorf("an empty directory has the record %+v, %v", n, err)
	}
}
