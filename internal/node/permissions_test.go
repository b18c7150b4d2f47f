package node_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// needs are what a call may need, and what the callers of the test have.
const (
	nothing        = "nothing"
	someToken      = "any token"
	somePermission = "any permission"
	readOwn        = "read app:"
	writeOwn       = "write app:"
	readAll        = "read all"
	writeAll       = "write all"
	everything     = "admin"
	callTimeout    = 10 * time.Second
)

// permissionsTable says what each call needs. Each path and method of the API's description must be
// in it.
var permissionsTable = []struct{ method, path, body, needs string }{
	{"GET", "/v1/kv/app:1", "", readOwn},
	{"GET", "/v1/kv/app", "", readAll},
	{"HEAD", "/v1/kv/app:1", "", readOwn},
	{"PUT", "/v1/kv/app:1", "1", writeOwn},
	{"PUT", "/v1/kv/other", "1", writeAll},
	{"DELETE", "/v1/kv/app:1", "", writeOwn},
	{"POST", "/v1/kv/app:1/increment", "", writeOwn},
	{"POST", "/v1/kv/other/increment", "", writeAll},
	{"POST", "/v1/kv/app:1/expiry?ttl=1m", "", writeOwn},
	{"GET", "/v1/kv", "", readAll},
	{"GET", "/v1/kv?prefix=app", "", readAll},
	{"GET", "/v1/kv?prefix=app:", "", readOwn},
	{"GET", "/v1/kv?prefix=app:x", "", readOwn},
	{"HEAD", "/v1/kv?prefix=app:", "", readOwn},
	{"DELETE", "/v1/kv?prefix=app:x", "", writeOwn},
	{"DELETE", "/v1/kv?prefix=ap", "", writeAll},
	{"POST", "/v1/txn", `{"then":[{"op":"get","key":"app:1"}]}`, readOwn},
	{"POST", "/v1/txn", `{"compare":[{"key":"other","absent":true}],"then":[{"op":"get","key":"app:1"}]}`, readAll},
	{"POST", "/v1/txn", `{"then":[{"op":"put","key":"app:1","value":"1"}]}`, writeOwn},
	{
		"POST",
		"/v1/txn",
		`{"then":[{"op":"get","key":"app:1"}],"else":[{"op":"put","key":"other","value":"1"}]}`,
		writeAll,
	},
	{"GET", "/v1/watch?key=app:1&from=now", "", readOwn},
	{"HEAD", "/v1/watch?prefix=app&from=now", "", readAll},
	{"POST", "/v1/batch", `{"op":"get","key":"app:1"}`, readOwn},
	{"POST", "/v1/batch", `{"op":"put","key":"other","value":"1"}`, writeAll},
	{"POST", "/v1/batch", `{"op":"restore","key":"app:1","value":"1","revision":1,"base_revision":1}`, everything},
	{"GET", "/v1/operations/x", "", somePermission},
	{"HEAD", "/v1/operations/x", "", somePermission},
	{"GET", "/v1/backup", "", readAll},
	{"HEAD", "/v1/backup", "", readAll},
	{"POST", "/v1/restore", "{}", everything},
	{"GET", "/v1/cluster", "", everything},
	{"HEAD", "/v1/cluster", "", everything},
	{"GET", "/v1/cluster/table", "", somePermission},
	{"HEAD", "/v1/cluster/table", "", somePermission},
	{"GET", "/v1/cluster/findings", "", everything},
	{"HEAD", "/v1/cluster/findings", "", everything},
	{"GET", "/v1/cluster/plan", "", everything},
	{"HEAD", "/v1/cluster/plan", "", everything},
	{"POST", "/v1/cluster/shards/0/transfer-leader", "{}", everything},
	{"POST", "/v1/cluster/shards/77/split", "{}", everything},
	{"POST", "/v1/cluster/shards/0/snapshot", "{}", everything},
	{"POST", "/v1/cluster/settings", "{}", everything},
	{"POST", "/v1/cluster/init", "", everything},
	{"POST", "/v1/cluster/nodes/none/drain", "{}", everything},
	{"DELETE", "/v1/cluster/nodes/none", "", everything},
	{"GET", "/v1/tokens", "", everything},
	{"HEAD", "/v1/tokens", "", everything},
	{"POST", "/v1/tokens", "{}", everything},
	{"DELETE", "/v1/tokens/none", "", everything},
	{"GET", "/v1/health/live", "", nothing},
	{"HEAD", "/v1/health/live", "", nothing},
	{"GET", "/v1/health/ready", "", nothing},
	{"HEAD", "/v1/health/ready", "", nothing},
	{"GET", "/v1/health/replicated", "", nothing},
	{"HEAD", "/v1/health/replicated", "", nothing},
	{"GET", "/v1/health/leader", "", nothing},
	{"HEAD", "/v1/health/leader", "", nothing},
	{"GET", "/v1/openapi.yaml", "", nothing},
	{"HEAD", "/v1/openapi.yaml", "", nothing},
	{"GET", "/console", "", nothing},
	{"GET", "/console/api/sign-in", "", nothing},
	{"POST", "/console/api/sign-in", "", someToken},
	{"GET", "/console/api/usage?prefix=app:", "", readOwn},
	{"GET", "/console/api/usage?prefix=app", "", readAll},
	{"GET", "/console/api/overview", "", everything},
	{"GET", "/console/api/split-plan/0", "", everything},
	{"GET", "/console/api/drain-plan/n1", "", everything},
	{"GET", "/metrics", "", everything},
	{"HEAD", "/metrics", "", everything},
}

