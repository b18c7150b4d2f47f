//go:build integration

package lab

import (
	"os"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/build"
)

// TestPatchAppliesToTheSimulator: the process that runs the oracles has the patch, in the product
// and in its dependencies.
func TestPatchAppliesToTheSimulator(t *testing.T) {
	d := diffs{t, must(Root())}
	text := d.add("internal/archive/new.go", `package archive; func init() { println("patched product") }`) +
		d.add("go.etcd.io/bbolt/new.go", `package bbolt; func init() { println("patched dependency") }`)
	w := worker{directory: must(os.Open(t.TempDir()))}
	defer w.directory.Close()
	err := w.build(t.Context(), must(patchedBuild(t.Context(), build.Config{Root: d.root}, []byte(text))))
	if err != nil {
		t.Fatal(err)
	}
	said, _ := w.command(t.Context(), Task{}).CombinedOutput() // it fails, as there are no programs
	for _, want := range []string{"patched product", "patched dependency"} {
		if !strings.Contains(string(said), want) {
			t.Errorf("%q is not in %q", want, said)
		}
	}
}
