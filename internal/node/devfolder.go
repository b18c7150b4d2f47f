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

// devFile remembers what a dev data folder was made with. It is the first file in the folder.
const devFile = "dev.json"

type devSize struct {
	Shards int `json:"shards"` // when the cluster was created
	Nodes  int `json:"nodes"`
}

// claimDevFolder checks that the folder holds a cluster of the size want, or makes an empty or
// missing one so. More nodes than before may join. It changes no other folder. Other users of the
// machine have no access to it afterwards; where that is not possible each node says so.
func claimDevFolder(folder string, want devSize) error {
	if err := checkDevFolder(folder, want); err != nil {
		return err
	}
	_ = raftstore.MakePrivate(folder)
	return nil
}

func checkDevFolder(folder string, want devSize) error {
	path := filepath.Join(folder, devFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeDevFolder(folder, want)
	}
	if err != nil {
		return fmt.Errorf("data folder %s cannot be read: %w; check its owner and mode, or give another with --data", folder, err)
	}
	var have devSize
	if err := json.Unmarshal(raw, &have); err != nil {
		return fmt.Errorf("%s is corrupt: %w; give another folder with --data", path, err)
	}
	if have.Nodes == 0 {
		return fmt.Errorf("%s has an unknown format: give another folder with --data", path)
	}
	if have.Shards != want.Shards || have.Nodes > want.Nodes {
		return fmt.Errorf("data folder %s was made with --shards %d --nodes %d: start it with these, or give another folder with --data; 'kvorum cluster split' makes more shards", folder, have.Shards, have.Nodes)
	}
	if have == want {
		return nil
	}
	return want.save(folder)
}

func (size devSize) save(folder string) error {
	raw, err := json.Marshal(size)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(folder, devFile), raw, 0o600); err != nil {
		return fmt.Errorf("data folder %s cannot be written: %w; give another with --data", folder, err)
	}
	return nil
}

func makeDevFolder(folder string, size devSize) error {
	if err := raftstore.MakeFolder(folder); err != nil {
		return fmt.Errorf("data folder %s cannot be made: %w; give another with --data", folder, err)
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return fmt.Errorf("data folder %s cannot be read: %w; check its owner and mode, or give another with --data", folder, err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && !atomicfile.IsTemporary(e.Name(), devFile) {
			return fmt.Errorf("data folder %s holds %q but no %s: kvorum dev did not make it; give an empty folder with --data", folder, e.Name(), devFile)
		}
	}
	return size.save(folder)
}