// TestPermissionsOfEachCall sends each call with each kind of token.
func TestPermissionsOfEachCall(t *testing.T) {
	c := newCluster(t, testcluster.Options{
		Nodes:  1,
		Config: node.Config{Security: node.Security{Secrets: []access.Secret{access.NewSecret()}, PublicHealth: true}},
	})
	callers := map[string][]string{ // what the holder of each token has
		"":     {nothing},
		"ro":   {nothing, someToken, somePermission, readOwn},
		"rw":   {nothing, someToken, somePermission, readOwn, writeOwn},
		"roa":  {nothing, someToken, somePermission, readOwn, readAll},
		"rwa":  {nothing, someToken, somePermission, readOwn, writeOwn, readAll, writeAll},
		"root": {nothing, someToken, somePermission, readOwn, writeOwn, readAll, writeAll, everything},
	}
	tokens := map[string]string{}
	for name, permissions := range map[string]wire.Permissions{
		"ro":   {Read: []string{"app:"}},
		"rw":   {Write: []string{"app:"}},
		"roa":  {Read: []string{""}},
		"rwa":  {Write: []string{""}},
		"root": {Admin: true},
	} {
		created, err := c.client.CreateToken(t.Context(), name, permissions)
		if err != nil {
			t.Fatal(err)
		}
		tokens[name] = created.Secret
	}
	for _, call := range permissionsTable {
		for name, has := range callers {
			status, body := c.call(call.method, call.path, call.body, tokens[name])
			refused := status == http.StatusUnauthorized || strings.Contains(body, `"not-allowed"`) ||
				(call.method == http.MethodHead && status == http.StatusForbidden)
			if refused == slices.Contains(has, call.needs) {
				t.Errorf("%s %s %s needs %s; token %q (%v): %d %.300s",
					call.method, call.path, call.body, call.needs, name, has[len(has)-1], status, body)
			}
		}
	}
}

// call sends a request to n1, and returns the status and the beginning of the reply.
func (c *cluster) call(method, path, body, token string) (int, string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), callTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+c.Node("n1").APIAddress()+path,
		strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	transport := http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return c.Dial(ctx, address)
		},
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	text := make([]byte, 2000) // a watch does not end
	n, _ := io.ReadAtLeast(response.Body, text, 1)
	return response.StatusCode, string(text[:n])
}

// TestPermissionsTableHasAllCalls compares the table with the API's description.
func TestPermissionsTableHasAllCalls(t *testing.T) {
	var api struct {
		Paths map[string]map[string]any
	}
	if err := yaml.Unmarshal([]byte(wire.OpenAPI()), &api); err != nil || len(api.Paths) < 20 {
		t.Fatalf("%d paths, %v", len(api.Paths), err)
	}
	for path, methods := range api.Paths {
		for _, method := range []string{"get", "head", "put", "post", "delete"} {
			if methods[method] == nil {
				continue
			}
			if !slices.ContainsFunc(permissionsTable, func(call struct{ method, path, body, needs string }) bool {
				return strings.EqualFold(call.method, method) && matches(path, call.path)
			}) {
				t.Errorf("%s %s is not in the table of permissions", strings.ToUpper(method), path)
			}
		}
	}
}

// matches reports whether path is one that a template such as /v1/kv/{key} stands for.
func matches(template, path string) bool {
	path, _, _ = strings.Cut(path, "?")
	want, got := strings.Split(template, "/"), strings.Split(path, "/")
	return len(want) == len(got) && !slices.ContainsFunc(want, func(part string) bool {
		i := slices.Index(want, part)
		return part != got[i] && !strings.HasPrefix(part, "{")
	})
}

