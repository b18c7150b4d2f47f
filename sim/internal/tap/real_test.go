package tap_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// record is one event of a recorded run: a letter (N: a node starts; O, S, A, C: a connection was
// opened, data was sent, data has arrived, the connection was closed), the number of the
// connection, whether it is the side that accepted it, and the data.
type record struct {
	event  byte
	number uint64
	back   bool
	bytes  []byte
}

// recorded is 14 s of three simulated nodes: snapshots every 20 entries, one node cut off for
// 7 s so that it needs one, then the leader killed.
func recorded(t testing.TB) (list []record) {
	t.Helper()
	f, err := os.Open("testdata/run.tap.gz")
	must(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	must(t, err)
	r := bufio.NewReader(z)
	for {
		event, err := r.ReadByte()
		if err == io.EOF {
			return list
		}
		must(t, err)
		e := record{event: event}
		e.number, err = binary.ReadUvarint(r)
		must(t, err)
		side, err := r.ReadByte()
		must(t, err)
		e.back = side == 1
		size, err := binary.ReadUvarint(r)
		must(t, err)
		e.bytes = make([]byte, size)
		_, err = io.ReadFull(r, e.bytes)
		must(t, err)
		list = append(list, e)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func watch(list []record, fail func(oracle, detail string)) *tap.Tap {
	w := tap.New(tap.Config{Fail: fail, Voters: map[wire.Shard][]string{0: {"n1", "n2", "n3"}}})
	for _, e := range list {
		switch e.event {
		case 'N':
			w.Started(0, string(e.bytes))
		case 'O':
			w.Opened(e.number, nil, nil, 7080, 0)
		case 'S':
			w.Sent(e.number, e.back, e.bytes, 0)
		case 'A':
			n, _ := binary.Uvarint(e.bytes)
			w.Arrived(e.number, e.back, make([]byte, n), 0)
		case 'C':
			w.Closed(e.number, 0)
		}
	}
	return w
}

// TestRecordedNodesViolateNothing: no check fails with the messages of real nodes, all messages can
// be decoded, and a snapshot that was sent equals the state after the same entries.
func TestRecordedNodesViolateNothing(t *testing.T) {
	w := watch(recorded(t), func(oracle, detail string) { t.Errorf("%s: %s", oracle, detail) })
	for _, probe := range []string{
		"leader elected", "vote granted", "one entry sent", "pipelined request", "InstallSnapshot sent",
		"snapshot sent as a whole", "node restarted", "pre-vote denied to a stale log", "commit notice",
		"election because a majority suspects the leader",
	} {
		if w.Reach()[probe] == 0 {
			t.Errorf("never seen: %s", probe)
		}
	}
	var entries []commitlog.Entry
	for _, e := range w.Committed(0) {
		entries = append(entries, e.Entry)
	}
	if last := w.CommitIndex(0); last < 100 || uint64(len(entries)) != last-1 || entries[0].Index != 2 {
		t.Fatalf("%d entries committed, up to %d", len(entries), last)
	}
	replay, err := commitlog.New(0, nil, entries)
	must(t, replay.Difference)
	must(t, err)
	if len(replay.Commits) < 90 {
		t.Errorf("%d commits", len(replay.Commits))
	}
	for _, s := range w.Snapshots(0) {
		must(t, commitlog.CompareState(s.State, replay.StateAt(s.Index)))
	}
	if len(w.Snapshots(0)) == 0 {
		t.Error("no snapshot was read")
	}
}

// TestChangedEntryInRecordingIsReported changes one byte of an entry that is sent to one follower.
func TestChangedEntryInRecordingIsReported(t *testing.T) {
	list := recorded(t)
	seen := map[string]int{}
	for i := range list {
		e := &list[i]
		at := bytes.Index(e.bytes, []byte("Data"))
		if e.event == 'S' && !e.back && e.bytes[0] == 0 && at > 0 && e.bytes[at+len("Data")] != 0xc0 {
			// not nil
			e.bytes[at+len("Data")+8]++
			break
		}
	}
	watch(list, func(oracle, _ string) { seen[oracle]++ })
	if seen["raft-log-matching"] == 0 {
		t.Errorf("nobody noticed: %v", seen)
	}
}

func BenchmarkTap(b *testing.B) {
	list := recorded(b)
	size := 0
	for _, e := range list {
		if e.event == 'S' {
			size += len(e.bytes)
		}
	}
	b.SetBytes(int64(size))
	for b.Loop() {
		watch(list, func(string, string) {})
	}
}
