package archtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dependency is what go list says of one package in a binary.
type dependency struct {
	ImportPath string
	Imports    []string
}

// dependencies lists all packages that a main package of the module is linked from.
func dependencies(t *testing.T, main string) (all []dependency) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Imports", main)
	cmd.Dir = root
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		t.Fatalf("go list %s: %v\n%s", main, err, exit.Stderr)
	} else if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(strings.NewReader(string(out))); d.More(); {
		var one dependency
		if err := d.Decode(&one); err != nil {
			t.Fatal(err)
		}
		all = append(all, one)
	}
	return all
}

// checkTestTools: the production binary contains no simulator, no checker and no test library. A
// violation names the package that imports it.
func checkTestTools(all []dependency) (violations []string) {
	banned := []string{
		"github.com/tetratelabs/wazero",
		"github.com/bytecodealliance/wasmtime-go",
		"github.com/anishathalye/porcupine",
		"pgregory.net/rapid",
		"github.com/getkin/kin-openapi",
		module + "/sim",
		module + "/internal/testkit",
		module + "/linearizability",
		module + "/jepsen-lite",
		module + "/internal/archtest",
		"net/http/httptest",
		"net/http/pprof",
		"testing",
	}
	allowed := map[string]string{ // importer -> what it may import
		"github.com/hashicorp/raft": "testing", // its testing.go is no _test file
	}
	for _, d := range all {
		for _, imported := range d.Imports {
			if within(d.ImportPath, "testing") || allowed[d.ImportPath] == imported {
				continue
			}
			if slices.ContainsFunc(banned, func(b string) bool { return within(imported, b) }) &&
				!within(d.ImportPath, topOf(imported)) {
				violations = append(violations,
					fmt.Sprintf("the production binary contains %s: %s imports it", imported, d.ImportPath))
			}
		}
	}
	return violations
}

// topOf cuts a package path down to host/owner/name, so that a banned module is named once and not
// for each of its packages.
func topOf(p string) string {
	parts := strings.SplitN(p, "/", 4)
	if !strings.Contains(parts[0], ".") || parts[0]+"/"+parts[min(1, len(parts)-1)] == "github.com/kvorum" {
		return p
	}
	return strings.Join(parts[:min(3, len(parts))], "/")
}

func TestProductionBinaryHasNoTestTools(t *testing.T) {
	all := dependencies(t, "./cmd/kvorum")
	if !slices.ContainsFunc(all, func(d dependency) bool { return d.ImportPath == "github.com/hashicorp/raft" }) {
		t.Errorf("raft is not among the %d packages of the binary: is this the right one?", len(all))
	}
	for _, v := range checkTestTools(all) {
		t.Error(v)
	}
}

func TestTestToolsInTheBinaryAreReported(t *testing.T) {
	for _, imported := range []string{
		"github.com/tetratelabs/wazero", "github.com/tetratelabs/wazero/api", "github.com/anishathalye/porcupine",
		"pgregory.net/rapid", "testing", "net/http/httptest", module + "/sim/internal/disk",
		module + "/jepsen-lite/internal/cluster",
	} {
		got := checkTestTools([]dependency{{module + "/cmd/kvorum", []string{"fmt", imported}}})
		if len(got) != 1 || !strings.Contains(got[0], imported) {
			t.Errorf("%s is not reported: %q", imported, got)
		}
	}
	correct := []dependency{
		{module + "/cmd/kvorum", []string{"fmt", module + "/internal/node", "github.com/hashicorp/raft"}},
		{"github.com/hashicorp/raft", []string{"testing"}},
		// reported at the first import only
		{"github.com/tetratelabs/wazero", []string{"github.com/tetratelabs/wazero/api"}},
	}
	if got := checkTestTools(correct); len(got) > 0 {
		t.Errorf("allowed packages are reported: %q", got)
	}
}

// TestImageHasTheSources: .dockerignore lets into the image's build every directory that the
// program is built from.
func TestImageHasTheSources(t *testing.T) {
	listed, err := os.ReadFile(filepath.Join(root, ".dockerignore"))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(listed), "\n")
	for _, d := range dependencies(t, "./cmd/kvorum") {
		directory, ours := strings.CutPrefix(d.ImportPath, module+"/")
		if !ours {
			continue
		}
		for above := directory; !slices.Contains(lines, "!"+above); above = path.Dir(above) {
			if above == "." {
				t.Errorf(".dockerignore leaves out %s, which cmd/kvorum is built from: add a line !%s",
					directory, directory)
				break
			}
		}
	}
}
