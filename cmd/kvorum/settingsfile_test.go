package main

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// serveWith parses 'kvorum serve' with a settings file that has the given lines.
func serveWith(t *testing.T, lines string, args ...string) (*serveCmd, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	c := new(commands)
	_, _, err := parse(c, append([]string{"serve", "--config", file}, args...), t.Output(), t.Output())
	return &c.Serve, err
}

const settingsOfOneNode = "data: /d\njoin: a:1\n"

// TestFileTakesWhatTheCommandLineTakes checks that a value has the same meaning in the file and on
// the command line, whatever its YAML type, or is refused in both.
func TestFileTakesWhatTheCommandLineTakes(t *testing.T) {
	for _, given := range [][2]string{
		{"log-level", "off"},
		{"memory-quota", "268435456"},
		{"memory-quota", "256MiB"},
		{"memory-quota", "9007199254740993"},
		{"memory-quota", "1e9"},
		{"name", "1"},
		{"name", "010"},
		{"name", "0x10"},
		{"name", "1_000"},
		{"name", "1e3"},
		{"name", "yes"},
		{"name", "2026-12-18"},
		{"name", "1:30"},
		{"name", ".inf"},
		{"name", "+1"},
		{"name", "1.0"},
		{"max-requests", "010"},
		{"max-requests", "0x10"},
		{"max-requests", "1_000"},
		{"max-requests", "4611686018427387904"},
		{"max-requests", "99999999999999999999"},
		{"max-requests", "12.5"},
		{"request-timeout", "5"},
		{"request-timeout", "1m"},
		{"request-timeout", "on"},
		{"allowed-hosts", "a.b,c.d"},
		{"slot-function", "hash"},
		{"log-level", "on"},
	} {
		name, value := given[0], given[1]
		others := settingsOfOneNode + "cluster: c\n"
		if name != "name" {
			others += "name: a\n"
		}
		byFlag, flagErr := serveWith(t, others, "--"+name+"="+value)
		byFile, fileErr := serveWith(t, others+name+": "+value+"\n")
		t.Setenv(variableOf(name), " "+value+"\r")
		byVariable, variableErr := serveWith(t, others)
		if err := os.Unsetenv(variableOf(name)); err != nil {
			t.Fatal(err)
		}
		if flagErr != nil {
			for from, err := range map[string]error{
				"(c.yaml, line ":             fileErr,
				"(" + variableOf(name) + ")": variableErr,
			} {
				if err == nil || !strings.HasPrefix(err.Error(), flagErr.Error()) ||
					!strings.Contains(err.Error(), from) {
					t.Errorf("%s %s: by the flag %q, %s %v", name, value, flagErr, from, err)
				}
			}
			continue
		}
		for from, got := range map[string]*serveCmd{"file": byFile, "variable": byVariable} {
			if fileErr != nil || variableErr != nil || !sameServe(byFlag, got) {
				t.Errorf("%s %s by the %s: %+v, by the flag %+v; %v %v",
					name, value, from, got, byFlag, fileErr, variableErr)
			}
		}
	}
}

func sameServe(a, b *serveCmd) bool {
	return a.Name == b.Name && reflect.DeepEqual(a.limits, b.limits) && a.logging == b.logging &&
		a.SlotFunction == b.SlotFunction && slices.Equal(a.Join, b.Join)
}

// TestSizesOfAllFlagsTakeUnits checks that every server flag with a number of bytes accepts the
// same units as --memory-quota.
func TestSizesOfAllFlagsTakeUnits(t *testing.T) {
	c, err := serveWith(t, settingsOfOneNode+"cluster: c\nname: a\nlog-least-bytes: 16MiB\n", "--queue-bytes=1MB",
		"--disk-reserve-bytes=8MiB")
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Tuning; got.LogLeastBytes != 16<<20 || got.QueueBytes != 1e6 || got.DiskReserveBytes != 8<<20 {
		t.Errorf("%d, %d and %d bytes", got.LogLeastBytes, got.QueueBytes, got.DiskReserveBytes)
	}
}

