package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestKeysAndValuesKeepTheirBytes checks that keys and values are stored and printed byte for byte,
// wherever they are on the command line.
func TestKeysAndValuesKeepTheirBytes(t *testing.T) {
	t.Parallel()
	for _, line := range [][]string{
		// These two keys become equal if invalid UTF-8 is replaced.
		{"put", "A\xe8", "caf\xe9"},
		{"put", "A\xe9", "\xff\xfe"},
		{"put", "temperature", "-5"},
		{"put", "-17", "-0.5"},
		{"put", "--", "-k", "--if-absent"},
		{"--", "put", "k", "-x"},
		{"put", "pem", "-----BEGIN CERTIFICATE-----\nMII"},
		{"put", "k", "-"},
		{"put", "k", "--as-is", "-"},
		{"put", "@k", "@v", "--as-is"},
		{"put", "empty", ""},
		{"put", " ", " "},
		{"put", ".", ".."},
		{"put", "..", "%2F"},
		{"put", "a%2Fb", "1"},
		{"put", "a/b", "2"},
		{"put", "--if-absent", "=", "a=b"},
		{"put", "long", strings.Repeat("ä", 60000)},
		{"put", "crlf", "a\r\n"},
		{"put", "\ufeffbom", "\u2028"},
	} {
		s, url := newFakeStore(t)
		args := append([]string{"--endpoint", url}, line...) // flags before the command are valid too
		if _, stderr, code := kvorum(t, "from input\xe9\r\n", args...); code != exitOK {
			t.Errorf("%.80q: %d %s", line, code, stderr)
			continue
		}
		own := slices.DeleteFunc(slices.Clone(line), func(arg string) bool {
			return arg == "--" || arg == "put" || arg == "--as-is" || (arg == "--if-absent" && line[1] == arg)
		})
		want := own[1]
		if want == "-" && !slices.Contains(line, "--as-is") {
			want = "from input\xe9\r\n"
		}
		if got, ok := s.values[own[0]]; !ok || got != want {
			t.Errorf("%.80q: stored %.80q, want %.80q", line, s.values, want)
		}
		if stdout, _, _ := kvorum(t, "", "get", "--endpoint", url, "--", own[0]); stdout != want {
			t.Errorf("%.80q: get prints %.80q", line, stdout)
		}
	}
}

// TestListedKeysCanBeUsed checks that list prints different keys differently, and that --quoted
// accepts each printed key.
func TestListedKeysCanBeUsed(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	keys := []string{
		"plain", "a b", "A\xe8", "A\xe9", "line\n", "nul\x00", `"quoted"`, `back\slash`, `{"json":1}`, `A\xe8`, "tab\t",
		"-5", "ä", "\u200b", "\x1b[31m",
	}
	for _, key := range keys {
		s.values[key], s.revision[key] = "value of "+key, 1
	}
	for _, forPeople := range []bool{false, true} {
		seen := map[string]bool{}
		for _, key := range keys {
			printed := printable(key, forPeople)
			if seen[printed] || strings.ContainsAny(printed, "\n\x00\t\x1b") || (forPeople && !isPrintable(printed)) {
				t.Errorf("%q is printed as %q", key, printed)
			}
			seen[printed] = true
			stdout, stderr, _ := kvorum(t, "", "get", "--endpoint", url, "--quoted", "--", printed)
			if stdout != "value of "+key {
				t.Errorf("%q is printed as %s, which gets %q: %s", key, printed, stdout, stderr)
			}
		}
	}
	_, stderr, code := kvorum(t, "", "get", "--endpoint", url, "--quoted", `"open`)
	if code != exitUsage || !strings.Contains(stderr, "not quoted as") {
		t.Error(code, stderr)
	}
}

// TestSuggestedCommandsAreQuotedForTheShell runs suggested commands in a shell. The program must
// get the original arguments.
func TestSuggestedCommandsAreQuotedForTheShell(t *testing.T) {
	for _, word := range []string{
		"", "plain-1.5:8080", "a b", "it's", "$HOME `x` !", "\xe8\n'\\", "\x01" + "7", "ä", "*", "~", "a\tb",
	} {
		got, err := shell(t, "bash", "printf %s "+shellWord(word))
		if err != nil || got != word {
			t.Errorf("%q is written as %s, which bash reads as %q (%v)", word, shellWord(word), got, err)
		}
	}
}

