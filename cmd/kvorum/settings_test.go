package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

// commandFlag is a flag of one command.
type commandFlag struct {
	command *kong.Node
	flag    *kong.Flag
}

func (f commandFlag) String() string { return f.command.FullPath() + " --" + f.flag.Name }

// server reports whether the flag belongs to dev, serve or router.
func (f commandFlag) server() bool {
	return slices.Contains([]string{"dev", "serve", "router"}, f.command.Name)
}

func allFlags(t *testing.T) (all []commandFlag) {
	t.Helper()
	parser := quietParser(t, new(commands))
	_ = kong.Visit(parser.Model.Node, func(visited kong.Visitable, next kong.Next) error {
		if command, ok := visited.(*kong.Node); ok {
			for _, flag := range command.Flags {
				all = append(all, commandFlag{command, flag})
			}
		}
		return next(nil)
	})
	if len(all) < 100 {
		t.Fatalf("found %d flags only", len(all))
	}
	return all
}

// TestOnlySettingsAreReadFromTheEnvironment checks that flags for a single command are never read
// from the environment, and that a variable has the same meaning for all commands that read it.
func TestOnlySettingsAreReadFromTheEnvironment(t *testing.T) {
	connection := []string{
		"endpoint", "timeout", "attempts", "direct", "token-file", "secret-file", "ca-cert", "client-cert",
		"client-key", "header",
	}
	readers := map[string][]commandFlag{}
	for _, f := range allFlags(t) {
		want := ""
		switch {
		case f.flag.Name == "help" || f.flag.Name == "version":
		case f.flag.Name == "config", f.server(),
			(f.command.Name != "health" || f.flag.Name == "endpoint") && slices.Contains(connection, f.flag.Name):
			want = "KVORUM_" + strings.ToUpper(strings.ReplaceAll(f.flag.Name, "-", "_"))
		}
		if got := strings.Join(f.flag.Envs, ","); got != want || len(f.flag.Tag.Envs) > 0 {
			// kong would read a variable that is still in the tag of the flag.
			t.Errorf("%s is read from %q, want %q", f, got, want)
		}
		for _, variable := range f.flag.Envs {
			readers[variable] = append(readers[variable], f)
		}
	}
	for variable, flags := range readers {
		for _, f := range flags {
			if (f.server() != flags[0].server() && f.flag.Name != "secret-file") ||
				f.flag.Target.Type() != flags[0].flag.Target.Type() {
				t.Errorf("%s means different things to %s and %s", variable, f, flags[0])
			}
		}
	}
}

// TestClientCommandsWorkInTheEnvironmentOfANode checks that the settings of a node do not change
// the effect of client commands.
func TestClientCommandsWorkInTheEnvironmentOfANode(t *testing.T) {
	for variable, value := range map[string]string{
		"KVORUM_SHARD":           "2",
		"KVORUM_IDEMPOTENCY_KEY": "k",
		"KVORUM_LIMIT":           "1",
		"KVORUM_PREFIX":          "p",
		"KVORUM_JSON":            "true",
		"KVORUM_IF_ABSENT":       "true",
	} {
		t.Setenv(variable, value)
	}
	file := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(file, []byte("shards: 2\ncluster: prod\ntimeout: 7s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	parse := func(args ...string) *commands {
		c := new(commands)
		parser := quietParser(t, c)
		if _, err := parser.Parse(append(args, "--config", file)); err != nil {
			t.Fatal(args, err)
		}
		return c
	}
	if c := parse("cluster", "snapshot").Cluster.Snapshot; c.Shard != nil || c.Timeout != 7*time.Second {
		t.Errorf("a snapshot of shard %v within %s", c.Shard, c.Timeout)
	}
	if c := parse("put", "k", "v").Put; c.IdempotencyKey != "" || c.IfAbsent {
		t.Errorf("%+v", c.writing)
	}
	if c := parse("list").List; c.Limit != 0 || c.Prefix != "" || c.JSON {
		t.Errorf("%+v", c)
	}
	if c := parse("health", "a:1").Health; c.Timeout != 3*time.Second {
		t.Errorf("the health check waits %s", c.Timeout)
	}
}

// TestDurationsWithoutUnitAreRefused checks all flags with durations, and all sources of their
// values.
func TestDurationsWithoutUnitAreRefused(t *testing.T) {
	t.Parallel()
	seen := 0
	for _, f := range allFlags(t) {
		if _, is := f.flag.Target.Interface().(time.Duration); !is {
			continue
		}
		seen++
		args := append(strings.Fields(f.command.Path()), "--"+f.flag.Name+"=5")
		_, stderr, code := kvorum(t, "", args...)
		if code != exitUsage || !strings.Contains(stderr, f.flag.Name+": 5 has no unit: write 5s") {
			t.Errorf("%s=5: code %d, %s", f, code, stderr)
		}
	}
	if seen < 20 {
		t.Fatalf("found %d durations only", seen)
	}
}

func TestEndpointFollowsListen(t *testing.T) {
	for file, want := range map[string]string{
		"name: a":                                    "http://127.0.0.1:8080",
		"listen: 10.0.0.1:9":                         "http://10.0.0.1:9",
		"listen: :9\nendpoint: other:1":              "other:1",
		"listen: 0.0.0.0:9\nsecret-file: s":          "https://127.0.0.1:9",
		"listen: '[::1]:9'\nsecret-file: s":          "http://[::1]:9",
		"listen: localhost:9\ntls-cert: c":           "https://localhost:9",
		"listen: :9\nsecret-file: s\nplain-http: on": "http://127.0.0.1:9",
	} {
		var c commands
		_, _, err := parse(&c, []string{"cluster", "status", "--config", writeTemporary(t, []byte(file))},
			io.Discard, io.Discard)
		if got := c.Cluster.Status.Endpoint; err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%q: %s, %v; want %s", file, got, err, want)
		}
	}
}
