package raftstore

import (
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// TestLogFileThatIsCutWhileOpen: a read of the missing part is a SIGBUS, as a read error is.
func TestLogFileThatIsCutWhileOpen(t *testing.T) {
	for name, use := range map[string]func(*Store) error{
		"read": func(s *Store) error { return s.Log.GetLog(10, new(raft.Log)) },
		"write": func(s *Store) error {
			return s.Log.StoreLog(&raft.Log{Index: 31, Term: 2, Data: make([]byte, 64<<10)})
		},
		"delete": func(s *Store) error { return s.Log.DeleteRange(1, 10) },
		"shrink": func(s *Store) error { return s.Shrink(t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newUsedDirectory(t)
			s := f.mustOpen()
			must(t, os.Truncate(f.file(logFile), 2*int64(os.Getpagesize())))
			if use(s) == nil {
				t.Error("there is no error")
			}
			err := s.Damage()
			if err == nil || !strings.HasSuffix(err.Error(), "the file is damaged): "+RestartAdvice) {
				t.Errorf("the damage is %v", err)
			}
		})
	}
}
