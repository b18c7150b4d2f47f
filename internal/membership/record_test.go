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
	directory := memdir.New(t)
	for _, name := range []string{raftstore.IdentityFile, "raft.db"} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := openRecord(Config{Directory: directory, Cluster: "c", Name: "n1"})
	if err == nil || !strings.Contains(err.Error(), "but no "+recordFile) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(directory); err != nil || len(entries) != 2 {
		t.Errorf("the directory holds %v, %v", entries, err)
	}
}

func TestDirectoryOfAVoterIsRefusedForANonVotingNode(t *testing.T) {
	cfg := Config{Directory: t.TempDir(), Cluster: "c", Name: "n1"}
	if _, err := openRecord(cfg); err != nil {
		t.Fatal(err)
	}
	cfg.NonVoting = true
	if _, err := openRecord(cfg); err == nil || !strings.Contains(err.Error(), "--non-voting=false") {
		t.Errorf("got %v", err)
	}
}
