package mutants

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/patch"
)

// Directory holds the project's mutants. It is relative to the root of the project.
const Directory = "sim/mutants"

// Mutant is one patch.
type Mutant struct {
	Name     string // name of its file, without directory and .patch
	Path     string // path of the patch file
	Patch    string // a unified diff that package patch reads
	Breaks   string // the promise that it breaks
	Class    string // raft, disk, read, outcome or store
	KilledBy string // the name of a Go test, the path of a schedule in the project, or ""
	Harmless bool   // the patch introduces no bug, so no check may fail with it
}

// Read returns the patches in the directories and below them, sorted by name. It is an error if one
// is malformed, or if two have the same name.
func Read(directories ...string) (list []Mutant, err error) {
	add := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".patch" {
			return err
		}
		m, err := readFile(path)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if slices.ContainsFunc(list, func(other Mutant) bool { return other.Name == m.Name }) {
			return fmt.Errorf("%s: another mutant has the same name", path)
		}
		list = append(list, m)
		return nil
	}
	for _, directory := range directories {
		if err := filepath.WalkDir(directory, add); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(list, func(a, b Mutant) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

func readFile(path string) (Mutant, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Mutant{}, err
	}
	p, err := patch.Parse(text)
	if err != nil {
		return Mutant{}, err
	}
	return Mutant{
		Name: strings.TrimSuffix(filepath.Base(path), ".patch"), Path: path, Patch: string(text),
		Breaks: p.Comment("breaks"), Class: p.Comment("class"), KilledBy: p.Comment("killed-by"),
		Harmless: filepath.Base(filepath.Dir(path)) == "harmless",
	}, nil
}

// RandomTests names the random tests of components. Like the seeds of the simulator, they are not
// written for any particular bug.
func RandomTests() []string {
	return []string{
		"TestRandomShard", "TestRandomRouters", "TestRandomClient",
		"TestJournalAgainstModel", "TestMachineAgainstModel",
	}
}

var testFunction = regexp.MustCompile(`\nfunc (Test\w+)\(`)

// Tests maps the name of each Go test below root to the directories that contain a test of that
// name.
func Tests(root string) (map[string][]string, error) {
	directories := map[string][]string{}
	return directories, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, match := range testFunction.FindAllStringSubmatch(string(text), -1) {
			directories[match[1]] = append(directories[match[1]], filepath.Dir(path))
		}
		return err
	})
}
