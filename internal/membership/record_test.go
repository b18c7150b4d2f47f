package membership

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftstore"
)

func TestUnknownDirectoryIsRefusedAndUnchanged(t *testing.T) {
	folder := memdir.New(t)
	for _, name := range []string{raftstore.IdentityFile, "raft.db"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := openRecord(folder, "c", "n1")
	if err == nil || !strings.Contains(err.Error(), "but no "+recordFile) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(folder); err != nil || len(entries) != 2 {
		t.Errorf("the folder holds %v, %v", entries, err)
	}
}
