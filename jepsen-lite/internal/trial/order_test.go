package trial

import (
	"encoding/json"
	"hash/crc64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
)

// TestDifferentReplicaStatesAreFound checks that different states at the same index are found
// without the logs.
func TestDifferentReplicaStatesAreFound(t *testing.T) {
	all := []replicaState{{"n1", 0, 7, "x"}, {"n2", 0, 8, "y"}, {"n3", 0, 7, "x"}, {"n1", 1, 7, "z"}}
	if found := differentStates(all); len(found) > 0 {
		t.Errorf("%q", found)
	}
	all[2].digest = "other"
	found := readOrder(all, nil).findings // no disks either
	if len(found) == 0 || !strings.Contains(found[0], "n3 (shard 0) holds the state other and n1") {
		t.Errorf("%q", found)
	}
}

// TestDifferentLogsAreFound checks that logs are compared at all indexes that both contain,
// wherever they begin.
func TestDifferentLogsAreFound(t *testing.T) {
	log := func(first uint64, terms ...uint64) (all []nodedisk.Entry) {
		for i, term := range terms {
			all = append(all, nodedisk.Entry{Index: first + uint64(i), Term: term})
		}
		return all
	}
	for name, c := range map[string]struct {
		a, b []nodedisk.Entry
		want uint64
	}{
		"equal":                {log(1, 1, 1, 2), log(1, 1, 1, 2), 0},
		"one is shorter":       {log(1, 1, 1, 2), log(1, 1, 1), 0},
		"one was cut off":      {log(1, 1, 1, 2), log(3, 2, 2), 0},
		"nothing in common":    {log(1, 1), log(7, 2), 0},
		"the second differs":   {log(1, 1, 1, 2), log(1, 1, 2, 2), 2},
		"differs behind a cut": {log(1, 1, 1, 2, 2), log(3, 2, 3), 4},
	} {
		if got := firstDifference(c.a, c.b); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// TestLogsAreJoined combines the log of a node whose beginning was replaced by a snapshot with the
// complete log of another node.
func TestLogsAreJoined(t *testing.T) {
	node := func(name string, applied, first, last, snapshot uint64) disk {
		d := disk{
			replicaState: replicaState{node: name, applied: applied},
			image:        nodedisk.Image{First: first, Last: last},
		}
		for i := first; i <= last; i++ {
			d.image.Entries = append(d.image.Entries, nodedisk.Entry{Index: i, Term: 1})
		}
		if snapshot > 0 {
			d.image.Snapshots = []nodedisk.Snapshot{{Index: snapshot, Term: 1, Good: true}}
		}
		return d
	}
	for name, c := range map[string]struct {
		disks   []disk
		want    int // entries, 0: the order is not known
		finding string
	}{
		"all whole":           {[]disk{node("a", 9, 1, 9, 0), node("b", 8, 1, 9, 0)}, 9, ""},
		"not all is executed": {[]disk{node("a", 7, 1, 9, 0), node("b", 8, 1, 9, 0)}, 8, ""},
		"one was cut off":     {[]disk{node("a", 9, 4, 9, 5), node("b", 9, 1, 9, 0)}, 9, ""},
		"and went on further": {[]disk{node("a", 9, 4, 9, 5), node("b", 6, 1, 6, 0)}, 9, ""},
		"all were cut off":    {[]disk{node("a", 9, 4, 9, 5), node("b", 9, 3, 9, 5)}, 0, ""},
		"too early to join":   {[]disk{node("a", 9, 8, 9, 8), node("b", 6, 1, 6, 0)}, 0, ""},
		"not on the disk": {
			[]disk{node("a", 9, 1, 9, 0), node("b", 9, 1, 3, 0)},
			9,
			"b (shard 0) has executed entries up to 9, and its disk has them up to 3",
		},
	} {
		var o order
		log, why := o.joinLogs(c.disks, 1)
		if len(log) != c.want || (why == "") != (c.want > 0) {
			t.Errorf("%s: %d entries, want %d; %s", name, len(log), c.want, why)
		}
		for i, e := range log {
			if e.Index != uint64(i+1) {
				t.Errorf("%s: entry %d stands at %d", name, e.Index, i+1)
			}
		}
		if found := strings.Join(o.findings, "; "); found != c.finding {
			t.Errorf("%s: found %q, want %q", name, found, c.finding)
		}
	}
}

// TestSnapshotsFillHolesOfLogs checks that a gap in a log is accepted if a snapshot covers it.
func TestSnapshotsFillHolesOfLogs(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "shard-0")
	state := []byte("state")
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	sum.Write(state)
	meta, err := json.Marshal(map[string]any{"ID": "1-5-1", "Index": 5, "Term": 1, "CRC": sum.Sum(nil)})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(directory, "snapshots", "1-5-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"identity.json":             []byte("{}"),
		"raft.db":                   nil,
		"../journal":                nil,
		"snapshots/1-5-1/meta.json": meta,
		"snapshots/1-5-1/state.bin": state,
	} {
		if err := os.WriteFile(filepath.Join(directory, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	image, err := readDisk(directory)
	if err != nil || image.SnapshotIndex() != 5 {
		t.Errorf("%+v, %v", image, err)
	}
}
