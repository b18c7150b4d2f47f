package controller

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftstore"
)

func TestLogStoreFlagChoosesTheStoreOfNewFolders(t *testing.T) {
	cfg := Config{Tuning: DefaultTuning()}
	if got := cfg.folderIdentity().LogStore; got != "" {
		t.Errorf("the default is %q, which an older kvorum refuses", got)
	}
	cfg.Tuning.LogStore = "wal"
	if got := cfg.folderIdentity().LogStore; got != raftstore.LogStoreWAL {
		t.Errorf("wal gives %q", got)
	}
	cfg.Tuning.LogStore = "WAL"
	if cfg.Tuning.Validate() == nil {
		t.Error("an unknown store is accepted")
	}
}

// TestValuesTooLargeForWALAreRefused: it is the store of the folder that counts, not the flag.
func TestValuesTooLargeForWALAreRefused(t *testing.T) {
	folder, err := raftstore.OpenFolder(memdir.New(t), raftstore.Identity{LogStore: raftstore.LogStoreWAL})
	if err != nil {
		t.Fatal(err)
	}
	c := &Controller{folder: folder, cfg: Config{Tuning: DefaultTuning(), MaxValueBytes: 48 << 20}}
	if err := c.openStorage(); err == nil || !strings.Contains(err.Error(), "--max-value-bytes") {
		t.Error(err)
	}
}
