//go:build integration

package jepsenlite

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// fixtures has a directory for each release. Its README.md describes them.
const fixtures = "testdata/formats"

// pairs is how many pairs of counters were being incremented when the nodes were killed.
const pairs = 32

// recordedCall is a request with the reply that a release gave, and that all later ones must give.
type recordedCall struct {
	Method, Path string
	Body         string   `json:",omitempty"`
	Header       []string `json:",omitempty"`
	InBackup     bool     // a restored cluster gives this reply, too
	Status       int
	Reply        []any // one JSON value for each line
}

func TestFormatsOfAllReleasesAreRead(t *testing.T) {
	releases, _ := filepath.Glob(fixtures + "/v*")
	if len(releases) == 0 {
		t.Fatal("there are no fixtures")
	}
	for _, release := range releases {
		t.Run(filepath.Base(release)+"/data", func(t *testing.T) { checkDataFixture(t, release) })
		t.Run(filepath.Base(release)+"/backup", func(t *testing.T) { checkBackupFixture(t, release) })
	}
}

func checkDataFixture(t *testing.T, release string) {
	ctx, c := within(t, 2*time.Minute), newFixtureCluster(t)
	archive, err := zip.OpenReader(filepath.Join(release, "data.zip"))
	check(t, err)
	defer archive.Close()
	check(t, os.CopyFS(filepath.Dir(c.Nodes[0].Data), archive))
	check(t, c.Start(ctx))
	for _, call := range readCalls(t, release) {
		call.verify(ctx, t, c.Nodes[0])
	}
	for pair := range pairs {
		call := incrementPair(pair).send(ctx, t, c.Nodes[0])
		results, _ := call.field("results").([]any)
		if len(results) != 2 || results[0].(map[string]any)["value"] != results[1].(map[string]any)["value"] {
			t.Errorf("a transaction that was open is applied in part: %v", call.Reply)
		}
	}
	awaitEqualReplicas(ctx, t, c)
}

func checkBackupFixture(t *testing.T, release string) {
	ctx, n := within(t, 2*time.Minute), startCluster(t, 1, 1, "--journal-bytes=1048576").Nodes[0]
	// Without a bound, restore would refuse a clock that is behind the time of the backup.
	check(t,
		runKvorum(ctx, "restore", filepath.Join(release, "backup.json"), "--revisions-above=1", "--endpoint="+n.URL()))
	for _, call := range readCalls(t, release) {
		if call.InBackup {
			call.verify(ctx, t, n)
		}
	}
}

// newFixtureCluster has three voters and a node with read replicas. Its name keeps it apart from
// other tests, which may now have the ports that are stored in a fixture.
func newFixtureCluster(t *testing.T) *cluster.Cluster {
	c := newCluster(t, 2, 4, "--cluster=formats", "--zone=a", "--journal-bytes=1048576", "--disk-reserve-bytes=65536")
	c.Nodes[3].SetFlags("--non-voting", "--zone=b")
	return c
}

func readCalls(t *testing.T, release string) (calls []recordedCall) {
	text, err := os.ReadFile(filepath.Join(release, "calls.json"))
	check(t, err)
	check(t, json.Unmarshal(text, &calls))
	return calls
}

// incrementPair is a transaction over two shards.
func incrementPair(pair int) recordedCall {
	return recordedCall{
		Method: "POST",
		Path:   "/v1/txn",
		Body: fmt.Sprintf(`{"then":[{"op":"increment","key":"pair:%d:0"},{"op":"increment","key":"pair:%[1]d:1"}]}`,
			pair),
	}
}

// send returns the call with its present reply. It repeats the request after temporary errors.
func (c recordedCall) send(ctx context.Context, t *testing.T, n *cluster.Node) recordedCall {
	t.Helper()
	var reply *cluster.Reply
	check(t, cluster.WaitFor(ctx, c.Path, func(ctx context.Context) (err error) {
		reply, err = n.Do(ctx, c.Method, c.Path, []byte(c.Body), c.Header...)
		if err == nil && (reply.Status >= http.StatusInternalServerError ||
			bytes.Contains(reply.Body, []byte("transaction-conflict"))) {
			return fmt.Errorf("%s", reply)
		}
		return err
	}))
	c.Status, c.Reply = reply.Status, nil
	for line := range bytes.Lines(reply.Body) {
		var value any
		check(t, json.Unmarshal(line, &value))
		c.Reply = append(c.Reply, value)
	}
	return c
}

// field returns a field of the reply's last line.
func (c recordedCall) field(name string) any { return c.Reply[len(c.Reply)-1].(map[string]any)[name] }

func (c recordedCall) verify(ctx context.Context, t *testing.T, n *cluster.Node) {
	t.Helper()
	if now := c.send(ctx, t, n); now.Status != c.Status || !matchesRecord(now.Reply, c.Reply) {
		t.Errorf("%s %s:\n got %d %v\nwant %d %v", c.Method, c.Path, now.Status, now.Reply, c.Status, c.Reply)
	}
}

// matchesRecord compares JSON values. Objects may have got new fields.
func matchesRecord(got, want any) bool {
	switch want := want.(type) {
	case []any:
		list, _ := got.([]any)
		return slices.EqualFunc(list, want, matchesRecord)
	case map[string]any:
		object, _ := got.(map[string]any)
		for name, value := range want {
			if !matchesField(name, object[name], value, want["expires_at"] != nil) {
				return false
			}
		}
		return true
	}
	return got == want
}

// matchesField lets times to live count down: while the nodes run, or always with a deadline.
func matchesField(name string, got, want any, hasDeadline bool) bool {
	if left, isNumber := got.(float64); isNumber && name == "ttl_ms" {
		return hasDeadline || (time.Duration(left-want.(float64))*time.Millisecond).Abs() < 5*time.Minute
	}
	return matchesRecord(got, want)
}

// awaitEqualReplicas compares replicas that have loaded a snapshot with those that have applied the
// log.
func awaitEqualReplicas(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	check(t, cluster.WaitFor(ctx, "equal replicas", func(ctx context.Context) error {
		status, err := c.Nodes[0].ClusterStatus(ctx)
		for _, shard := range status.Shards {
			for _, r := range slices.Concat(shard.Replicas, shard.ReadReplicas) {
				if r.Status == nil || r.Status.Digest != shard.Replicas[0].Status.Digest {
					return fmt.Errorf("shard %d differs at %s", shard.Shard, r.ID)
				}
			}
		}
		return err
	}))
}
