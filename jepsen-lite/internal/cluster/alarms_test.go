package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

// TestAlarmsAllowSIGBUS: only the processes that ended by SIGBUS may say so, however often.
func TestAlarmsAllowSIGBUS(t *testing.T) {
	const first = "serving\nfatal error: fault\nfatal error: fault\n[signal SIGBUS: bus error]\n"
	for name, c := range map[string]struct {
		text   string
		ends   []logSection
		alarms int
	}{
		"ended by SIGBUS":        {first + "serving\n", []logSection{{0, len(first)}}, 0},
		"not reported":           {first, nil, 1},
		"another fatal error":    {first + "fatal error: fault\n", []logSection{{0, len(first)}}, 1},
		"a panic beside the end": {"panic: x\n" + first, []logSection{{0, len(first) + len("panic: x\n")}}, 1},
	} {
		file := filepath.Join(t.TempDir(), "n1.log")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if alarms, err := alarmsIn("n1", file, c.ends); err != nil || len(alarms) != c.alarms {
			t.Errorf("%s: %q, %v, want %d", name, alarms, err, c.alarms)
		}
	}
}
