// Package memdir gives tests directories in memory. There fsync costs nothing, so a slow or shared
// disk cannot make a test slow, or make a timeout expire. What a power loss does to files is tested
// by the simulator and by jepsen-lite.
package memdir

import (
	"os"
	"testing"
)

// New is like t.TempDir, but in [Parent]. It is for data: the system may refuse to run a program
// from there. A benchmark gets t.TempDir itself, since it must measure the disk, too.
func New(t testing.TB) string {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(Parent(), "kvorum-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// Parent returns /dev/shm on Linux, if 1 GiB is free there and TMPDIR is not set. Otherwise it
// returns os.TempDir().
func Parent() string {
	const inMemory = "/dev/shm"
	if os.Getenv("TMPDIR") == "" && writableBytes(inMemory) >= 1<<30 {
		return inMemory
	}
	return os.TempDir()
}
