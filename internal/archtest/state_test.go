package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// readOnlyTables are the package variables that are neither sentinel nor constant in form, each
// with the reason why it may be one. That nobody writes to them is checked too.
func readOnlyTables() map[string]string {
	return map[string]string{
		"internal/network.keepAlive":  "a struct constant: Go has none",
		"internal/httpserver.started": "a moment that times are counted from, and that never changes",
		"client/wire.batchFields": "the names of a batch line's fields, " +
			"looked through for each line",
		"client/wire.notPlain": "looked up for each byte of a batch",
		"client/wire.Codes": "the table of problem codes, shared by server, " +
			"client and checker",
		"internal/console.files":                      "embedded files",
		"client/wire.openAPI":                         "the embedded OpenAPI file",
		"internal/httpapi.octetStream":                "a header value that many replies share",
		"internal/httpapi.plainText":                  "a header value that many replies share",
		"internal/httpapi.zeroLength":                 "a header value that many replies share",
		"internal/httpapi.trueValue":                  "a header value that many replies share",
		"internal/httpapi.applied":                    "header values that many replies share",
		"replica/raftstore.castagnoli":                "a CRC table",
		"replica/raftstore.keyTerm":                   "a byte string constant: Go has none",
		"replica/raftstore.keyHardState":              "a byte string constant: Go has none",
		"replica/raftstore.keyVoteTerm":               "a byte string constant: Go has none",
		"replica/raftstore.keyVoteCandidate":          "a byte string constant: Go has none",
		"internal/httpapi.noStore":                    "a header value that all replies share",
		"internal/httpapi.noSniff":                    "a header value that all replies share",
		"internal/httpapi.connectionClose":            "a header value that many replies share",
		"internal/kv.ErrNoTable":                      "a sentinel of another make",
		"internal/kv.ErrNoCluster":                    "a sentinel of another make",
		"replica.errNoTable":                          "a sentinel of another make",
		"shardrouter.retryableCodes":                  "a list of problem codes",
		"cmd/kvorum.builtFrom":                        "set by the linker",
		"cmd/kvorum.completionScripts":                "embedded files",
		"cmd/kvorum.otherCommands":                    "a table of words",
		"cmd/kvorum.otherFlags":                       "a table of words",
		"cmd/kvorum.misplacedFlags":                   "a table of words",
		"linearizability.reportTemplate":              "an embedded file",
		"internal/testkit/wasmbuild/wasm.files":       "embedded files",
		"internal/testkit/traceviewer.pageFiles":      "embedded files",
		"linearizability/transactions.reportTemplate": "an embedded file",
	}
}

// variable is one package-level variable of production code.
type variable struct {
	source source
	ident  *ast.Ident
	value  ast.Expr // nil if there is none
}

func (v variable) name() string { return v.source.directory() + "." + v.ident.Name }

func variables(all []source) (found []variable) {
	for _, s := range all {
		if s.isTest() {
			continue
		}
		for _, d := range s.tree.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.VAR {
				continue
			}
			for _, spec := range g.Specs {
				spec := spec.(*ast.ValueSpec)
				for i, ident := range spec.Names {
					v := variable{source: s, ident: ident}
					if i < len(spec.Values) {
						v.value = spec.Values[i]
					}
					if ident.Name != "_" {
						found = append(found, v)
					}
				}
			}
		}
	}
	return found
}

// sentinel: is the value an error or expression that is made once and compared or used, never
// changed.
func sentinel(value ast.Expr) bool {
	call, ok := value.(*ast.CallExpr)
	if !ok {
		return false
	}
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := f.X.(*ast.Ident)
	return ok && slices.Contains([]string{"errors.New", "fmt.Errorf", "regexp.MustCompile"}, pkg.Name+"."+f.Sel.Name)
}

// checkSharedState: ten nodes live in one process, so nothing may be kept in package variables.
func checkSharedState(all []source) (violations []string) {
	tables := readOnlyTables()
	readOnly := map[string]bool{} // directory.name of all package variables that are allowed
	for _, v := range variables(all) {
		if _, listed := tables[v.name()]; listed || sentinel(v.value) {
			readOnly[v.name()] = true
			continue
		}
		violations = append(violations, v.source.violation(v.ident, fmt.Sprintf("package variable %s: keep state in "+
			"a struct; a table that is never written goes into readOnlyTables() with its reason", v.ident.Name)))
	}
	for _, s := range all {
		if !s.isTest() {
			violations = append(violations, writes(s, readOnly)...)
		}
	}
	return violations
}

