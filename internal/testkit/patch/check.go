package patch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Checker checks whether changed files still compile, by checking the types of their packages. This
// takes milliseconds instead of many seconds for a build. It checks the code for this computer, not
// for wasip1, and it does not check packages that use a changed one. It is not safe for concurrent
// use.
type Checker struct {
	packages map[string]*listed // by directory
	exports  map[string]string  // import path -> file of export data
	set      *token.FileSet
	importer types.Importer // caches the packages that it has read
}

// listed is the output of go list for one package.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// OpenChecker loads packages, such as ./replica/..., and all their dependencies. The go command
// compiles those that are not in its cache.
func (t *Tree) OpenChecker(ctx context.Context, packages ...string) (*Checker, error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{
		"list", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export",
	}, packages...)...)
	cmd.Dir = t.root
	cmd.Env = append(os.Environ(), "GOWORK=off")
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return nil, fmt.Errorf("patch: list the packages of %v: %w\n%s", packages, err, exit.Stderr)
	} else if err != nil {
		return nil, fmt.Errorf("patch: list the packages of %v: %w", packages, err)
	}
	c := &Checker{packages: map[string]*listed{}, exports: map[string]string{}, set: token.NewFileSet()}
	c.importer = importer.ForCompiler(c.set, "gc", c.open)
	for d := json.NewDecoder(strings.NewReader(string(out))); d.More(); {
		p := &listed{}
		if err := d.Decode(p); err != nil {
			return nil, fmt.Errorf("patch: list the packages of %v: %w", packages, err)
		}
		c.packages[p.Dir], c.exports[p.ImportPath] = p, p.Export
	}
	return c, nil
}

// Check checks the packages of the changed files. It returns the first compiler error, or an error
// if a changed file does not belong to any loaded package.
func (c *Checker) Check(changes []Change) error {
	byDirectory := map[string]map[string]Change{}
	for _, ch := range changes {
		directory := filepath.Dir(ch.path)
		if byDirectory[directory] == nil {
			byDirectory[directory] = map[string]Change{}
		}
		byDirectory[directory][filepath.Base(ch.path)] = ch
	}
	for _, ch := range changes { // in the order of the changes
		directory := filepath.Dir(ch.path)
		if err := c.check(directory, byDirectory[directory]); err != nil {
			return err
		}
		delete(byDirectory, directory)
	}
	return nil
}

func (c *Checker) check(directory string, changed map[string]Change) error {
	if changed == nil {
		return nil // this package was already checked
	}
	p := c.packages[directory]
	if p == nil {
		return fmt.Errorf("patch: no package that is looked at is in %s", directory)
	}
	var files []*ast.File
	add := func(name string, source any) error {
		f, err := parser.ParseFile(c.set, filepath.Join(directory, name), source, parser.SkipObjectResolution)
		files = append(files, f)
		return err
	}
	for _, name := range p.GoFiles {
		var source any // nil: read the file
		ch, touched := changed[name]
		delete(changed, name)
		switch {
		case touched && ch.Deleted:
			continue
		case touched:
			source = ch.After
		}
		if err := add(name, source); err != nil {
			return err
		}
	}
	for name, ch := range changed {
		if !ch.Added {
			return fmt.Errorf("patch: %s is no part of this build of its package", ch.Name)
		}
		if err := add(name, ch.After); err != nil {
			return err
		}
	}
	config := types.Config{Importer: c.importer}
	_, err := config.Check(p.ImportPath, c.set, files, nil)
	return err
}

func (c *Checker) open(path string) (io.ReadCloser, error) {
	if c.exports[path] == "" {
		return nil, fmt.Errorf("package %s is used by none of the packages yet", path)
	}
	return os.Open(c.exports[path])
}
