//go:build integration

package faultfs

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
)

// TestDirectWriteIsDurableOnlyWithDSync: the journal of a node never calls fsync for its frames.
func TestDirectWriteIsDurableOnlyWithDSync(t *testing.T) {
	m := mounted(t)
	path := m.Directory + "/file"
	writeBlock := func(letter string, flag int) error {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|syscall.O_DIRECT|flag, 0o600)
		check(t, err)
		_, err = f.WriteString(strings.Repeat(letter, blockBytes))
		return errors.Join(err, f.Close())
	}
	check(t, writeBlock("a", syscall.O_DSYNC))
	check(t, syncAt(m.Directory))
	check(t, writeBlock("b", 0))
	for _, faults := range []Faults{{FailFsyncs: true}, {FailWrites: true}} {
		check(t, m.Set(faults))
		wantErrno(t, "a write with O_DSYNC", writeBlock("c", syscall.O_DSYNC), syscall.EIO)
	}
	cut(t, m, DropAll(), 1)
	wantTree(t, m.Directory, map[string]string{"file": strings.Repeat("a", blockBytes)})
}
