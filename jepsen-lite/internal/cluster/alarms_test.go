package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPanicsAndFatalErrorsAreAlarms(t *testing.T) {
	for text, want := range map[string]int{"serving\n": 0, "serving\nfatal error: fault\n": 1, "panic: x\n": 1} {
		file := filepath.Join(t.TempDir(), "n1.log")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if alarms, err := alarmsIn("n1", file); err != nil || len(alarms) != want {
			t.Errorf("%s: %q, %v, want %d", text, alarms, err, want)
		}
	}
}