// TestSettingsFileIsChecked checks which other content a file may have, and the errors for wrong
// content.
func TestSettingsFileIsChecked(t *testing.T) {
	for lines, want := range map[string]string{
		// The value is the name of the cluster, or "!" and a part of the error.
		"cluster: prod":                              "prod",
		"cluster: 'prod' # a comment":                "prod",
		"cluster: |\n  prod":                         "prod",
		"cluster: \"null\"":                          "null",
		"{cluster: prod}":                            "prod",
		"\ufeffcluster: prod\r\nrequest_timeout: 5s": "prod",
		"---\ncluster: prod\n...\n":                  "prod",
		"name: &n prod\ncluster: *n":                 "prod",
		"cluster: prod\njoin:\n- a:1\n- b:2":         "prod",
		"cluster: prod\nlog-level:\njoin: []":        "prod", // nothing is given
		"cluster: null":                              "!null means null in YAML: leave the line out, or write \"null\"",
		"cluster: ~":                                 "!leave the line out",
		"cluster: [a, b]":                            "!one value, not a list",
		"cluster: {a: b}":                            "!want text",
		"cluster: !!binary aGk=":                     "!tags such as !!binary",
		"cluster: a\ncluster: b":                     "!line 2: cluster is given a second time, after line 1",
		"max-requests: 1\nmax_requests: 2":           "!max-requests is given a second time",
		"cluster: a\n---\ncluster: b":                "!a second document",
		"cluster=prod":                               "!with a space after the colon",
		"- cluster":                                  "!want lines such as",
		"cluster: a\n\tname: b":                      "!tab",
		"cluster: a: b":                              "!in quotes",
		"clustr: a":                                  "!did you mean cluster?",
		"maxRequests: 5":                             "!write max-requests",
		"--cluster: a":                               "!write cluster",
		"KVORUM_CLUSTER: a":                          "!write cluster",
		"cluster: a\nlimit: 5":                       "!give --limit on the command line",
		"cluster: a\nlog-level: loud": "!--log-level: must be one of debug, info, warn, error, off, " +
			"not \"loud\" (c.yaml, line 2)",
		"":          "kvorum", // the default
		"# nothing": "kvorum",
	} {
		c, err := serveWith(t, lines, "--data=/d")
		if text, isError := strings.CutPrefix(want, "!"); isError {
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("%q: the error %v does not say %q", lines, err, text)
			}
		} else if err != nil || c.Cluster != want {
			t.Errorf("%q: the cluster is %q, want %q: %v", lines, c.Cluster, want, err)
		}
	}
}

// TestEmptyVariablesAreIgnored checks that empty variables count as unset, because files with
// variables and templates often produce them.
func TestEmptyVariablesAreIgnored(t *testing.T) {
	for _, variable := range []string{
		"KVORUM_ENDPOINT", "KVORUM_TIMEOUT", "KVORUM_DIRECT", "KVORUM_CONFIG", "KVORUM_ATTEMPTS",
	} {
		t.Setenv(variable, " ")
	}
	c := new(commands)
	if _, _, err := parse(c, []string{"get", "k"}, t.Output(), t.Output()); err != nil {
		t.Fatal(err)
	}
	if c.Get.Timeout != 10*time.Second || c.Get.Endpoint[0] != "http://127.0.0.1:8080" || c.Get.Attempts != nil ||
		c.Get.Direct {
		t.Errorf("%+v", c.Get.connection)
	}
}

// TestMisspeltVariablesAreReported checks that a server warns about misspelt variables, but not
// about others with the same prefix.
func TestMisspeltVariablesAreReported(t *testing.T) {
	for variable, value := range map[string]string{
		"KVORUM_MAX_REQUEST":  "5",
		"KVORUM_PORT":         "tcp://10.0.0.1:8080",
		"KVORUM_SERVICE_HOST": "10.0.0.1",
		"KVORUM_MAX_REQUESTS": "7",
		"KVORUM_TIMOUT":       "",
	} {
		t.Setenv(variable, value)
	}
	var stderr bytes.Buffer
	if _, _, err := parse(new(commands), []string{"dev"}, t.Output(), &stderr); err != nil {
		t.Fatal(err)
	}
	if want := "kvorum: KVORUM_MAX_REQUEST is not read: did you mean KVORUM_MAX_REQUESTS?\n"; stderr.String() != want {
		t.Errorf("%q, want %q", stderr.String(), want)
	}
}
