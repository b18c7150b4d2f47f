package main

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestListFlags(t *testing.T) {
	endpoint := "--endpoint=" + testcluster.Start(t)
	for _, key := range []string{"a", "b/1", "b/2", "c"} {
		kvorum(t, "", "put", key, "v", endpoint)
	}
	for flags, want := range map[string]string{
		"--reverse --limit=2 --snapshot":               "c\tv\nb/2\tv\n",
		`--quoted --start="a\x00" --end=c --keys-only`: "b/1\nb/2\n",
		"--delimiter=/": "a\tv\nb/\nc\tv\n",
		"--delimiter=/ --end=c --keys-only --json": `{"key":"a","revision":1}` + "\n" + `{"prefix":"b/"}` + "\n",
		"--count --start=b":                        "3\n",
		"--snapshot --consistency=stale":           "",
		"--count --limit=1":                        "",
	} {
		stdout, stderr, code := kvorum(t, "", append([]string{"list", endpoint}, strings.Fields(flags)...)...)
		if stdout != want || (code == exitUsage) != (want == "") {
			t.Errorf("%s: %q, %q, exit code %d", flags, stdout, stderr, code)
		}
	}
}
