package wasm

import (
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Patch is a change to one version of a module. It is refused for any other version, so that
// somebody must review the patch when the module is upgraded.
type Patch struct {
	Module  string
	Version string
	// Replace maps the paths of existing files in the module to their new content. Files are
	// replaced before the Edits of any patch are applied.
	Replace map[string]string
	Files   map[string]string // path in the module -> content; the file must be new
	Edits   []Edit
}

// Edit replaces a text that occurs exactly once in a file.
type Edit struct{ File, Old, New string }

// replace writes the files in p.Replace. It runs for all patches before apply runs for any, so that
// edits operate on the replaced files.
func (p Patch) replace(directory string) error {
	for file, content := range p.Replace {
		name := filepath.Join(directory, file)
		if _, err := os.Stat(name); err != nil {
			return fmt.Errorf("patch %s: %w", p.Module, err)
		}
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			return fmt.Errorf("patch %s: %w", p.Module, err)
		}
	}
	return nil
}

// apply changes the copy of the module in directory.
func (p Patch) apply(directory string) error {
	for _, e := range p.Edits {
		name := filepath.Join(directory, e.File)
		b, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("patch %s: %w", p.Module, err)
		}
		if n := strings.Count(string(b), e.Old); n != 1 {
			return fmt.Errorf("patch %s: %s has %q %d times, want once", p.Module, e.File, e.Old, n)
		}
		if err := os.WriteFile(name, []byte(strings.Replace(string(b), e.Old, e.New, 1)), 0o644); err != nil {
			return fmt.Errorf("patch %s: %w", p.Module, err)
		}
	}
	for file, content := range p.Files {
		if err := writeNew(filepath.Join(directory, file), content); err != nil {
			return fmt.Errorf("patch %s: %w", p.Module, err)
		}
	}
	return nil
}

func writeNew(name, content string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if _, err := f.WriteString(content); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

// The files that are added to the modules end in .txt, so that they are not part of this module's
// own build.
//
//go:embed files
var files embed.FS

func ours(name string) string {
	b, err := files.ReadFile("files/" + name + ".txt")
	if err != nil {
		panic(err) // cannot happen: the files are embedded
	}
	return string(b)
}

// LogPatches returns the patches that make raft-boltdb compile and work on wasip1. bbolt keeps a
// copy of its file on the heap instead of mapping it. The old boltdb/bolt, which is imported but
// not used, gets stubs that fail.
func LogPatches() []Patch {
	const notWasip1 = " && !wasip1\n"
	return []Patch{{
		Module:  "go.etcd.io/bbolt",
		Version: "v1.5.0",
		Files: map[string]string{
			"bolt_wasip1.go":               ours("bbolt/bolt_wasip1.go"),
			"internal/common/bolt_wasm.go": ours("bbolt/common_bolt_wasm.go"),
		},
		Edits: []Edit{
			{"bolt_unix.go", "!solaris && !aix && !android\n", "!solaris && !aix && !android" + notWasip1},
			{"mlock_unix.go", "//go:build !windows\n", "//go:build !windows" + notWasip1},
			// A wasm page has 64 KiB, but a simulated node should write, and tear, pages of the
			// same size as a real server.
			{"internal/common/types.go", "var DefaultPageSize = os.Getpagesize()", "var DefaultPageSize = 4096"},
			{"internal/common/types.go", "\t\"os\"\n", ""},
		},
	}, {
		Module:  "github.com/boltdb/bolt",
		Version: "v1.3.1",
		Files: map[string]string{
			// This version predates Go modules, so it has no go.mod.
			"go.mod":         "module github.com/boltdb/bolt\n\ngo 1.16\n",
			"bolt_wasm.go":   ours("boltdb/bolt_wasm.go"),
			"bolt_wasip1.go": ours("boltdb/bolt_wasip1.go"),
		},
		Edits: []Edit{
			{"bolt_unix.go", "// +build !windows,!plan9,!solaris\n", "// +build !windows,!plan9,!solaris,!wasip1\n"},
		},
	}}
}
