package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

const toolchain = "go1.26.8"

// maxColumns is the width of a comment on a line of its own, with a tab as 4 columns. Tables and
// examples, which are indented with a tab, may be wider.
const maxColumns = 100

func checkCommentWidth(all []source) (violations []string) {
	for _, s := range all {
		for _, group := range s.tree.Comments {
			for _, c := range group.List {
				at := s.files.Position(c.Pos())
				tabs := at.Column - 1 // gofmt indents with tabs, so a line without code has only these before
				width := 4*tabs + utf8.RuneCountInString(c.Text)
				alone := strings.Trim(s.line(at.Line)[:tabs], "\t") == ""
				oneWord := !strings.Contains(strings.TrimPrefix(c.Text, "// "), " ") // such as an address
				if alone && width > maxColumns && !oneWord && !strings.HasPrefix(c.Text, "//go:") &&
					!strings.HasPrefix(c.Text, "//\t") && !strings.HasPrefix(c.Text, "/*") {
					violations = append(violations,
						s.violation(c, fmt.Sprintf("a comment of %d columns: wrap it at %d", width, maxColumns)))
				}
			}
		}
	}
	return violations
}

func TestCommentsAreWrapped(t *testing.T) { checkRepository(t, checkCommentWidth) }

func TestWideCommentsAreReported(t *testing.T) {
	text := func(width int) string { return "// " + strings.Repeat("a ", (width-3)/2-1) + "bc"[:2-width%2] }
	checkSnippets(t, checkCommentWidth, map[string]snippet{
		"too wide": {
			"internal/node/a.go", "package node\n\n" + text(102) + "\nvar a int", "internal/node/a.go:3: a comment of",
		},
		"just fits":   {"internal/node/a.go", "package node\n\n" + text(100) + "\nvar a int", ""},
		"indented":    {"internal/node/a.go", "package node\n\nfunc f() {\n\t" + text(100) + "\n}", "wrap it at 100"},
		"behind code": {"internal/node/a.go", "package node\n\nvar a int " + text(100), ""},
		"a table":     {"internal/node/a.go", "package node\n\n//\t" + strings.Repeat("a ", 100) + "\nvar a int", ""},
		"an address": {
			"internal/node/a.go",
			"package node\n\n// https://example.org/" + strings.Repeat("a", 100) + "\nvar a int",
			"",
		},
	})
}

// allowedSleep is a file that may sleep in so many places, and why.
type allowedSleep struct {
	times  int
	reason string
}

func allowedSleeps() map[string]allowedSleep {
	return map[string]allowedSleep{
		"internal/node/dev_test.go":        {1, "polls a condition over HTTP, at most 30 s"},
		"jepsen-lite/proxy_leader_test.go": {1, "polls who leads, until the context ends"},
		"internal/httpapi/harness_test.go": {2, "polls conditions until a deadline"},
		"replica/controller/bench_test.go": {1, "paces writers in virtual time"},
		"replica/controller/random_clients_test.go": {
			2, "delays calls and polls conditions, in virtual time",
		},
		"replica/controller/random_faults_test.go": {
			1, "lets a fault last, in virtual time",
		},
		"internal/httpserver/http2_test.go": {
			2, "polls conditions until a deadline; a handler is silent for longer than a timeout",
		},
		"jepsen-lite/clients_faults_test.go": {
			1, "an endpoint is silent for longer than the timeout of a client in another process",
		},
	}
}

// checkSleeps: a test that sleeps is slow when it is right and flaky when it is not. Under synctest
// time is virtual, and sleeping takes none.
func checkSleeps(all []source) (violations []string) {
	for _, s := range all {
		if (!s.isTest() && !within(s.directory(), "jepsen-lite")) || hasVirtualTime(s) {
			continue
		}
		allowed := allowedSleeps()[s.name].times
		timeName := s.imports()["time"]
		limits := map[ast.Node]bool{} // cases of a select, which bound how long it waits for others
		ast.Inspect(s.tree, func(n ast.Node) bool {
			if clause, ok := n.(*ast.CommClause); ok {
				limits[clause.Comm] = true
			}
			if sleeps(n, timeName) && !limits[n] {
				if allowed--; allowed < 0 {
					violations = append(violations, s.violation(n,
						"time.Sleep in a test: wait for the condition, or list it in allowedSleeps() with the reason"))
				}
			}
			return true
		})
		if allowed > 0 {
			violations = append(violations,
				fmt.Sprintf("%s sleeps less often than allowedSleeps() says: shorten the list", s.name))
		}
	}
	return violations
}

func hasVirtualTime(s source) bool {
	return strings.Contains(strings.Join(s.text, ""), "inVirtualTime(") || s.imports()["testing/synctest"] != "" ||
		s.imports()[module+"/internal/testkit/memnet"] != ""
}

