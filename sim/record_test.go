//go:build record

package sim

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestRecord writes sim/internal/tap/testdata/run.tap.gz again: go test -tags record -run
// TestRecord ./sim. This is needed when the messages between nodes change.
func TestRecord(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	built, err := build.All(t.Context(), build.Config{Root: root})
	if err != nil {
		t.Fatal(err)
	}
	engine, err := vm.NewWazero(t.Context(), vm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close(t.Context())
	programs, err := cluster.Load(t.Context(), engine, built)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Create("internal/tap/testdata/run.tap.gz")
	if err != nil {
		t.Fatal(err)
	}
	packed := gzip.NewWriter(file)
	text := bufio.NewWriter(packed)
	second := schedule.Duration(time.Second)
	w := newSimulation(&schedule.Schedule{
		Version:  schedule.Version,
		Seed:     1,
		Shards:   1,
		Nodes:    3,
		Duration: 14 * second,
		Workload: schedule.Workload{Clients: 3, Keys: 8, Pause: 60 * second / 1000, ValueBytes: 64},
		Flags: []string{
			"--snapshot-threshold=20", "--snapshot-interval=500ms", "--trailing-logs=4", "--heartbeat-timeout=500ms",
			"--election-timeout=500ms", "--leader-lease-timeout=300ms",
		},
		Faults: []schedule.Fault{
			{ID: "isolate", At: 3 * second, For: 7 * second, Nodes: []string{"follower:0"}, Mode: "both"},
			{ID: "kill", At: 11 * second, For: second / 10, Nodes: []string{"leader:0"}},
		},
	}, cluster.Options{Programs: programs})
	r := &recorder{tap: w.Network.Tap, w: text, ports: map[uint64]bool{}}
	w.Network.Tap = r
	w.Supervisor.Observers = append(w.Supervisor.Observers, r)
	w.runFaults()
	w.Close()
	for _, err := range []error{text.Flush(), packed.Close(), file.Close()} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

type recorder struct {
	tap   vnet.Tap
	w     *bufio.Writer
	ports map[uint64]bool
}

func (r *recorder) put(event byte, number uint64, back bool, b []byte) {
	side := byte(0)
	if back {
		side = 1
	}
	head := binary.AppendUvarint([]byte{event}, number)
	head = binary.AppendUvarint(append(head, side), uint64(len(b)))
	_, _ = r.w.Write(append(head, b...)) // Flush returns the error
}

func (r *recorder) Opened(number uint64, from, to *vnet.Host, port int, at timeline.Time) {
	r.tap.Opened(number, from, to, port, at)
	if port == cluster.PeerPort {
		r.ports[number] = true
		r.put('O', number, false, nil)
	}
}

func (r *recorder) Sent(number uint64, back bool, b []byte, at timeline.Time) {
	r.tap.Sent(number, back, b, at)
	if r.ports[number] {
		r.put('S', number, back, b)
	}
}

func (r *recorder) Arrived(number uint64, back bool, b []byte, at timeline.Time) {
	r.tap.Arrived(number, back, b, at)
	if r.ports[number] {
		r.put('A', number, back, binary.AppendUvarint(nil, uint64(len(b))))
	}
}

func (r *recorder) Closed(number uint64, at timeline.Time) {
	r.tap.Closed(number, at)
	if r.ports[number] {
		r.put('C', number, false, nil)
	}
}

func (r *recorder) Started(n *cluster.Node) { r.put('N', 0, false, []byte(n.Name)) }

func (r *recorder) Crashed(*cluster.Node) {}

func (r *recorder) Wiped(*cluster.Node) {}
