package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	module = "github.com/kvorum/kvorum"
	root   = "../.."
)

// source is one parsed Go file of this module.
type source struct {
	name  string   // relative to the root, with slashes
	text  []string // its lines
	files *token.FileSet
	tree  *ast.File
}

func (s source) directory() string { return path.Dir(s.name) }
func (s source) isTest() bool      { return strings.HasSuffix(s.name, "_test.go") }

// line returns a line of the file; the first is 1.
func (s source) line(number int) string { return s.text[number-1] }

// lineOf returns the number of the line that has a position.
func (s source) lineOf(p token.Pos) int { return s.files.Position(p).Line }

// violation gives the position of n; what says what is wrong and what to do instead.
func (s source) violation(n ast.Node, what string) string {
	return fmt.Sprintf("%s:%d: %s", s.name, s.files.Position(n.Pos()).Line, what)
}

// imports returns import path -> name in this file; "." and "_" as they stand.
func (s source) imports() map[string]string {
	names := map[string]string{}
	for _, i := range s.tree.Imports {
		p, err := strconv.Unquote(i.Path.Value)
		if err != nil {
			continue // the parser has refused it
		}
		switch {
		case i.Name != nil:
			names[p] = i.Name.Name
		default:
			names[p] = lastElement(p)
		}
	}
	return names
}

// lastElement is the package's name by convention: without a version, a "go-" or a ".v2".
func lastElement(p string) string {
	last := path.Base(p)
	if len(last) > 1 && last[0] == 'v' && strings.Trim(last[1:], "0123456789") == "" {
		last = path.Base(path.Dir(p))
	}
	return strings.TrimPrefix(last, "go-")
}

func parse(name string, content []byte) (source, error) {
	files := token.NewFileSet()
	tree, err := parser.ParseFile(files, name, content, parser.ParseComments)
	return source{
		name:  name,
		text:  strings.Split(string(content), "\n"),
		files: files,
		tree:  tree,
	}, err
}

// parseRepository parses all Go files of the root module and the client module, except those in
// testdata and hidden directories.
var parseRepository = sync.OnceValues(func() (all []source, err error) {
	err = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			base := d.Name()
			_, nested := os.Stat(filepath.Join(name, "go.mod"))
			isOtherModule := nested == nil && name != filepath.Join(root, "client")
			if name != root && (isOtherModule || base == "testdata" || base[0] == '.' || base[0] == '_') {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		content, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		s, err := parse(filepath.ToSlash(relative), content)
		all = append(all, s)
		return err
	})
	return all, err
})

// repository returns the files of the module. Tests share them, and must not change them.
func repository(t *testing.T) []source {
	t.Helper()
	all, err := parseRepository()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Fatalf("only %d files found: the rules would check nothing", len(all))
	}
	return all
}

// rule returns the violations that it finds in the files.
type rule func([]source) []string

// checkRepository runs a rule over the repository.
func checkRepository(t *testing.T, r rule) {
	t.Helper()
	for _, v := range r(repository(t)) {
		t.Error(v)
	}
}

// snippet is a file as some rule should see it.
type snippet struct {
	file, code string
	want       string // part of the one violation; "" for none
}

// checkSnippets applies the rule to each snippet alone.
func checkSnippets(t *testing.T, r rule, snippets map[string]snippet) {
	t.Helper()
	for name, c := range snippets {
		t.Run(name, func(t *testing.T) {
			t.Helper()
			s, err := parse(c.file, []byte(c.code))
			if err != nil {
				t.Fatal(err)
			}
			got := r([]source{s})
			switch {
			case c.want == "" && len(got) > 0:
				t.Errorf("violations in a correct file: %q", got)
			case c.want != "" && !slices.ContainsFunc(got, func(v string) bool { return strings.Contains(v, c.want) }):
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