func TestMisspeltWordsGetHints(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"status":                      `'kvorum cluster status'?`,
		"rm user:a":                   `'kvorum delete user:a'?`,
		"set k v":                     `'kvorum put k v'?`,
		"ls":                          `'kvorum list'?`,
		"decr k":                      `'kvorum incr --by=-1 k'?`,
		"put k v --ex 30s":            "did you mean --ttl?",
		"server --node a":             `'kvorum serve --node a'?`,
		"members":                     `'kvorum cluster status'?`,
		"snapshot":                    `'kvorum cluster snapshot'?`,
		"cluster nodes":               `'kvorum cluster status'?`,
		"cluster":                     "status",
		"gte k":                       `'kvorum get k'?`,
		"PUT k v":                     `'kvorum put k v'?`,
		"clsuter status":              `'kvorum cluster status'?`,
		"backup verfy":                `'kvorum backup verify'?`,
		"backup Verify x":             `'kvorum backup verify x'?`,
		"fly":                         "there are dev, serve",
		"get k --endpont x":           "did you mean --endpoint?",
		"get k -json":                 "did you mean --json?",
		"get k --host=a:1":            "did you mean --endpoint=a:1?",
		"put k v --if_absent":         "did you mean --if-absent?",
		"put k v --if-not-exists":     "did you mean --if-absent?",
		"get k --limit 5":             "--limit is not a flag of 'kvorum get'",
		"get --prefix a":              "use 'kvorum list --prefix=PREFIX'\n",
		"get a --prefix":              "use 'kvorum list --prefix=PREFIX'\n",
		"get --jsno":                  "did you mean --json?\n",
		"token delete x":              "'kvorum token revoke x'?",
		"token list x":                "takes no arguments",
		"cluster add n4":              "there are init, status",
		"remove k":                    "'kvorum delete k'?",
		"incr k 5":                    "'kvorum incr --by=5 k'?",
		"ttl k 7d":                    "'kvorum expire k 7d'?",
		"put k v --expires-at 7d":     "write --ttl=7d",
		"lock a ls -l":                "put -- before that command",
		"put temperature -x":          "kvorum put -- temperature -x",
		"put k --json":                "kvorum put -- k --json",
		"put k hello world":           "kvorum put k 'hello world'",
		"put k v —if-absent":          "long dash",
		"list user:":                  "'kvorum list --prefix=user:'?",
		"-v":                          "did you mean --version?",
		"version x":                   "takes no arguments",
		"get k --timeout=0s":          "leaves no time",
		"get a b":                     "'kvorum get' takes 1 argument",
		"list --limit":                "--limit needs a value",
		"list --limit --json":         "--limit needs a value",
		"list --limit 1e3":            "1e3: write it as 1000",
		"list --limit 0x10":           "0x10: write it as 16",
		"list --limit 1_000":          "1_000: write it as 1000",
		"list --limit 010":            "means 8 to some programs and 10 to others",
		"list --limit -5":             "-5 is negative",
		"list --limit many":           "want a whole number from 0",
		"dev --memory-quota 1e9":      "1e9: write it as 1000000000",
		"dev --data=":                 "--data: the value is empty",
		"put k v --idempotency-key=":  "--idempotency-key: an idempotency key is 1 to 255",
		"get k --endpoint=,":          "--endpoint: the value is empty",
		"get k --direct=maybe":        "want true or false",
		"put k v --quoted=no --quotd": "did you mean --quoted?",
	} {
		_, stderr, code := kvorum(t, "", strings.Fields(args)...)
		if code != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%q: code %d, %q does not contain %q", args, code, stderr, want)
		}
	}
}

// TestFlagsOfOneNameAgree checks that flags with the same name agree in whether they take a value,
// because flags before the command are read by name alone.
func TestFlagsOfOneNameAgree(t *testing.T) {
	parser := quietParser(t, new(commands))
	known := knownFlags(parser.Model.Node)
	for _, f := range allFlags(t) {
		if f.flag.IsBool() != known[f.flag.Name].IsBool() {
			t.Errorf("%s takes a value, or another flag of that name does", f)
		}
	}
}

func quietParser(t testing.TB, c *commands) *kong.Kong {
	t.Helper()
	parser, err := newParser(c, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return parser
}
