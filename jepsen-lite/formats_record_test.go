//go:build integration && record

package jepsenlite

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

var fixtureVersion = flag.String("version", "", "the release whose fixtures TestRecordFormats makes")

// fixtureMaker gives a cluster all kinds of state, and records calls that show it.
type fixtureMaker struct {
	t     *testing.T
	ctx   context.Context
	node  *cluster.Node
	calls []recordedCall
}

// TestRecordFormats is 'make fixtures'.
func TestRecordFormats(t *testing.T) {
	release := filepath.Join(fixtures, *fixtureVersion)
	if _, err := os.Stat(release); err == nil || !strings.HasPrefix(*fixtureVersion, "v") {
		t.Fatal("give a version that has no fixtures yet: make fixtures VERSION=v1.2.3")
	}
	ctx, c, out := within(t, 9*time.Minute), newFixtureCluster(t), t.TempDir()
	check(t, c.Start(ctx))
	m := &fixtureMaker{t: t, ctx: ctx, node: c.Nodes[0]}
	m.restore()
	m.reshape(c)
	m.write("early")
	awaitEqualReplicas(ctx, t, c)
	_, err := c.Nodes[2].Terminate(ctx) // it has in its log what the others get into a snapshot
	check(t, err)
	for shard := range 3 {
		m.duringTransactions(func() { m.do("POST", fmt.Sprintf("/v1/cluster/shards/%d/snapshot", shard), "") })
	}
	m.write("late")
	m.recordReads()
	m.command("backup", filepath.Join(out, "backup.json"))
	m.duringTransactions(func() { check(t, c.Close()) })

	calls, err := json.MarshalIndent(m.calls, "", " ")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(out, "calls.json"), append(calls, '\n'), 0o644))
	check(t, os.WriteFile(filepath.Join(out, "data.zip"), zipData(t, c.Nodes[:4]), 0o644))
	checkDataFixture(t, out)
	checkBackupFixture(t, out)
	if !t.Failed() {
		check(t, os.CopyFS(release, os.DirFS(out)))
	}
}

// restore begins with the backup of another cluster. Its keys end alike, so that a split by size
// divides their slot.
func (m *fixtureMaker) restore() {
	other, file := startCluster(m.t, 1, 1), filepath.Join(m.t.TempDir(), "backup.json")
	source := &fixtureMaker{t: m.t, ctx: m.ctx, node: other.Nodes[0]}
	for i := range 24 {
		expiry := []string{"", "?ttl=100h", "?expires_at=2100-01-01T00:00:00Z"}[i%3]
		source.do("PUT", fmt.Sprintf("/v1/kv/data:restored:%d.json%s", i, expiry), fmt.Sprint(i))
	}
	source.command("backup", file)
	check(m.t, other.Close())
	m.command("restore", file)
}

// reshape changes settings, shards and members.
func (m *fixtureMaker) reshape(c *cluster.Cluster) {
	m.command("cluster", "settings", "--auto-split=off", "--leader-zone=a")
	m.command("cluster", "split", "--largest")
	guest, err := c.Add()
	check(m.t, err)
	check(m.t, cluster.WaitFor(m.ctx, "the new node", func(ctx context.Context) error {
		return m.node.Drain(ctx, guest.Name)
	}))
	m.command("cluster", "drain", guest.Name, "--cancel")
	m.command("cluster", "rebalance")
	m.command("cluster", "remove", guest.Name)
	check(m.t, guest.Kill())
	m.command("cluster", "rebalance")
}

// fixtureWrites has each kind of write: method, path and body. @ stands for a prefix. The keys that
// end with 0 and 1 are in different shards.
const fixtureWrites = `PUT /v1/kv/@plain text
PUT /v1/kv/@empty
PUT /v1/kv/@ttl?ttl=100h a
PUT /v1/kv/@deadline?expires_at=2100-01-01T00:00:00Z b
PUT /v1/kv/@expired?ttl=1ms c
PUT /v1/kv/@renewed?ttl=1h d
POST /v1/kv/@renewed/expiry?ttl=200h
PUT /v1/kv/@deleted e
DELETE /v1/kv/@deleted
PUT /v1/kv/@prefix/a f
POST /v1/kv/@counter/increment?by=-7&ttl=100h
POST /v1/kv/@counter/increment?by=10&min=0&max=5
POST /v1/txn {"compare":[{"key":"@a0","absent":true}],"then":[{"op":"put","key":"@a0","value":"10"},{"op":"put","key":"@b0","value_base64":"AP8="}]}
POST /v1/txn {"compare":[{"key":"@a0","greater":2},{"key":"@a1","less":1}],"then":[{"op":"increment","key":"@a0","by":-3,"min":0},{"op":"increment","key":"@a1","by":3,"max":3}]}
POST /v1/txn {"compare":[{"key":"@a0","value":"7"},{"key":"@a1","present":true},{"key":"@plain","revision":1}],"then":[{"op":"delete","key":"@a0"}],"else":[{"op":"get","key":"@a0"},{"op":"expiry","key":"@a1","ttl_ms":360000000}]}
PUT /v1/kv/@binary%00%FF g`

