package raftstore

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A close mark is an empty file that says: this replica was closed cleanly, so raft.db has its
// whole log. Its name ends with the journal's position at that time. A start removes it, which
// needs no space on a full disk.
const closeMarkPrefix = "closed-at-"

// readCloseMark returns the position in the mark of a replica's directory; 0 if there is none.
func readCloseMark(directory string) (position uint64, err error) {
	entries, err := os.ReadDir(directory)
	for _, entry := range entries {
		if number, ok := strings.CutPrefix(entry.Name(), closeMarkPrefix); ok {
			position, _ = strconv.ParseUint(number, 10, 64)
		}
	}
	return position, err
}

func closeMarkPath(directory string, position uint64) string {
	return filepath.Join(directory, fmt.Sprint(closeMarkPrefix, position))
}

// writeCloseMark does not sync: a mark that is lost does no harm.
func writeCloseMark(directory string, position uint64) error {
	return os.WriteFile(closeMarkPath(directory, position), nil, 0o600)
}
