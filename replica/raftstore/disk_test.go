package raftstore

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestDiskIsStalledWhileOldestWriteHangs: also if later writes succeed.
func TestDiskIsStalledWhileOldestWriteHangs(t *testing.T) {
	d := NewDisk(memdir.New(t), 0, time.Nanosecond)
	if s := d.State(); s != DiskOK {
		t.Fatalf("%v before any write", s)
	}
	begun, release, ended := make(chan struct{}), make(chan struct{}), make(chan error)
	go func() {
		ended <- d.Watch(func() error {
			close(begun)
			<-release
			return nil
		})
	}()
	if <-begun; d.State() != DiskStalled {
		t.Fatalf("%v while a write hangs", d.State())
	}
	began := d.oldest.Load()
	err := d.Watch(func() error {
		if oldest := d.oldest.Load(); oldest != began {
			t.Errorf("a later write hides it: oldest %d, want %d", oldest, began)
		}
		return nil
	})
	if err != nil || d.State() != DiskStalled {
		t.Errorf("after another write: %v, %v", err, d.State())
	}
	close(release)
	if err := <-ended; err != nil || d.State() != DiskOK {
		t.Errorf("after the hanging write: %v, %v", err, d.State())
	}
}

// TestDiskStaysFullUntilProbeSucceeds: also if other writes succeed.
func TestDiskStaysFullUntilProbeSucceeds(t *testing.T) {
	d := NewDisk(memdir.New(t), 1, time.Hour)
	if err := d.Watch(func() error { return os.ErrClosed }); !errors.Is(err, os.ErrClosed) || d.State() != DiskFull {
		t.Errorf("after a failed write: %v, %v", err, d.State())
	}
	if err := d.Watch(func() error { return nil }); err != nil || d.State() != DiskFull {
		t.Errorf("after another write: %v, %v", err, d.State())
	}
	if d.Probe(0); d.State() != DiskOK || d.refusal() != nil {
		t.Errorf("after a probe: %v, %v", d.State(), d.refusal())
	}
}
