package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestRefusalsSayWhatIsWrong: the text of an error is true of the request, and helps who sent it.
func TestRefusalsSayWhatIsWrong(t *testing.T) {
	c := sharedCluster(t)
	c.put(t, c.front(), "message/a", "v")
	revision := strings.Trim(c.get(t, c.front(), "message/a").header.Get("Etag"), `"`)
	there, absent := keyPath("message/a"), keyPath("message/none-a")
	condition := func(name, value string) map[string]string { return map[string]string{name: value} }
	cases := []struct {
		request
		code   wire.Code
		title  string
		detail string
	}{
		{
			request{method: "PUT", path: there, header: condition("If-None-Match", "*")},
			wire.CodePreconditionFailed,
			"condition",
			"the key is at revision " + revision + ", and was to be created only if absent",
		},
		{
			request{method: "PUT", path: there, header: condition("If-Match", `"999999"`)},
			wire.CodePreconditionFailed,
			"condition",
			"the key is at revision " + revision + ", not at revision 999999: read it",
		},
		{
			request{method: "DELETE", path: there, header: condition("If-Match", `"999999"`)},
			wire.CodePreconditionFailed,
			"condition",
			"at revision " + revision + ", not at revision 999999",
		},
		{
			request{method: "GET", path: there, header: condition("If-Match", `"999999"`)},
			wire.CodePreconditionFailed,
			"condition",
			"at revision " + revision + ", so If-Match does not hold",
		},
		{
			request{method: "PUT", path: absent, header: condition("If-Match", "*")},
			wire.CodePreconditionFailed,
			"condition",
			"the key is absent, and was to be updated only if present",
		},
		{
			request{method: "PUT", path: absent, header: condition("If-Match", `"7"`)},
			wire.CodePreconditionFailed,
			"condition",
			"the key is absent, not at revision 7",
		},
		{
			request{method: "DELETE", path: absent, header: condition("If-Match", "*")},
			wire.CodePreconditionFailed,
			"condition",
			"the key is absent",
		},
		{
			request{method: "GET", path: absent, header: condition("If-Match", "*")},
			wire.CodePreconditionFailed,
			"condition",
			"the key is absent",
		},
		{request{method: "GET", path: absent}, wire.CodeNotFound, "no such key", "absent"},
		{
			request{method: "POST", path: "/v1/cluster/shards/9/snapshot"},
			wire.CodeNoSuchShard,
			"no such shard",
			"no shard 9: the shards are 0, 1, 2",
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/9/transfer-leader"},
			wire.CodeNoSuchShard,
			"no such shard",
			"no shard 9: the shards are 0, 1, 2",
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/-1/snapshot"},
			wire.CodeInvalidRequest,
			"malformed",
			`"-1" is not a shard number`,
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/0/snapshot?wait=1"},
			wire.CodeInvalidRequest,
			"malformed",
			"wait",
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/0/snapshot", body: []byte(`{"to":"x"}`)},
			wire.CodeInvalidRequest,
			"malformed",
			"to",
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/0/transfer-leader?to=s0n1"},
			wire.CodeInvalidRequest,
			"malformed",
			`into the body, not into the query: {"to":`,
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/0/transfer-leader", body: []byte(`{"To":"s0n1"}`)},
			wire.CodeInvalidRequest,
			"malformed",
			`it is spelt "to"`,
		},
		{
			request{method: "POST", path: "/v1/cluster/shards/0/transfer-leader", body: []byte(`{"to":1}`)},
			wire.CodeInvalidRequest,
			"malformed",
			"want text in quotes",
		},
		{
			request{method: "GET", path: "/v1/operations/never-used"},
			wire.CodeNoSuchOperation,
			"Idempotency-Key",
			"does not mean that it was not applied",
		},
	}
	for _, tc := range cases {
		for _, base := range []string{c.front(), c.base(c.leader(t, 1))} {
			tc.base = base
			r := c.do(t, tc.request)
			var problem wire.Problem
			err := json.Unmarshal(r.body, &problem)
			if err != nil || problem.Code != tc.code || !strings.Contains(problem.Title, tc.title) ||
				!strings.Contains(problem.Detail, tc.detail) {
				t.Errorf("%s %s %v: %s (%v), want %s, %q, %q",
					tc.method, tc.path, tc.header, r.body, err, tc.code, tc.title, tc.detail)
			}
			if strings.Contains(string(r.body), "Go struct") || strings.Contains(string(r.body), "Go value") {
				t.Errorf("%s speaks of Go's types", r.body)
			}
		}
	}
}

// TestBatchRefusalsNameFields: errors of a batch's lines name their fields, not headers and paths
// of other requests.
func TestBatchRefusalsNameFields(t *testing.T) {
	c := sharedCluster(t)
	c.put(t, c.front(), "message/b", "v")
	lines := []struct{ line, detail string }{
		{`{"op":"put","key":"message/b","value":"w","if_absent":true}`, "was to be created only if absent"},
		{`{"op":"put","key":"message/none-b","value":"w","if_present":true}`, "was to be updated only if present"},
		{`{"op":"delete","key":"message/b","if_revision":999999}`, "not at revision 999999"},
		{`{"op":"get"}`, "the key is missing or empty: give key, or key_base64"},
		{`{"key":"k"}`, "op is missing: give put, get, delete, increment or expiry"},
		{`{"op":"fetch","key":"k"}`, `op "fetch" is unknown`},
		{`{"op":"set","key":"k","value":"v"}`, `op "set" is unknown: use put, get, delete, increment or expiry`},
		{`{"op":"get","key":"k","value":"v"}`, "only a put takes a value"},
		{`{"op":"get","key":"k","if_present":true}`, "leave out if_absent"},
		{`{"op":"put","key":"k"}`, "a put needs value or value_base64"},
		{`{"op":"put","key":"k","value":"v","Key":"l"}`, `field "Key" is unknown: it is spelt "key"`},
		{`{"op":"get","key":"k"}{"op":"get","key":"l"}`, "--data-binary"},
		{`get k`, "the line is not JSON"},
		{`[]`, "want one object"},
	}
	var body strings.Builder
	for _, l := range lines {
		body.WriteString(l.line + "\n")
	}
	for i, result := range c.rawBatch(t, c.front(), []byte(body.String())) {
		if result.Problem == nil || !strings.Contains(result.Problem.Detail, lines[i].detail) ||
			strings.Contains(result.Problem.Detail, "If-") || strings.Contains(result.Problem.Detail, "/v1/") {
			t.Errorf("%s: %+v, want %q", lines[i].line, result.Problem, lines[i].detail)
		}
	}
}

// TestWriteToIncompleteClusterSaysWhatIsMissing: an error during the first start names the nodes
// that are missing, not just "no leader".
func TestWriteToIncompleteClusterSaysWhatIsMissing(t *testing.T) {
	n := testcluster.New(t, testcluster.Options{}).Add()
	n.Config.Node, n.Config.Join = "n0", []string{"127.0.0.1:1", "127.0.0.1:2"}
	n.Config.Timing.LeaderWait = time.Millisecond
	n.Start()
	c := &cluster{spec: loadDescription(t)}
	eventually(t, "the node to look for the others", func() error {
		r := c.do(t, request{method: "PUT", base: "http://" + n.APIAddress(), path: keyPath("b"), body: []byte("v")})
		if r.status != http.StatusServiceUnavailable || !strings.Contains(string(r.body), "missing: 127.0.0.1:1") {
			return fmt.Errorf("%d: %s", r.status, r.body)
		}
		return nil
	})
}
