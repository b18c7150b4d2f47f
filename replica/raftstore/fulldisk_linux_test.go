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

// TestFullDiskProbeNeedsRoomBesideTheReserve: the reserve that a failed write has freed is not
// room. A disk that is as full as before must stay full, however often it is probed, and count as
// well again once there is room.
func TestFullDiskProbeNeedsRoomBesideTheReserve(t *testing.T) {
	folder := t.TempDir()
	if err := syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=16m"); err != nil {
		t.Fatalf("mount a small file system, which needs root: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(folder, 0); err != nil {
			t.Error(err)
		}
	})
	d := NewDisk(folder, 4<<20, time.Hour)
	d.Probe(0)
	fill := filepath.Join(folder, "others")
	if err := os.WriteFile(fill, make([]byte, 32<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk takes 32 MiB: %v", err)
	}
	log := filepath.Join(folder, "log")
	err := d.Watch(func() error { return writeSynced(log, make([]byte, 64<<10)) })
	if !errors.Is(err, syscall.ENOSPC) || d.State() != DiskFull {
		t.Fatalf("write: %v, state %s", err, d.State())
	}
	for range 3 {
		d.Probe(0)
		if d.State() != DiskFull {
			t.Fatal("the freed reserve was taken for room")
		}
	}
	if err := d.retryUntilStored(nil, func() error { return writeSynced(log, make([]byte, 4096)) }); err != nil {
		t.Fatalf("a vote found no room where the reserve was: %v", err)
	}
	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	d.Probe(0)
	if d.State() != DiskOK {
		t.Fatalf("state %s with room again", d.State())
	}
}
