package node_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/store"
)

// FuzzNarrowToken sends requests with a token that may write app: and read conf:. It must see and
// change nothing else.
func FuzzNarrowToken(f *testing.F) {
	for _, call := range permissionsTable {
		f.Add(call.method, call.path, "Idempotency-Key: a", call.body)
	}
	for _, key := range []string{"app:1", "conf:1", "app"} {
		f.Add("POST", "/v1/txn", "", `{"compare":[{"key":"app:9","value":"1"}],"then":[{"op":"delete",`+
			`"key":"app:2"}],"else":[{"op":"get","key":"`+key+`"}]}`)
		f.Add("POST", "/v1/batch?auto=true", "",
			`{"op":"get","key":"`+key+`"}`+"\n"+`{"op":"expiry","key":"`+key+`","ttl_ms":1}`)
		f.Add("DELETE", "/v1/kv?prefix="+key, "Kvorum-Shard: 0", "")
		f.Add("GET", "/v1/watch?previous=true&prefix="+key, "Accept: text/event-stream", "")
	}
	c := newCluster(f, testcluster.Options{Nodes: 1, Config: node.Config{Security: withSecrets(access.NewSecret())}})
	token, err := c.client.CreateToken(f.Context(), "app", wire.Permissions{
		Write: []string{"app:"},
		Read:  []string{"conf:"},
	})
	if err != nil {
		f.Fatal(err)
	}
	for key, value := range map[string]string{
		"app":    hiddenValue,
		"app;":   hiddenValue,
		"other":  hiddenValue,
		"conf:1": "1",
	} {
		eventuallyStatus(c, http.StatusOK, "PUT", "/v1/kv/"+key, value, c.token())
	}
	handler := c.Node("n1").Stack().API
	before := outsideOf(c.Node("n1"), "app:")
	f.Fuzz(func(t *testing.T, method, path, header, body string) {
		wait := callTimeout
		if strings.HasPrefix(path, wire.PathWatch) || strings.Contains(path, "wait") { // these do not end
			wait = 20 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		request, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
		if err != nil {
			return
		}
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
		request.Header.Set("Authorization", "Bearer "+token.Secret)
		reply := httptest.NewRecorder()
		handler.ServeHTTP(reply, request)
		for _, hidden := range []string{
			hiddenValue,
			base64.StdEncoding.EncodeToString([]byte(hiddenValue)),
			access.HashToken(token.Secret),
		} {
			if strings.Contains(reply.Body.String(), hidden) && !strings.Contains(method+path+header+body, hidden) {
				t.Errorf("the node says %q", reply.Body)
			}
		}
		if after := outsideOf(c.Node("n1"), "app:"); !reflect.DeepEqual(after, before) {
			t.Errorf("the node had %v, and now has %v", before, after)
			before = after
		}
	})
}

// outsideOf returns the tokens of a node, and its rows without those with a prefix.
func outsideOf(n *testcluster.Node, prefix string) map[string]any {
	table, _ := n.Router().Directory().Table()
	all := map[string]any{"": table.Tokens} // no key is empty
	for _, r := range n.Replicas().All() {
		r.Controller().View().Scan(store.Selection{}, func(key []byte, row store.Row) bool {
			if !bytes.HasPrefix(key, []byte(prefix)) {
				all[string(key)] = row
			}
			return true
		})
	}
	return all
}
