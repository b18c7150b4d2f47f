package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestDeadlinesSurviveRestoreExportImportAndBackup(t *testing.T) {
	t.Parallel()
	const later = "2100-01-31T18:00:00Z"
	url := testcluster.Start(t)
	do := func(stdin string, args ...string) string {
		t.Helper()
		stdout, stderr, code := kvorum(t, stdin, append(args, "--endpoint", url)...)
		if code != exitOK {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
		return stdout
	}
	var old bytes.Buffer // writes to it do not fail
	w, _ := archive.NewWriter(&old, archive.Header{Keys: 2, HighestRevision: 1, Time: time.Now()})
	for key, year := range map[string]int{"k-past": 2001, "k-restored": 2100} {
		_ = w.Row(wire.Entry{Key: []byte(key), Revision: 1, ExpiresAt: time.Date(year, 1, 31, 18, 0, 0, 0, time.UTC)})
	}
	_ = w.End()
	do(old.String(), "restore", "-")
	do("", "put", "k-large", strings.Repeat("v", wire.LargeValue), "--expires-at", later)
	do("", "incr", "k-counter", "--expires-at", later)
	export := do("", "list", "--json")
	do(export+`{"key":"k-past","value":"","expires_at":"2001-01-01T00:00:00Z"}`+"\n", "import", "-")
	for name, text := range map[string]string{"export": export, "backup": do("", "backup", "-")} {
		if strings.Count(text, `"expires_at":"`+later) != 3 || strings.Contains(text, "k-past") {
			t.Errorf("%s: %s", name, strings.ReplaceAll(text, "vv", ""))
		}
	}
}

func TestExpiriesAndBounds(t *testing.T) {
	t.Parallel()
	url := testcluster.Start(t)
	for _, step := range []struct {
		args, stdout string // a regular expression for its start
		code         int
	}{
		{"incr k --max 0", "$", exitNotMatched},
		{"ttl k", "$", exitNotMatched},
		{"expire k 1h", "$", exitNotMatched},
		{"incr k --by -5 --min -5 --ttl 7.5d", "-5\n", exitOK},
		{"incr k --by -1 --min -5", "$", exitNotMatched},
		{"expire k 0s", "$", exitUsage},
		{"expire k 60", "$", exitUsage},
		{"expire k none --if-revision 99", "$", exitNotMatched},
		{"ttl k", "7d1[12]h", exitOK},
		{"expire k 90m", "changed", exitOK},
		{"ttl k", "1h", exitOK},
		{"expire k 2200-01-01T00:00:00Z", "changed", exitOK},
		{"ttl k", `\d{5}d`, exitOK},
		{"expire k none", "changed", exitOK},
		{"ttl k", "none\n", exitOK},
		{"expire k 1h", "changed", exitOK},
		{"expire k never", "changed", exitOK},
		{"ttl k", "none\n", exitOK},
		{"get k", "-5$", exitOK},
	} {
		stdout, stderr, code := kvorum(t, "", append(strings.Fields(step.args), "--endpoint", url)...)
		if code != step.code || !regexp.MustCompile("^"+step.stdout).MatchString(stdout) {
			t.Errorf("%s: exit code %d, %q, %s", step.args, code, stdout, stderr)
		}
	}
}
