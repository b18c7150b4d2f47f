// Package memdir gives tests temporary directories in memory. In memory fsync costs nothing, so a
// slow or shared disk cannot slow a test down or make a timeout expire. The effects of a power loss
// on files are tested by the simulator and by jepsen-lite instead.
package memdir

import (
	"os"
	"testing"
)

// New is like t.TempDir, but creates the directory in [Parent]. Use it only for data, because the
// system may refuse to execute a program from there. For a benchmark, New returns t.TempDir(),
// because a benchmark must measure the disk too.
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
