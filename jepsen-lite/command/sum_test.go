package command

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
)

// TestSumHasTheWorstVerdict checks that the summary has the worst verdict of all runs, one table
// with the faults of all, and the exit code of this verdict.
func TestSumHasTheWorstVerdict(t *testing.T) {
	directory := func(verdict, seconds string) string {
		dir := t.TempDir()
		result := `{"verdict": "` + verdict +
			`", "seconds": 60, "writes_acknowledged": 700,
			"nemeses": {"kill-leader": {"fired": 2, "proved": 2}}, "no_replay": "cut off",
			"faults": [{"nemesis": "kill-leader", "shard": 0, "role": "leader", "without_service": {"nodes": {"seconds": ` +
			seconds + `}}}]}`
		if err := os.WriteFile(filepath.Join(dir, trial.ResultFile), []byte(result), 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	empty := t.TempDir()
	good := directory("linearizable", "1.25")
	slow := directory("linearizable", "3.5")
	vacuous := directory("vacuous", "1")
	bad := directory("violation", "1")
	for _, c := range []struct {
		directories []string
		code        int
		verdict     trial.Verdict
	}{
		{[]string{good, slow}, exitLinearizable, trial.Linearizable},
		{[]string{good, vacuous, slow}, exitUndecided, trial.Vacuous},
		{[]string{good, empty, slow}, exitUndecided, trial.Undecided},
		{[]string{bad, empty}, exitViolation, trial.Violation},
		{[]string{bad, vacuous}, exitViolation, trial.Violation},
		{[]string{vacuous, bad, good}, exitViolation, trial.Violation},
	} {
		var out, text bytes.Buffer
		code := run(t.Context(), append([]string{"sum"}, c.directories...), &out, &text)
		var s sum
		if err := json.Unmarshal(out.Bytes(), &s); err != nil {
			t.Fatal(err)
		}
		n := len(c.directories)
		if slices.Contains(c.directories, empty) {
			n--
		}
		if code != c.code || s.Verdict != c.verdict || s.Runs != n || s.Writes != 700*n ||
			s.Nemeses["kill-leader"].Proved != 2*n || s.Outages[0].Faults != n {
			t.Errorf("code %d, %+v", code, s)
		}
		if c.code == exitLinearizable &&
			!strings.Contains(text.String(), "| kill-leader          | leader   |       2 |    2.38 s |    3.50 s |") {
			t.Errorf("%s", &text)
		}
	}
}
