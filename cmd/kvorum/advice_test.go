package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestAdviceNamesTheFlagsForCredentials(t *testing.T) {
	t.Parallel()
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		wire.Errorf(wire.CodeUnauthorized, "no token").Problem().Write(w)
	})
	for flag, server := range map[string]*httptest.Server{
		"--token-file": httptest.NewServer(refuse),
		"--ca-cert":    httptest.NewTLSServer(refuse),
	} {
		defer server.Close()
		_, err := testcluster.Connect(t, client.Config{
			Endpoints: []string{server.URL},
			Retry:     client.RetryPolicy{MaxAttempts: 1},
		}).Get(t.Context(), "key")
		if got := advice(err, commandLine{}); !strings.Contains(got, flag) {
			t.Errorf("%v: the advice %q does not name %s", err, got, flag)
		}
	}
}

func TestAdviceReachesTheSameClusterByAnotherCommand(t *testing.T) {
	notReady := &client.Error{Code: wire.CodeNotReady, Status: http.StatusServiceUnavailable}
	flags := []string{"--json", "--endpoint=https://:token@a:1,b:1", "--secret-file=s"}
	for command, want := range map[string]string{
		"get": "; '" + programName() +
			" cluster status --endpoint=https://a:1,b:1 --secret-file=s' shows what each node says",
		"cluster status": "",
		"cluster init":   "",
	} {
		if got := advice(notReady, commandLine{words: strings.Fields(command), flags: flags}); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestSuggestedCommandsExist(t *testing.T) {
	app := quietParser(t, new(commands)).Model.Node
	for _, hints := range []map[string]string{otherCommands, misplacedFlags} {
		for typed, suggested := range hints {
			if _, err := sortArguments(app, strings.Fields(suggested)); err != nil {
				t.Errorf("the hint for %s: %v", typed, err)
			}
		}
	}
}
