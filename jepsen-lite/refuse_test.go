//go:build integration

package jepsenlite

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// refusedStart is a start that the node must refuse.
type refusedStart struct {
	name    string
	node    *cluster.Node
	flags   []string                        // added to the node's own
	prepare func(t *testing.T, data string) // on a copy of the node's data directory; nil: as it is
	want    []string                        // in the output
}

// TestStartWithForeignDataIsRefused starts nodes with data, flags or addresses of other nodes. Each
// must exit with an error that says what to do, and must not change its data directory.
func TestStartWithForeignDataIsRefused(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := startCluster(t, 2, 2)
	for i := range 50 {
		check(t, putUntilAcked(ctx, c.Nodes[i%2], fmt.Sprint("key", i), "value"))
	}
	for shard := range c.Shards() {
		reply, err := c.Nodes[0].Do(ctx, "POST", fmt.Sprintf("/v1/cluster/shards/%d/snapshot", shard), nil)
		check(t, err)
		if reply.Status != 200 {
			t.Fatal(reply)
		}
	}
	n1, n2 := c.Nodes[0], c.Nodes[1]
	_, err := n1.Terminate(ctx)
	check(t, err)
	stranger := filepath.Join(runDirectory(t), "stranger")
	check(t, errors.Join(os.Mkdir(stranger, 0o755),
		os.WriteFile(filepath.Join(stranger, "thesis.txt"), []byte("years of work"), 0o644)))
	file := filepath.Join(runDirectory(t), "file")
	check(t, os.WriteFile(file, []byte("a file"), 0o644))

	for _, r := range []refusedStart{
		{
			name:  "another cluster's data",
			node:  n1,
			flags: []string{"--cluster=other"},
			want:  []string{"--cluster=test", "--cluster=other"},
		},
		{name: "another node's data", node: n1, flags: []string{"--name=n7"}, want: []string{"n1", "n7"}},
		{name: "a replica of another node", node: n1, prepare: exchangeReplica(n2.Data), want: []string{"n2"}},
		{name: "API port in use", node: n1, flags: []string{"--listen=" + n2.API}, want: []string{n2.API, "in use"}},
		{
			name:  "peer port in use",
			node:  n1,
			flags: []string{"--peer-listen=" + n2.Peer},
			want:  []string{n2.Peer, "in use"},
		},
		{
			name:  "peer address not ours",
			node:  n1,
			flags: []string{"--peer-listen=192.0.2.1:7080"},
			want:  []string{"192.0.2.1:7080"},
		},
		{name: "peer address malformed", node: n1, flags: []string{"--join=nonsense"}, want: []string{"nonsense"}},
		{
			name:  "foreign directory",
			node:  n1,
			flags: []string{"--data=" + stranger},
			want:  []string{stranger, "thesis.txt"},
		},
		{name: "a file for a directory", node: n1, flags: []string{"--data=" + file}, want: []string{file}},
		{name: "record gone", node: n1, prepare: removeFile("node.json"), want: []string{"node.json"}},
		{
			name:    "record garbled",
			node:    n1,
			prepare: overwrite("node.json", 0, []byte("garbage")),
			want:    []string{"node.json", "corrupt"},
		},
		{name: "replica gone", node: n1, prepare: removeDirectory("shard-0"), want: []string{"shard 0", "gone"}},
		{
			name:    "identity gone",
			node:    n1,
			prepare: removeFile("shard-0/identity.json"),
			want:    []string{"shard 0", "identity"},
		},
		{
			name:    "identity garbled",
			node:    n1,
			prepare: overwrite("shard-0/identity.json", 0, []byte("garbage")),
			want:    []string{"identity.json", "corrupt"},
		},
		{name: "log garbled", node: n1, prepare: overwriteAll("*.db"), want: []string{"corrupt"}},
		{
			name:    "log truncated",
			node:    n1,
			prepare: truncateAll("*.db"),
			want:    []string{"truncated", "keep this data directory"},
		},
		{
			name:    "log gone",
			node:    n1,
			prepare: removeAll("*.db"),
			want:    []string{"raft.db is gone", "keep this data directory"},
		},
		{
			name:    "journal garbled",
			node:    n1,
			prepare: overwriteAll("journal"),
			want:    []string{"journal", "keep this data directory"},
		},
		{
			name:    "journal's frames garbled",
			node:    n1,
			prepare: overwrite("journal", 8192, bytes.Repeat([]byte{0xA5}, 4<<20)),
			want:    []string{"journal", "keep this data directory"},
		},
		{
			name:    "journal truncated",
			node:    n1,
			prepare: truncateAll("journal"),
			want:    []string{"journal", "keep this data directory"},
		},
		{
			name:    "journal gone",
			node:    n1,
			prepare: removeFile("journal"),
			want:    []string{"journal", "keep this data directory"},
		},
		{name: "snapshots garbled", node: n1, prepare: overwriteAll("state.bin"), want: []string{"snapshot"}},
	} {
		t.Run(r.name, func(t *testing.T) { r.run(ctx, t) })
	}
	if os.Geteuid() == 0 {
		t.Run("unreadable directory", func(t *testing.T) { unreadable(ctx, t, n1) })
	}
	check(t, c.Start(ctx)) // after all that, it is still itself
	reply, err := n1.Get(ctx, "key1")
	check(t, err)
	if string(reply.Body) != "value" {
		t.Errorf("read %s", reply)
	}
}