// writes finds assignments to package variables of s's directory, to their elements and fields, and
// pointers taken of them.
func writes(s source, readOnly map[string]bool) (violations []string) {
	own := map[any]bool{} // the declarations at the file's top level
	for _, d := range s.tree.Decls {
		if g, ok := d.(*ast.GenDecl); ok {
			for _, spec := range g.Specs {
				own[spec] = true
			}
		}
	}
	check := func(n ast.Node, e ast.Expr) {
		if name := rootOf(e, own); name != "" && readOnly[s.directory()+"."+name] {
			violations = append(violations, s.violation(n, "package variable "+name+" is written to"))
		}
	}
	ast.Inspect(s.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if n.Tok != token.DEFINE {
				for _, e := range n.Lhs {
					check(n, e)
				}
			}
		case *ast.IncDecStmt:
			check(n, n.X)
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				check(n, n.X)
			}
		case *ast.CallExpr:
			f, ok := n.Fun.(*ast.Ident)
			if ok && slices.Contains([]string{"delete", "clear"}, f.Name) && len(n.Args) > 0 {
				check(n, n.Args[0])
			}
		}
		return true
	})
	return violations
}

// rootOf is the package variable at the left end of a.b[c].d, or "" when it is a local one.
func rootOf(e ast.Expr, own map[any]bool) string {
	for {
		switch x := e.(type) {
		case *ast.SelectorExpr:
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		case *ast.Ident:
			if x.Obj == nil || own[x.Obj.Decl] { // nil: declared in another file of the package
				return x.Name
			}
			return ""
		default:
			return ""
		}
	}
}

func TestNoSharedState(t *testing.T) { checkRepository(t, checkSharedState) }

// TestReadOnlyTablesAreInUse keeps the list short.
func TestReadOnlyTablesAreInUse(t *testing.T) {
	there := map[string]bool{}
	for _, v := range variables(repository(t)) {
		there[v.name()] = true
	}
	for name := range readOnlyTables() {
		if !there[name] {
			t.Errorf("readOnlyTables() lists %s, which is not there", name)
		}
	}
}

func TestSharedStateIsReported(t *testing.T) {
	checkSnippets(t, checkSharedState, map[string]snippet{
		"counter": {"internal/node/a.go", `package node; var count int`, "package variable count"},
		"map":     {"internal/node/a.go", `package node; var cache = map[string]int{}`, "package variable cache"},
		"mutex in group": {
			"internal/node/a.go",
			"package node\nimport \"sync\"\nvar (\n\tmu sync.Mutex\n)",
			"a.go:4: package variable mu",
		},
		"second of two": {
			"internal/node/a.go",
			`package node; import "errors"; var errA, state = errors.New("a"), 1`,
			"package variable state",
		},
		"sentinel":   {"internal/node/a.go", `package node; import "errors"; var errA = errors.New("a")`, ""},
		"expression": {"internal/node/a.go", `package node; import "regexp"; var word = regexp.MustCompile("a")`, ""},
		"assertion":  {"internal/node/a.go", `package node; var _ error = (*e)(nil); type e struct{ error }`, ""},
		"listed":     {"client/wire/a.go", `package wire; var Codes = map[string]int{}`, ""},
		"listed, written": {
			"client/wire/a.go",
			`package wire; var Codes = map[string]int{}; func f() { Codes["a"] = 1 }`,
			"Codes is written to",
		},
		"listed, deleted": {
			"client/wire/a.go",
			`package wire; var Codes = map[string]int{}; func f() { delete(Codes, "a") }`,
			"Codes is written to",
		},
		"field written": {
			"internal/network/a.go",
			`package network; var keepAlive struct{ A int }; func f() { keepAlive.A++ }`,
			"keepAlive is written to",
		},
		"pointer taken": {
			"internal/network/a.go",
			`package network; var keepAlive struct{ A int }; func f() { g(&keepAlive) }; func g(any) {}`,
			"keepAlive is written to",
		},
		"sentinel moved": {
			"internal/node/a.go",
			`package node; import "errors"; var errA = errors.New("a"); func f() { errA = nil }`,
			"errA is written to",
		},
		"local": {"internal/node/a.go", `package node; func f() { var n int; n++ }`, ""},
		"shadowed": {
			"client/wire/a.go",
			`package wire; var Codes = map[string]int{}; func f(Codes map[string]int) { Codes["a"] = 1 }`,
			"",
		},
		"shadowed by var": {
			"client/wire/a.go",
			`package wire; var Codes = map[string]int{}; func f() { var Codes map[string]int; Codes["a"] = 1 }`,
			"",
		},
		"tests": {"internal/node/a_test.go", `package node; var update bool`, ""},
	})
}
