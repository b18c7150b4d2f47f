package raftstore

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A close mark is an empty file which records that the replica was closed cleanly, so that raft.db
// contains its whole log. The file's name ends with the journal's position at that time. The next
// start deletes the file, which works even on a full disk.
const closeMarkPrefix = "closed-at-"

// readCloseMark returns the journal position from the close mark in a replica's directory, or 0 if
// there is no close mark.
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

// writeCloseMark creates a close mark. It does not sync, because losing the mark does no harm.
func writeCloseMark(directory string, position uint64) error {
	return os.WriteFile(closeMarkPath(directory, position), nil, 0o600)
}