func (r refusedStart) run(ctx context.Context, t *testing.T) {
	data := r.node.Data
	flags := r.flags
	if r.prepare != nil {
		data = filepath.Join(runDirectory(t), "copy")
		check(t, os.CopyFS(data, os.DirFS(r.node.Data)))
		r.prepare(t, data)
		flags = append([]string{"--data=" + data}, flags...)
	}
	for _, f := range r.flags {
		if other, ok := strings.CutPrefix(f, "--data="); ok {
			data = other
		}
	}
	before := hashTree(t, data)
	limited, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	code, output, err := r.node.Run(limited, append(flags, "--drain-time=1ms")...)
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	last := lastLine(output)
	if code == 0 || (code == 2 && strings.Contains(output, "goroutine ")) || strings.Contains(output, "panic:") {
		t.Errorf("exit code %d:\n%s", code, output)
	}
	for _, want := range r.want {
		if !strings.Contains(last, want) {
			t.Errorf("the last line lacks %q: %s", want, last)
		}
	}
	if after := hashTree(t, data); after != before {
		t.Errorf("the directory has changed:\n%s\nbefore:\n%s", after, before)
	}
	t.Logf("exit code %d: %s", code, last)
}

func lastLine(output string) string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return lines[len(lines)-1]
}

// hashTree lists every file with the owner's permissions, its size and its hash. The permissions of
// others are left out, because each start removes them.
func hashTree(t *testing.T, path string) string {
	t.Helper()
	var b strings.Builder
	check(t, filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if !entry.Type().IsRegular() {
			fmt.Fprintf(&b, "%s %s\n", strings.TrimPrefix(name, path), info.Mode()&^0o077)
			return nil
		}
		content, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "%s %s %d %x\n",
			strings.TrimPrefix(name, path), info.Mode()&^0o077, info.Size(), sha256.Sum256(content))
		return nil
	}))
	return b.String()
}

func removeFile(name string) func(*testing.T, string) {
	return func(t *testing.T, data string) { check(t, os.Remove(filepath.Join(data, name))) }
}

func removeDirectory(name string) func(*testing.T, string) {
	return func(t *testing.T, data string) { check(t, os.RemoveAll(filepath.Join(data, name))) }
}

// exchangeReplica puts another node's replica of shard 0 in the place of the node's own.
func exchangeReplica(other string) func(*testing.T, string) {
	return func(t *testing.T, data string) {
		own := filepath.Join(data, "shard-0")
		check(t, errors.Join(os.RemoveAll(own), os.CopyFS(own, os.DirFS(filepath.Join(other, "shard-0")))))
	}
}

func overwrite(name string, offset int64, content []byte) func(*testing.T, string) {
	return func(t *testing.T, data string) { overwriteFile(t, filepath.Join(data, name), offset, content) }
}

func overwriteFile(t *testing.T, path string, offset int64, content []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt(content, offset)
	check(t, errors.Join(err, f.Close()))
}

// findFiles returns the files that match a pattern anywhere in the directory. There must be at
// least one.
func findFiles(t *testing.T, data, pattern string) []string {
	t.Helper()
	var found []string
	check(t, filepath.WalkDir(data, func(path string, entry fs.DirEntry, err error) error {
		if ok, _ := filepath.Match(pattern, filepath.Base(path)); ok && entry.Type().IsRegular() {
			found = append(found, path)
		}
		return err
	}))
	if len(found) == 0 {
		t.Fatalf("no file %s in\n%s", pattern, hashTree(t, data))
	}
	return found
}

// overwriteAll overwrites the beginning and the end of every file that matches the pattern.
func overwriteAll(pattern string) func(*testing.T, string) {
	return func(t *testing.T, data string) {
		for _, path := range findFiles(t, data, pattern) {
			info, err := os.Stat(path)
			check(t, err)
			junk := bytes.Repeat([]byte{0xA5}, int(min(info.Size(), 64<<10))/2)
			overwriteFile(t, path, 0, junk)
			overwriteFile(t, path, info.Size()-int64(len(junk)), junk)
		}
	}
}

func truncateAll(pattern string) func(*testing.T, string) {
	return func(t *testing.T, data string) {
		for _, path := range findFiles(t, data, pattern) {
			check(t, os.Truncate(path, 3*4096+1)) // each log uses more pages than that
		}
	}
}

func removeAll(pattern string) func(*testing.T, string) {
	return func(t *testing.T, data string) {
		for _, path := range findFiles(t, data, pattern) {
			check(t, os.Remove(path))
		}
	}
}