// write stores keys, idempotency keys and tokens whose names have the name of the round.
func (m *fixtureMaker) write(round string) {
	prefix := "data:" + round + ":"
	for i, line := range strings.Split(strings.ReplaceAll(fixtureWrites, "@", prefix), "\n") {
		parts := append(strings.Fields(line), "")
		m.record(m.do(parts[0], parts[1], parts[2], "Idempotency-Key", fmt.Sprint(round, i)))
	}
	m.do("DELETE", "/v1/kv?prefix="+prefix+"prefix/", "")
	m.record(m.do("POST", "/v1/batch",
		fmt.Sprintf(`{"op":"put","key":"%sbatched","value":"1","if_absent":true,"idempotency_key":"%[1]sbatch"}
{"op":"put","key":"%[1]snumbered","value":"1","write_id":"%016[2]x-1-00000000"}`,
			prefix, len(prefix))))
	m.record(recordedCall{
		Method: "PUT",
		Path:   "/v1/kv/" + prefix + "plain",
		Header: []string{"If-Match", `"1"`, "Idempotency-Key", round + "-condition"},
	}, "code")
	m.record(recordedCall{
		Method: "POST",
		Path:   "/v1/kv/" + prefix + "counter/increment?max=3",
		Header: []string{"Idempotency-Key", round + "-bound"},
	}, "code")

	for _, name := range []string{round, "revoked"} {
		token := m.do("POST", "/v1/tokens",
			fmt.Sprintf(`{"name":%q,"read":["data:"],"write":[%q]}`, name, prefix)).field("token")
		if name == "revoked" {
			m.do("DELETE", "/v1/tokens/revoked", "")
		}
		m.record(recordedCall{
			Method:   "GET",
			Path:     "/v1/kv/" + prefix + "counter",
			Header:   []string{"Authorization", fmt.Sprint("Bearer ", token)},
			InBackup: true,
		}, "code")
	}
}

// recordReads comes last, so the reads also show that no repeated write had an effect.
func (m *fixtureMaker) recordReads() {
	m.record(recordedCall{Method: "GET", Path: "/v1/kv?prefix=data:", InBackup: true})
	m.record(recordedCall{Method: "GET", Path: "/v1/tokens", InBackup: true})
	m.record(recordedCall{Method: "GET", Path: "/v1/cluster/table"}, "id", "epoch", "divisions", "settings")
}

// duringTransactions calls f while many transactions hold locks.
func (m *fixtureMaker) duringTransactions(f func()) {
	ctx, cancel := context.WithCancel(m.ctx)
	var started, running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for pair := range pairs {
		started.Add(1)
		running.Go(func() {
			call, done := incrementPair(pair), sync.OnceFunc(started.Done)
			for ok := true; ok; ok = ctx.Err() == nil {
				_, _ = m.node.Do(ctx, call.Method, call.Path, []byte(call.Body)) // any outcome will do
				done()
			}
		})
	}
	started.Wait()
	f()
}

// do sends a request that must succeed.
func (m *fixtureMaker) do(method, path, body string, header ...string) recordedCall {
	call := recordedCall{Method: method, Path: path, Body: body, Header: header}.send(m.ctx, m.t, m.node)
	if call.Status/100 != 2 {
		m.t.Fatalf("%+v", call)
	}
	return call
}

// record sends a request, and keeps its reply: all of it, or only some fields.
func (m *fixtureMaker) record(call recordedCall, fields ...string) {
	call = call.send(m.ctx, m.t, m.node)
	for _, line := range call.Reply {
		if object, ok := line.(map[string]any); ok && len(fields) > 0 {
			maps.DeleteFunc(object, func(name string, _ any) bool { return !slices.Contains(fields, name) })
		}
	}
	m.calls = append(m.calls, call)
}

func (m *fixtureMaker) command(args ...string) {
	m.t.Helper()
	check(m.t, runKvorum(m.ctx, append(args, "--endpoint="+m.node.URL())...))
}

func zipData(t *testing.T, nodes []*cluster.Node) []byte {
	directory := t.TempDir()
	for _, n := range nodes {
		check(t, os.CopyFS(filepath.Join(directory, n.Name), os.DirFS(n.Data)))
	}
	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	check(t, archive.AddFS(os.DirFS(directory)))
	check(t, archive.Close())
	return content.Bytes()
}
