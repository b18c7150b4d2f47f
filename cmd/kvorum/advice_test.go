package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/wire"
)

func TestAdviceNamesTheFlagsForCredentials(t *testing.T) {
	t.Parallel()
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		wire.Errorf(wire.CodeUnauthorized, "no token").Problem().Write(w)
	})
	for flag, server := range map[string]*httptest.Server{"--token-file": httptest.NewServer(refuse), "--ca-cert": httptest.NewTLSServer(refuse)} {
		defer server.Close()
		_, err := testcluster.Connect(t, client.Config{Endpoints: []string{server.URL}, Retry: client.RetryPolicy{MaxAttempts: 1}}).Get(t.Context(), "key")
		if got := advice(err, commandLine{}); !strings.Contains(got, flag) {
			t.Errorf("%v: the advice %q does not name %s", err, got, flag)
		}
	}
}
