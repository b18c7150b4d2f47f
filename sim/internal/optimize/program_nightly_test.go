//go:build nightly

package optimize

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

func buildProgram(t testing.TB) []byte {
	t.Helper()
	name := filepath.Join(t.TempDir(), "program.wasm")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", name,
		"./testdata/program")
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	program, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// run returns what a program prints, and its memory at the end. By default wazero gives each run
// the same clock and the same random numbers.
func run(t *testing.T, program []byte) (output string, memory []byte) {
	t.Helper()
	engine := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
	defer engine.Close(t.Context())
	wasi_snapshot_preview1.MustInstantiate(t.Context(), engine)
	var printed strings.Builder
	instance, err := engine.InstantiateWithConfig(t.Context(), program,
		wazero.NewModuleConfig().WithStderr(&printed).WithStartFunctions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := instance.ExportedFunction("_start").Call(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "exit_code(0)") {
		t.Fatalf("the program ended with %v: %s", err, &printed)
	}
	memory, _ = instance.Memory().Read(0, instance.Memory().Size())
	return printed.String(), bytes.Clone(memory)
}

func TestProgramDoesTheSame(t *testing.T) {
	original := buildProgram(t)
	optimized, err := Program(original)
	if err != nil {
		t.Fatal(err)
	}
	wantOutput, wantMemory := run(t, original)
	output, memory := run(t, optimized)
	if output != wantOutput || strings.Count(output, "\n") != 4 {
		t.Errorf("it prints %q, want %q in four lines", output, wantOutput)
	}
	if len(memory) == 0 || !bytes.Equal(memory, wantMemory) {
		t.Errorf("its %d bytes of memory differ from the %d of the original", len(memory), len(wantMemory))
	}
}

func functionsOf(program []byte) (bodies [][]byte) {
	for sections := (reader{rest: program[len(header):]}); len(sections.rest) > 0; {
		if id, r := sections.byte(), (reader{rest: sections.sized()}); id == codeSection {
			for range r.number() {
				bodies = append(bodies, r.sized())
			}
		}
	}
	return bodies
}

// If a new version of Go writes functions in another form, the simulator would only become slower.
func TestMostFunctionsAreRewritten(t *testing.T) {
	all, rewritten := 0, 0
	for _, body := range functionsOf(buildProgram(t)) {
		all += len(body)
		if _, err := parseFunction(body); err == nil {
			rewritten += len(body)
		}
	}
	if rewritten*100 <= all*98 {
		t.Errorf("%d of %d bytes of code are rewritten, want more than 98 %%", rewritten, all)
	}
}

// FuzzFunction looks only for panics and endless loops.
func FuzzFunction(f *testing.F) {
	for i, body := range functionsOf(buildProgram(f)) {
		if i%10 == 0 && len(body) < 1000 {
			f.Add(body)
		}
	}
	f.Fuzz(func(_ *testing.T, body []byte) {
		if function, err := parseFunction(body); err == nil {
			function.write()
		}
	})
}
