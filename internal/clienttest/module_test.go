package clienttest

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/kvorumtest"
)

const moduleDirectory = "../../client"

// run runs a program in a directory and returns its output.
func run(t *testing.T, directory, program string, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Dir = directory
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return string(output)
}

// dependOnModule makes go test repeat the calling test when a file of the client module changes.
// The test cache knows only the files that the test process itself has looked at.
func dependOnModule(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir(moduleDirectory, func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			_, err = os.Stat(name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestClientModule runs the tests of the client module, which go test ./... would leave out.
func TestClientModule(t *testing.T) {
	dependOnModule(t)
	t.Log(run(t, moduleDirectory, "go", "test", "./..."))
}

// TestExamples runs each example of the client module against an empty node.
func TestExamples(t *testing.T) {
	dependOnModule(t)
	for _, directory := range packagesWithExamples(t) {
		program := filepath.Join(t.TempDir(), "examples.test")
		run(t, directory, "go", "test", "-c", "-o", program)
		for example := range strings.FieldsSeq(run(t, directory, program, "-test.list=^Example")) {
			t.Run(example, func(t *testing.T) {
				t.Setenv("KVORUM_ENDPOINT", kvorumtest.StartNode(t).URL())
				output := run(t, directory, program, "-test.v", "-test.skip=", "-test.run=^"+example+"$")
				if !strings.Contains(output, "--- PASS: "+example) {
					t.Errorf("the example did not run:\n%s", output)
				}
			})
		}
	}
}

func packagesWithExamples(t *testing.T) []string {
	t.Helper()
	const format = `{{range .XTestGoFiles}}{{if eq . "example_test.go"}}{{println $.Dir}}{{end}}{{end}}`
	return strings.Split(strings.TrimSpace(run(t, moduleDirectory, "go", "list", "-f", format, "./...")), "\n")
}

// TestApplicationGetsNoDependency imports all packages of the client into a module for Go 1.24.
func TestApplicationGetsNoDependency(t *testing.T) {
	dependOnModule(t)
	source := "package app\n"
	for name := range strings.FieldsSeq(run(t, moduleDirectory, "go", "list", "./...")) {
		if !strings.Contains(name, "/internal/") {
			source += "import _ \"" + name + "\"\n"
		}
	}
	application := newApplication(t, source)
	got := run(t, application, "go", "list", "-m", "-f", "{{.Path}} {{.GoVersion}}", "all")
	if want := "app 1.24\ngithub.com/kvorum/kvorum/client 1.24\n"; got != want {
		t.Errorf("the application has these modules and Go versions:\n%swant:\n%s", got, want)
	}
	// The compiler accepts functions of a newer standard library, but this analyzer does not.
	run(t, moduleDirectory, "go", "vet", "-stdversion", "./...")
}

// newApplication returns the directory of a module for Go 1.24 that has one source file and uses
// the client as its README says.
func newApplication(t *testing.T, source string) string {
	t.Helper()
	application := t.TempDir()
	if err := os.WriteFile(filepath.Join(application, "app.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	module, err := filepath.Abs(moduleDirectory)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOPROXY", "off")
	run(t, application, "go", "mod", "init", "app")
	run(t, application, "go", "mod", "edit", "-go=1.24", "-replace=github.com/kvorum/kvorum/client="+module)
	run(t, application, "go", "mod", "tidy")
	return application
}

// TestProgramOfTheReadme joins the page's blocks of Go code and runs them. Each call of Println has
// its output in a comment.
func TestProgramOfTheReadme(t *testing.T) {
	dependOnModule(t)
	page, err := os.ReadFile(filepath.Join(moduleDirectory, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	var source, want string
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		source += block[1]
	}
	for _, call := range regexp.MustCompile(`fmt\.Println\(.*\) +// (.*\n)`).FindAllStringSubmatch(source, -1) {
		want += call[1]
	}
	source = strings.ReplaceAll(source, "http://127.0.0.1:8080", kvorumtest.StartNode(t).URL())
	if got := run(t, newApplication(t, source), "go", "run", "."); got != want {
		t.Errorf("the program printed:\n%swant:\n%s", got, want)
	}
}
