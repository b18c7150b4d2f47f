//go:build integration

package raftstore

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestFullDiskProbeNeedsSpaceBesideTheReserve: the reserve that a failed write has freed is not
// space. A disk that is as full as before must stay full, however often it is probed, and count as
// well again once there is space.
func TestFullDiskProbeNeedsSpaceBesideTheReserve(t *testing.T) {
	directory := t.TempDir()
	if err := syscall.Mount("tmpfs", directory, "tmpfs", 0, "size=16m"); err != nil {
		t.Fatalf("mount a small file system, which needs root: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(directory, 0); err != nil {
			t.Error(err)
		}
	})
	d := NewDisk(directory, 4<<20, time.Hour)
	d.Probe(0)
	fill := filepath.Join(directory, "others")
	if err := os.WriteFile(fill, make([]byte, 32<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk takes 32 MiB: %v", err)
	}
	log := filepath.Join(directory, "log")
	err := d.Watch(func() error { return writeSynced(log, make([]byte, 64<<10)) })
	if !errors.Is(err, syscall.ENOSPC) || d.State() != DiskFull {
		t.Fatalf("write: %v, state %s", err, d.State())
	}
	for range 3 {
		d.Probe(0)
		if d.State() != DiskFull {
			t.Fatal("the freed reserve was taken for space")
		}
	}
	if err := d.retryUntilStored(nil, func() error { return writeSynced(log, make([]byte, 4096)) }); err != nil {
		t.Fatalf("a vote found no space where the reserve was: %v", err)
	}
	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	d.Probe(0)
	if d.State() != DiskOK {
		t.Fatalf("state %s with space again", d.State())
	}
}
