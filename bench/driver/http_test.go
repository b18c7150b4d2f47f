package driver

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/bench/load"
)

func clientOf(t *testing.T, status int, outcome, body string) load.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Kvorum-Outcome", outcome)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	pool, err := HTTP(Target{Addresses: []string{server.Listener.Addr().String()}}, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool.Clients[0]
}

func TestOnlyAppliedPutsSucceed(t *testing.T) {
	const applied, overloaded = `{"outcome":"applied"}` + "\n", `{"code":"overloaded"}`
	for _, c := range []struct {
		puts, status        int
		outcome, body, want string
	}{
		{1, 204, "applied", "", "success"},
		{1, 200, "", "", "wrong"},
		{1, 404, "applied", "", "wrong"},
		{1, 429, "not-applied", overloaded, "refused"},
		{1, 503, "unknown", overloaded, "error"},
		{1, 503, "not-applied", `{"code":"no-leader"}`, "error"},
		{2, 200, "applied", applied + applied, "success"},
		{2, 200, "applied", applied + `{"outcome":"not-applied"}`, "error"},
	} {
		pairs := slices.Repeat([]load.Pair{{Key: []byte("k"), Value: []byte("v")}}, c.puts)
		got := "error"
		switch err := clientOf(t, c.status, c.outcome, c.body).Put(t.Context(), pairs); {
		case err == nil:
			got = "success"
		case errors.Is(err, load.ErrWrong):
			got = "wrong"
		case errors.Is(err, load.ErrRefused):
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestRepliesAreReadToTheirEnd(t *testing.T) {
	for _, value := range []string{"with a length", strings.Repeat("in chunks", 2000)} {
		client := clientOf(t, 200, "applied", value)
		for range 2 {
			if got, err := client.Get(t.Context(), []byte("k")); err != nil || string(got) != value {
				t.Errorf("%d of %d bytes: %v", len(got), len(value), err)
			}
		}
	}
}
