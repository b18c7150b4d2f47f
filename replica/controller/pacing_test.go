package controller

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// slowWriter takes half a millisecond for each write.
type slowWriter struct{}

func (slowWriter) Write(p []byte) (int, error) {
	time.Sleep(pacedWork / 2)
	return len(p), nil
}

func TestSnapshotPausesOnlyWhileReplicaIsBusy(t *testing.T) {
	for busy, want := range map[bool]time.Duration{false: 100 * pacedWork, true: 100*pacedWork + 99*pacedPause} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			w := &pacedWriter{slowWriter{}, pacer{func() bool { return busy }, start}}
			for range 200 {
				if n, err := w.Write([]byte("frame")); n != len("frame") || err != nil {
					t.Fatal(n, err)
				}
			}
			if took := time.Since(start); took != want {
				t.Errorf("busy %v: took %v, want %v", busy, took, want)
			}
		})
	}
}

// slowReader takes half a millisecond for each read.
type slowReader struct{}

func (slowReader) Read(p []byte) (int, error) { return slowWriter{}.Write(p) }

func newEmptyRaft(t *testing.T) *raft.Raft {
	config, memory := raft.DefaultConfig(), raft.NewInmemStore()
	config.LocalID, config.LogOutput = "n1", io.Discard
	_, transport := raft.NewInmemTransport("n1")
	r, err := raft.NewRaft(config, new(raft.MockFSM), memory, memory, raft.NewInmemSnapshotStore(), transport)
	must(t, err)
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	return r
}

func TestOnlyFirstSnapshotOfLearnerPausesForOtherReplicas(t *testing.T) {
	closed, cancel := context.WithCancel(t.Context())
	cancel()
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}}}
	var running *raft.Raft
	const reads, always = 1000, 1000
	for name, test := range map[string]struct {
		change     func(c *Controller)
		busyReads  int // another replica applies entries before each of the first reads
		wantPauses time.Duration
	}{
		"busy node":      {func(*Controller) {}, always, reads/2 - 1},
		"idle node":      {func(*Controller) {}, 0, 0},
		"becomes idle":   {func(*Controller) {}, 1, busyFor/(pacedWork+pacedPause) + 1},
		"first member":   {func(c *Controller) { c.cfg.Joins = false }, always, 0},
		"node starts":    {func(*Controller) { running = nil }, always, 0},
		"has entries":    {func(*Controller) { _ = running.BootstrapCluster(members).Error() }, always, 0},
		"replica closes": {func(c *Controller) { c.ctx = closed }, always, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newController(Config{Joins: true}.withDefaults(), nil)
			running = newEmptyRaft(t)
			test.change(c)
			start, r := time.Now(), c.fsm.paceFirstSnapshot(running, slowReader{})
			for n := range reads {
				if n < test.busyReads {
					c.cfg.Activity.batches.Add(1)
				}
				if n, err := r.Read(make([]byte, 5)); n != 5 || err != nil {
					t.Fatal(n, err)
				}
			}
			if pauses := (time.Since(start) - reads*pacedWork/2) / pacedPause; pauses != test.wantPauses {
				t.Errorf("%s: %d pauses, want %d", name, pauses, test.wantPauses)
			}
		})
	}
}
