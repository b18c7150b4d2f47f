//go:build nightly

package wasm

import (
	"strings"
	"testing"
)

// The network is the only package with code for wasip1 alone. The tests of the simulator build and
// run the whole program.
func TestNetworkForWasip1PassesVet(t *testing.T) {
	if err := Vet(t.Context(), Config{Root: root(t)}, "./internal/network"); err != nil {
		t.Error(err)
	}
}

// When a module compiles as published, its patch can go.
func TestUnpatchedModulesDoNotBuildForWasip1(t *testing.T) {
	for _, p := range LogPatches() {
		// With -trimpath, as in Build, the standard library is compiled only once.
		cmd := goCommand(t.Context(), root(t), "build", "-trimpath", p.Module)
		cmd.Env = append(cmd.Env, "GOOS=wasip1", "GOARCH=wasm")
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), "# "+p.Module) {
			t.Errorf("the build of %s without its patch gave %v\n%s", p.Module, err, out)
		}
	}
}
