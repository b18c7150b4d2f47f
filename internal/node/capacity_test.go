package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func TestCapacityFollowsMemoryAndDisk(t *testing.T) {
	var free uint64
	c := &capacity{
		quota:     1000,
		fixed:     500,
		directory: memdir.New(t),
		freeSpace: func(string) (uint64, bool) { return free, true },
	}
	for _, step := range []struct {
		name            string
		free, own, want uint64
	}{
		{"a large disk", 1 << 30, 0, 1000},
		{"a small disk", 3000, 0, 500},
		{"the node's own files take most of it", 1000, 2000, 500},
		{"another program writes a little", 700, 2000, 500},
		{"another program fills it", 0, 2000, 300},
		{"it is too small for any data", 100, 0, 1},
		{"it is enlarged", 1 << 30, 0, 1000},
	} {
		if err := os.WriteFile(filepath.Join(c.directory, "own"), make([]byte, step.own), 0o600); err != nil {
			t.Fatal(err)
		}
		free = step.free
		if c.update(); c.bytes() != step.want {
			t.Errorf("%s: capacity %d, want %d", step.name, c.bytes(), step.want)
		}
	}
}

func TestCapacityIsLimitedByTheRealDisk(t *testing.T) {
	const quota = 1 << 60
	c := newCapacity(Config{MemoryQuota: quota, DataDir: filepath.Join(memdir.New(t), "not", "made")})
	if c.bytes() >= quota || c.bytes() < 1<<20 {
		t.Errorf("capacity %d", c.bytes())
	}
}
