package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/atomicfile"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// devFile records the numbers of shards and nodes of a dev data directory. It is the first file
// that is created in the directory.
const devFile = "dev.json"

type devSize struct {
	Shards int `json:"shards"` // when the cluster was created
	Nodes  int `json:"nodes"`
}

// claimDevDirectory checks that directory holds a dev cluster of the wanted size, or initializes
// the directory if it is empty or missing. The number of nodes may grow. Any other directory is
// refused and left unchanged. It also tries to make the directory private to this user; if that
// fails, each node reports it.
func claimDevDirectory(directory string, want devSize) error {
	if err := checkDevDirectory(directory, want); err != nil {
		return err
	}
	_ = raftstore.MakePrivate(directory)
	return nil
}

func checkDevDirectory(directory string, want devSize) error {
	path := filepath.Join(directory, devFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeDevDirectory(directory, want)
	}
	if err != nil {
		return fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode, or give another with --data",
			directory, err)
	}
	var have devSize
	if err := json.Unmarshal(raw, &have); err != nil {
		return fmt.Errorf("%s is corrupt: %w; give another directory with --data", path, err)
	}
	if have.Nodes == 0 {
		return fmt.Errorf("%s has an unknown format: give another directory with --data", path)
	}
	if have.Shards != want.Shards || have.Nodes > want.Nodes {
		return fmt.Errorf("data directory %s was made with --shards %d --nodes %d: start it with these, "+
			"or give another directory with --data; 'kvorum cluster split' makes more shards",
			directory, have.Shards, have.Nodes)
	}
	if have == want {
		return nil
	}
	return want.save(directory)
}

func (size devSize) save(directory string) error {
	raw, err := json.Marshal(size)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(directory, devFile), raw, 0o600); err != nil {
		return fmt.Errorf("data directory %s cannot be written: %w; give another with --data", directory, err)
	}
	return nil
}

func makeDevDirectory(directory string, size devSize) error {
	if err := raftstore.MakeDirectory(directory); err != nil {
		return fmt.Errorf("data directory %s cannot be made: %w; give another with --data", directory, err)
	}
	entries, err := os.ReadDir(directory)
	if err != nil {
		return fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode, or give another with --data",
			directory, err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && !atomicfile.IsTemporary(e.Name(), devFile) {
			return fmt.Errorf(
				"data directory %s holds %q but no %s: kvorum dev did not make it; give an empty directory with --data",
				directory, e.Name(), devFile)
		}
	}
	return size.save(directory)
}
