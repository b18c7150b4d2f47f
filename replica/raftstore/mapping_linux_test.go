package raftstore

import (
	"os"
	"regexp"
	"testing"

	"github.com/hashicorp/raft"
)

// residentPart is how much of a mapped file is in the resident memory, as the kernel prints it.
func residentPart(t *testing.T, path string) string {
	t.Helper()
	mappings, err := os.ReadFile("/proc/self/smaps")
	must(t, err)
	found := regexp.MustCompile(regexp.QuoteMeta(path) + `\n(?s:.*?)\nRss: +(\d+ kB)`).FindSubmatch(mappings)
	if found == nil {
		t.Fatalf("%s is not mapped", path)
	}
	return string(found[1])
}

// It also fails if a new version of raft-boltdb keeps its database in another field.
func TestReleasedPagesAreMappedAgain(t *testing.T) {
	f := newUsedDirectory(t)
	s := f.mustOpen()
	for range 2 {
		var entry raft.Log
		must(t, s.Log.GetLog(7, &entry))
		if residentPart(t, f.file(logFile)) == "0 kB" {
			t.Fatal("no page is resident after a read")
		}
		s.ReleasePages()
		if left := residentPart(t, f.file(logFile)); left != "0 kB" {
			t.Fatalf("%s are still resident", left)
		}
	}
}