// sleeps reports whether n is time.Sleep or the statement <-time.After(d), which is the same.
func sleeps(n ast.Node, timeName string) bool {
	isTime := func(e ast.Expr, function string) bool {
		x, ok := e.(*ast.SelectorExpr)
		if !ok || x.Sel.Name != function {
			return false
		}
		p, ok := x.X.(*ast.Ident)
		return ok && p.Name == timeName
	}
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return isTime(n, "Sleep")
	case *ast.ExprStmt:
		receive, ok := n.X.(*ast.UnaryExpr)
		if !ok || receive.Op != token.ARROW {
			return false
		}
		call, ok := receive.X.(*ast.CallExpr)
		return ok && isTime(call.Fun, "After")
	}
	return false
}

func TestTestsDoNotSleep(t *testing.T) {
	checkRepository(t, checkSleeps)
	for name := range allowedSleeps() {
		if _, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Errorf("allowedSleeps() lists %s: %v", name, err)
		}
	}
}

func TestSleepIsReported(t *testing.T) {
	checkSnippets(t, checkSleeps, map[string]snippet{
		"sleep": {
			"internal/node/a_test.go",
			`package node; import "time"; func f() { time.Sleep(1) }`,
			"time.Sleep in a test",
		},
		"renamed": {
			"internal/node/a_test.go",
			`package node; import clock "time"; func f() { clock.Sleep(1) }`,
			"time.Sleep in a test",
		},
		"as a value": {
			"internal/node/a_test.go", `package node; import "time"; var pause = time.Sleep`, "time.Sleep in a test",
		},
		"harness": {
			"jepsen-lite/internal/cluster/a.go",
			`package cluster; import "time"; func f() { time.Sleep(1) }`,
			"time.Sleep in a test",
		},
		"once more": {
			"internal/node/dev_test.go",
			`package node; import "time"; func f() { time.Sleep(1); time.Sleep(2) }`,
			"time.Sleep in a test",
		},
		"not needed": {"internal/node/dev_test.go", `package node`, "shorten the list"},
		"listed":     {"internal/node/dev_test.go", `package node; import "time"; func f() { time.Sleep(1) }`, ""},
		"timer": {
			"internal/node/a_test.go",
			`package node; import "time"; func f() { <-time.After(1) }`,
			"time.Sleep in a test",
		},
		"time limit": {
			"internal/node/a_test.go",
			`package node; import "time"; func f(c chan int) { select { case <-c: case <-time.After(1): } }`,
			"",
		},
		"synctest": {
			"internal/node/a_test.go",
			`package node; import ("time"; _ "testing/synctest"); func f() { time.Sleep(1) }`,
			"",
		},
		"production": {"internal/node/a.go", `package node; import "time"; func f() { time.Sleep(1) }`, ""},
	})
}

// checkGoMod checks the text of go.mod.
func checkGoMod(mod string) (violations []string) {
	lines := strings.Split(mod, "\n")
	has := func(want string) bool {
		for _, l := range lines {
			if strings.TrimSpace(l) == want {
				return true
			}
		}
		return false
	}
	if !has("toolchain " + toolchain) {
		violations = append(violations, "go.mod does not pin the toolchain: toolchain "+toolchain)
	}
	if strings.Contains(strings.Replace(mod, module+"/client => ./client", "", 1), "=>") {
		violations = append(violations,
			"go.mod replaces a module other than the client: users would get other code than we test")
	}
	bbolt := regexp.MustCompile(`go\.etcd\.io/bbolt v1\.(\d+)\.(\d+)`).FindStringSubmatch(mod)
	if bbolt == nil || (len(bbolt[1]) == 1 && bbolt[1]+"."+bbolt[2] < "4.3") {
		violations = append(violations,
			"go.mod must require bbolt v1.4.3 or later: what raft-boltdb asks for has known defects")
	}
	return violations
}

func TestGoModPinsVersions(t *testing.T) {
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range checkGoMod(string(mod)) {
		t.Error(v)
	}
	if _, err := os.Stat(filepath.Join(root, "vendor")); err == nil {
		t.Error("there is a vendor directory: modules come from the module cache")
	}
}

func TestMissingPinsAreReported(t *testing.T) {
	const good = "module x\n\ntoolchain go1.26.8\n\nrequire go.etcd.io/bbolt v1.5.0\n"
	if got := checkGoMod(good); len(got) > 0 {
		t.Errorf("a correct go.mod is reported: %q", got)
	}
	for _, c := range []struct{ old, new, want string }{
		{"go1.26.8", "go1.26.7", "pin the toolchain"},
		{"toolchain go1.26.8\n", "", "pin the toolchain"},
		{"v1.5.0", "v1.5.0\n\nreplace a => b", "replaces a module"},
		{"v1.5.0", "v1.3.5", "v1.4.3 or later"},
		{"v1.5.0", "v1.4.2", "v1.4.3 or later"},
	} {
		got := checkGoMod(strings.Replace(good, c.old, c.new, 1))
		if len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%q: got %q, want %q", c.new, got, c.want)
		}
	}
}