// TestAuditLog: it says who did what, without secrets.
func TestAuditLog(t *testing.T) {
	var log testcluster.Buffer
	config := node.Config{Security: withSecrets(access.NewSecret()), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	c := newCluster(t, testcluster.Options{Nodes: 1, Config: config})
	created, err := c.client.CreateToken(t.Context(), "my app", wire.Permissions{Write: []string{"secret prefix"}})
	if err != nil {
		t.Fatal(err)
	}
	c.call("POST", "/v1/cluster/nodes/n1/drain", "{}", created.Secret)
	c.call("POST", "/v1/cluster/nodes/n1/drain", "{}", "") // by nobody: not in the log
	text := log.String()
	var lines []string
	for line := range strings.Lines(text) {
		if strings.Contains(line, "msg=administration") {
			lines = append(lines, line)
		}
	}
	if len(lines) != 2 || !strings.Contains(lines[0], `what="my app" by="the cluster's secret"`) ||
		!strings.Contains(lines[0], "outcome=applied") ||
		!strings.Contains(lines[1], `by="my app"`) || !strings.Contains(lines[1], "not-allowed") {
		t.Errorf("the log says %q", lines)
	}
	for _, secret := range []string{created.Secret, c.token(), "secret prefix"} {
		if strings.Contains(text, secret) {
			t.Errorf("the log has %q", secret)
		}
	}
}

// TestTokenRevokedBeforeTheEndOfTheBodyIsRefused: a client could otherwise keep a request waiting,
// and create a new token with it after its own was revoked.
func TestTokenRevokedBeforeTheEndOfTheBodyIsRefused(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 1, Config: node.Config{Security: withSecrets(access.NewSecret())}})
	root, err := c.client.CreateToken(t.Context(), "root", wire.Permissions{Admin: true})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	waiting := map[*io.PipeWriter]*httptest.ResponseRecorder{}
	names := map[*io.PipeWriter]string{}
	for _, call := range permissionsTable {
		if call.body == "" {
			continue
		}
		body, send := io.Pipe()
		request, reply := httptest.NewRequest(call.method, "http://localhost"+call.path, body), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+root.Secret)
		serving.Go(func() {
			c.Node("n1").Stack().API.ServeHTTP(reply, request)
			body.Close()
		})
		if _, err := io.WriteString(send, call.body); err == nil { // else it was answered without its body
			waiting[send], names[send] = reply, call.method+" "+call.path
		}
	}
	if _, err := c.client.RevokeToken(t.Context(), "root"); err != nil || len(waiting) < 10 {
		t.Errorf("%d calls wait: %v", len(waiting), err)
	}
	for send := range waiting {
		send.Close()
	}
	serving.Wait()
	for send, reply := range waiting {
		if reply.Code != http.StatusUnauthorized {
			t.Errorf("%s: %d %s", names[send], reply.Code, reply.Body)
		}
	}
}

// TestPermissionsWithoutValidToken sends each call of the table without a token, for other settings
// of --anonymous and --public than TestPermissionsOfEachCall has, and with tokens that are not
// valid.
func TestPermissionsWithoutValidToken(t *testing.T) {
	for name, test := range map[string]struct {
		security node.Security
		has      []string
		public   []string // paths
	}{
		"none": {node.Security{}, nil, []string{"/v1/openapi.yaml", "/console", "/console/api/sign-in"}},
		"metrics": {
			node.Security{PublicMetrics: true},
			nil,
			[]string{"/v1/openapi.yaml", "/console", "/console/api/sign-in", "/metrics"},
		},
		"read": {
			node.Security{Anonymous: wire.Permissions{Read: []string{""}}},
			[]string{nothing, somePermission, readOwn, readAll},
			nil,
		},
		"write": {
			node.Security{Anonymous: wire.Permissions{Write: []string{""}}},
			[]string{nothing, somePermission, readOwn, readAll, writeOwn, writeAll},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.security.Secrets = []access.Secret{access.NewSecret()}
			c := newCluster(t, testcluster.Options{Nodes: 1, Config: node.Config{Security: test.security}})
			invalid := invalidTokens(c)
			for _, call := range permissionsTable {
				status, body := c.call(call.method, call.path, call.body, "")
				refused := status == http.StatusUnauthorized ||
					strings.Contains(body, `"`+string(wire.CodeUnauthorized)+`"`)
				if refused == (slices.Contains(test.has, call.needs) ||
					(call.needs != someToken && slices.Contains(test.public, call.path))) {
					t.Errorf("%+v without a token: %d %.300s", call, status, body)
				}
				for kind, token := range invalid {
					status, body := c.call(call.method, call.path, call.body, token)
					if status != http.StatusUnauthorized {
						t.Errorf("%+v with a %s token: %d %.300s", call, kind, status, body)
					}
				}
			}
		})
	}
}

func invalidTokens(c *cluster) map[string]string {
	tokens := map[string]string{"foreign": access.NewSecret().AdminToken()}
	for _, name := range []string{"guessed", "revoked"} {
		created, err := c.client.CreateToken(c.t.Context(), name, wire.Permissions{Admin: true})
		if err != nil {
			c.t.Fatal(err)
		}
		eventuallyStatus(c, http.StatusOK, "GET", "/v1/tokens", "", created.Secret)
		tokens[name] = created.Secret
	}
	if _, err := c.client.RevokeToken(c.t.Context(), "revoked"); err != nil {
		c.t.Fatal(err)
	}
	tokens["guessed"] += "x"
	return tokens
}
