package archtest

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// onlyPackage imports one package. Uses of all others stay without types.
type onlyPackage struct{ *types.Package }

func (p onlyPackage) Import(path string) (*types.Package, error) {
	if p.Package == nil || path != p.Path() {
		return nil, errors.ErrUnsupported
	}
	return p.Package, nil
}

// parseDirectory parses the production code of a package.
func parseDirectory(t *testing.T, set *token.FileSet, directory string) (files []*ast.File) {
	names, err := filepath.Glob(filepath.Join(root, directory, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no files: %v", directory, err)
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool {
		return strings.HasSuffix(name, "_test.go")
	}) {
		file, err := parser.ParseFile(set, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// isPlainData reports whether an object is a type, a field, or a named value of one of its types.
func isPlainData(object types.Object) bool {
	switch o := object.(type) {
	case *types.Var:
		return o.IsField()
	case *types.Const:
		_, isNamed := o.Type().(*types.Named)
		return isNamed
	}
	_, isType := object.(*types.TypeName)
	return isType
}

// logicOfStoreIn lists where a package uses a function, method, variable or limit of store.
func logicOfStoreIn(t *testing.T, directory string) (uses []string) {
	set := token.NewFileSet()
	config := types.Config{Importer: onlyPackage{}, Error: func(error) {}} // imports are missing
	product, _ := config.Check(module+"/store", set, parseDirectory(t, set, "store"), nil)
	config.Importer = onlyPackage{product}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	_, _ = config.Check(directory, set, parseDirectory(t, set, directory), info)
	for name, object := range info.Uses {
		if object.Pkg() == product && !isPlainData(object) {
			uses = append(uses, fmt.Sprintf("%s: %s", set.Position(name.Pos()), name))
		}
	}
	slices.Sort(uses)
	return uses
}

// A bug in code that both use would be on both sides of each comparison.
func TestModelSharesNoLogicWithStore(t *testing.T) {
	for _, use := range logicOfStoreIn(t, "internal/testkit/model") {
		t.Errorf("%s is logic of store: write the rule in the model", use)
	}
	ofAdapter := strings.Join(logicOfStoreIn(t, "internal/testkit/commitlog"), "\n")
	for _, name := range []string{"DecodeEntry", "Scan", "IdempotencyRowBytes"} {
		if !strings.Contains(ofAdapter, name) {
			t.Errorf("the check does not see that commitlog uses %s", name)
		}
	}
}
