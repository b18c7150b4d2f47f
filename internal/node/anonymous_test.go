package node

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/wire"
)

// TestRightsWithoutValidToken sends each call of the table without a token, for other settings of
// --anonymous and --public than TestRightsOfEachCall has, and with tokens that are not valid.
func TestRightsWithoutValidToken(t *testing.T) {
	for name, test := range map[string]struct {
		security Security
		has      []string
		public   []string // paths
	}{
		"none":    {Security{}, nil, []string{"/v1/openapi.yaml", "/console", "/console/api/sign-in"}},
		"metrics": {Security{PublicMetrics: true}, nil, []string{"/v1/openapi.yaml", "/console", "/console/api/sign-in", "/metrics"}},
		"read":    {Security{Anonymous: wire.Rights{Read: []string{""}}}, []string{nothing, someRight, readOwn, readAll}, nil},
		"write":   {Security{Anonymous: wire.Rights{Write: []string{""}}}, []string{nothing, someRight, readOwn, readAll, writeOwn, writeAll}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.security.Secrets = []access.Secret{access.NewSecret()}
			c := newSecuredCluster(t, 1, test.security)
			invalid := invalidTokens(c)
			for _, call := range rightsTable {
				status, body := c.call(call.method, call.path, call.body, "")
				refused := status == http.StatusUnauthorized || strings.Contains(body, `"`+string(wire.CodeUnauthorized)+`"`)
				if refused == (slices.Contains(test.has, call.needs) || call.needs != someToken && slices.Contains(test.public, call.path)) {
					t.Errorf("%+v without a token: %d %.300s", call, status, body)
				}
				for kind, token := range invalid {
					if status, body := c.call(call.method, call.path, call.body, token); status != http.StatusUnauthorized {
						t.Errorf("%+v with a %s token: %d %.300s", call, kind, status, body)
					}
				}
			}
		})
	}
}

func invalidTokens(c *growingCluster) map[string]string {
	tokens := map[string]string{"foreign": access.NewSecret().AdminToken()}
	for _, name := range []string{"guessed", "revoked"} {
		created, err := c.client.CreateToken(c.t.Context(), name, wire.Rights{Admin: true})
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
