//go:build integration

package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestDiskFullAndFrozen(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	d, err := NewDisk(t.TempDir(), 16<<20)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(d.Mount, "file")
	write := func() error { return os.WriteFile(file, make([]byte, 8192), 0o600) }
	if err := errors.Join(write(), os.Remove(file), d.Fill()); err != nil {
		t.Fatal(err)
	}
	if err := write(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("write to a full disk: %v", err)
	}
	if err := errors.Join(d.Free(), write(), d.Freeze(ctx)); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- write() }()
	select {
	case err := <-written:
		t.Errorf("a frozen disk took a write: %v", err)
	case <-time.After(200 * time.Millisecond): // long enough to show that the write is blocked
	}
	if err := errors.Join(d.Thaw(ctx), <-written); err != nil {
		t.Error(err)
	}
	// Close must work on a frozen disk: the cleaner thaws it
	if err := errors.Join(d.Freeze(ctx), d.Close()); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("still mounted: %v", err)
	}
}
