package node_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestRepliesHaveNoHashOfAToken(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(1, withSecrets(secret)))
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		for _, call := range []struct{ method, path, body, has string }{
			{"POST", "/v1/tokens", `{"name":"app","admin":true}`, `"app"`},
			{"GET", "/v1/tokens", "", `"app"`},
			{"GET", "/v1/cluster/table", "", `"slots"`},
			{"GET", "/v1/cluster", "", `"slots"`},
			{"DELETE", "/v1/tokens/app", "", `"app"`},
		} {
			response, body := c.send(admin, call.method, c.Nodes[0], call.path, call.body)
			if response.StatusCode != http.StatusOK || !strings.Contains(body, call.has) ||
				strings.Contains(body, `"hash"`) {
				t.Errorf("%s %s: %d %s", call.method, call.path, response.StatusCode, body)
			}
		}
	})
}

// TestRefusalAsksForAToken: a browser asks for a password only after the challenge Basic.
func TestRefusalAsksForAToken(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(1, withSecrets(secret)))
		want := []string{`Bearer realm="kvorum"`, `Basic realm="kvorum", charset="UTF-8"`}
		for name, token := range map[string]string{"no token": "", "wrong token": access.NewSecret().AdminToken()} {
			response, _ := c.send(client.Config{Token: token, TLS: trusting(t, secret)}, "GET", c.Nodes[0],
				"/v1/kv/k", "")
			got := response.Header.Values("WWW-Authenticate")
			if response.StatusCode != http.StatusUnauthorized || !slices.Equal(got, want) {
				t.Errorf("%s: %d with the challenges %q", name, response.StatusCode, got)
			}
		}
	})
}

func TestNullPrefixGrantsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(1, withSecrets(secret)))
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		for _, request := range []string{`{"name":"a","read":[null]}`, `{"name":"b","write":["app:",null]}`} {
			response, body := c.send(admin, "POST", c.Nodes[0], "/v1/tokens", request)
			if response.StatusCode != http.StatusBadRequest || !strings.Contains(body, "a prefix is null") {
				t.Errorf("%s: %d %s", request, response.StatusCode, body)
			}
		}
	})
}
