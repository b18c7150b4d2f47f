//go:build integration && nightly

package jepsenlite

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const generatedClient = "testdata/generatedclient"

// TestGeneratedClient generates a client from the API description that a node serves. The client
// executes every operation on a real cluster. The test then reads the written data with its own
// requests.
func TestGeneratedClient(t *testing.T) {
	directory := t.TempDir()
	check(t, os.CopyFS(directory, os.DirFS(generatedClient)))
	if out, err := inDirectory(t.Context(), directory, "go", "mod", "download").CombinedOutput(); err != nil {
		t.Fatalf("the generator can't be had: go mod download: %v\n%s", err, out)
	}
	ctx := within(t, 5*time.Minute) // the first run also compiles the generator
	c := startCluster(t, 3, 4, append(slowElections(), "--leader-wait=1s")...)
	served, err := c.Nodes[0].Do(ctx, http.MethodGet, "/v1/openapi.yaml", nil)
	check(t, err)
	program := generate(ctx, t, directory, served.Body)

	node := c.Nodes[0].URL()
	seen := runDriver(ctx, t, program, node, "whole")
	// /v1/health/leader returns 200 on a node that leads a shard. One of four nodes does not lead
	// any of three shards, and returns 503.
	for _, n := range c.Nodes {
		seen = append(seen, runDriver(ctx, t, program, n.URL(), "health")...)
	}
	checkSpecialKeys(ctx, t, c)

	seen = append(seen, runWithoutQuorum(ctx, t, c, program)...)
	seen = append(seen, runDriver(ctx, t, program, node, "nodes")...)
	checkAgainstOpenAPI(t, seen)
}

// runWithoutQuorum needs a write that arrives while a leader without followers still leads. On a
// busy machine it can come too late, so there are several attempts.
func runWithoutQuorum(ctx context.Context, t *testing.T, c *cluster.Cluster, program string) []string {
	t.Helper()
	for range 3 {
		leader := leaderOf(ctx, t, c, 1)
		for _, n := range c.Others(leader) {
			check(t, n.Pause(ctx))
		}
		seen := runDriver(ctx, t, program, leader.URL(), "no-quorum")
		for _, n := range c.Others(leader) {
			check(t, n.Resume())
		}
		check(t, c.WaitReady(ctx))
		if slices.Contains(seen, "putKey 504") {
			return seen
		}
	}
	t.Fatal("no write had an unknown outcome")
	return nil
}

func leaderOf(ctx context.Context, t *testing.T, c *cluster.Cluster, shard wire.Shard) *cluster.Node {
	t.Helper()
	n, err := c.Leader(ctx, shard)
	check(t, err)
	return n
}

// generate creates the client and the program that uses it.
func generate(ctx context.Context, t *testing.T, directory string, description []byte) (program string) {
	t.Helper()
	program = filepath.Join(directory, "drive")
	check(t, os.WriteFile(filepath.Join(directory, "openapi.yaml"), description, 0o600))
	check(t, os.Mkdir(filepath.Join(directory, "kvorum"), 0o755))
	for _, command := range []string{
		"go tool oapi-codegen -generate types,client -package kvorum -o kvorum/client.gen.go openapi.yaml",
		"go vet .",
		"go build -o " + program + " .",
	} {
		words := strings.Fields(command)
		if out, err := inDirectory(ctx, directory, words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	return program
}

func inDirectory(ctx context.Context, directory, name string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, arguments...)
	cmd.Dir = directory
	return cmd
}

// runDriver runs one part of this program and returns its lines: operation and status.
func runDriver(ctx context.Context, t *testing.T, program, url, part string) (seen []string) {
	t.Helper()
	out, err := exec.CommandContext(ctx, program, url, part).CombinedOutput()
	for line := range strings.Lines(string(out)) {
		seen = append(seen, strings.TrimSpace(line))
		if strings.Contains(line, "wrong:") {
			t.Errorf("%s: %s", part, line)
		}
	}
	if err != nil || len(seen) < 5 {
		t.Errorf("%s: %v, %d replies\n%s", part, err, len(seen), out)
	}
	return seen
}

// checkSpecialKeys reads what the client wrote to keys with special characters. Both must use the
// same bytes.
func checkSpecialKeys(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for i, key := range []string{"odd/ key?a=b&c=d#e%2Fa", "odd//double/../a", "odd\xff\x00+;=,:b", "oddä c"} {
		reply, err := c.Nodes[2].Get(ctx, key)
		check(t, err)
		if want := fmt.Sprintf("odd value %d\x00\xfe", i); reply.Status != 200 || string(reply.Body) != want {
			t.Errorf("%q: %s, want %q", key, reply, want)
		}
	}
}

// checkAgainstOpenAPI checks that every operation of the description was executed, and that every
// described reply occurred, except those that need a failure which this test does not cause.
func checkAgainstOpenAPI(t *testing.T, seen []string) {
	t.Helper()
	spec, err := openapi3.NewLoader().LoadFromData([]byte(wire.OpenAPI()))
	check(t, err)
	// overload, a full disk, a server's bug
	rare := []string{"400", "429", "500", "503", "504", "507", "default",
		"403", "411", "415"} // web pages, HTTP/1.0, compressed bodies: no such client sends them
	replies, of := 0, 0
	for path, item := range spec.Paths.Map() {
		for method, operation := range item.Operations() {
			for status := range operation.Responses.Map() {
				if status == "401" { // see node.TestPermissionsOfEachCall
					continue
				}
				of++
				if slices.Contains(seen, operation.OperationID+" "+status) {
					replies++
				} else if !slices.Contains(rare, status) &&
					!slices.Contains([]string{
						"transferLeader 413", "createToken 413", "prepareRestore 413", "drainNode 413",
						"splitShard 409", "watchKeys 410",
					}, operation.OperationID+" "+status) {
					t.Errorf("%s %s (%s): reply %s was not seen", method, path, operation.OperationID, status)
				}
			}
		}
	}
	t.Logf("%d requests; %d of %d replies of the description seen", len(seen), replies, of)
	if replies < of*2/5 { // many are errors that this test does not cause
		t.Errorf("fewer than two fifths")
	}
}
