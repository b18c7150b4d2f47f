package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/wire"
)

// TestTokenRevokedBeforeTheEndOfTheBodyIsRefused: a client could otherwise keep a request waiting,
// and create a new token with it after its own was revoked.
func TestTokenRevokedBeforeTheEndOfTheBodyIsRefused(t *testing.T) {
	c := newSecuredCluster(t, 1, withSecrets(access.NewSecret()))
	root, err := c.client.CreateToken(t.Context(), "root", wire.Rights{Admin: true})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	waiting := map[*io.PipeWriter]*httptest.ResponseRecorder{}
	names := map[*io.PipeWriter]string{}
	for _, call := range rightsTable {
		if call.body == "" {
			continue
		}
		body, send := io.Pipe()
		request, reply := httptest.NewRequest(call.method, "http://localhost"+call.path, body), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+root.Secret)
		serving.Go(func() {
			c.nodes["n1"].stack.API.ServeHTTP(reply, request)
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
