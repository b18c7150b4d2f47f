package patch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Tree finds the files that a patch can change: those of the project and of the modules that it is
// built from.
type Tree struct {
	root    string
	modules []Module
}

// Module is a dependency in the version that go.mod requires.
type Module struct{ Path, Version, Dir string }

// OpenTree lists the modules of the project in the directory root. The go command downloads missing
// modules.
func OpenTree(ctx context.Context, root string) (*Tree, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("patch: %w", err)
	}
	// go list -m would not download missing modules
	cmd := exec.CommandContext(ctx, "go", "list", "-e", "-deps", "-json=Module", "./...")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly")
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return nil, fmt.Errorf("patch: list the modules of %s: %w\n%s", root, err, exit.Stderr)
	} else if err != nil {
		return nil, fmt.Errorf("patch: list the modules of %s: %w", root, err)
	}
	t := &Tree{root: root}
	for d := json.NewDecoder(strings.NewReader(string(out))); d.More(); {
		var p struct { // a package; packages of the standard library have no module
			Module *struct {
				Module
				Main bool
			}
		}
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("patch: list the modules of %s: %w", root, err)
		}
		// The client module lies inside the project, so patches name its files by relative paths.
		isDependency := p.Module != nil && !p.Module.Main &&
			!strings.HasPrefix(p.Module.Dir, root+string(filepath.Separator))
		if isDependency && !slices.Contains(t.modules, p.Module.Module) {
			t.modules = append(t.modules, p.Module.Module)
		}
	}
	return t, nil
}

// place is the location on disk of a file that a patch names.
type place struct {
	module *Module // nil: the project
	file   string  // relative to the project or module
	path   string  // absolute path
}

// place locates the file with the given name. The file belongs to the module with the longest path
// that is a prefix of name or, if there is none, to the project.
func (t *Tree) place(name string) (place, error) {
	var found *Module
	for i, m := range t.modules {
		if strings.HasPrefix(name, m.Path+"/") && (found == nil || len(m.Path) > len(found.Path)) {
			found = &t.modules[i]
		}
	}
	if found == nil {
		if base := path.Base(name); base == "go.mod" || base == "go.sum" {
			return place{}, fmt.Errorf("patch: %s cannot be patched: which modules are used is not changed by a patch",
				name)
		}
		return place{file: name, path: filepath.Join(t.root, filepath.FromSlash(name))}, nil
	}
	file := strings.TrimPrefix(name, found.Path+"/")
	return place{found, file, filepath.Join(found.Dir, filepath.FromSlash(file))}, nil
}

// Change is one file before and after a patch.
type Change struct {
	Name           string  // as in the patch, without a/ and b/
	Module         *Module // nil: a file of the project
	File           string  // path in the module or project, with slashes
	Before, After  string  // texts
	Added, Deleted bool

	path string
}

// Apply returns the changes that p makes to the files of the tree. It writes nothing.
func (t *Tree) Apply(p *Patch) ([]Change, error) {
	var changes []Change
	for _, f := range p.files {
		at, err := t.place(f.name)
		if err != nil {
			return nil, err
		}
		content, err := os.ReadFile(at.path)
		before := string(content)
		missing := errors.Is(err, fs.ErrNotExist)
		switch {
		case f.added && err == nil:
			return nil, fmt.Errorf("patch: %s is to be added, but is there", f.name)
		case !f.added && missing && at.module == nil:
			return nil, fmt.Errorf("patch: %s is no file of this project, nor of a module in its go.mod (these are "+
				"named by import path, without a version)", f.name)
		case !f.added && missing:
			return nil, fmt.Errorf("patch: %s is no file of module %s %s", f.name, at.module.Path, at.module.Version)
		case err != nil && !missing:
			return nil, fmt.Errorf("patch: %w", err)
		}
		after, err := f.apply(before)
		if err != nil {
			return nil, err
		}
		if f.deleted && after != "" {
			return nil, fmt.Errorf("patch: %s is to be deleted, but the patch leaves lines of it", f.name)
		}
		changes = append(changes, Change{
			Name:    f.name,
			Module:  at.module,
			File:    at.file,
			Before:  before,
			After:   after,
			Added:   f.added,
			Deleted: f.deleted,
			path:    at.path,
		})
	}
	return changes, nil
}

// Changes parses a patch and applies it.
func (t *Tree) Changes(text string) ([]Change, error) {
	p, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return t.Apply(p)
}
