package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/wire"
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
