//go:build go1.25

package client

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// TestSecretsAreNotSentUnprotected: nobody between two machines may read them.
func TestSecretsAreNotSentUnprotected(t *testing.T) {
	secrets := map[string]Config{
		"token":  {Token: "secret"},
		"header": {Header: http.Header{"authorization": {"Basic secret"}}},
		"cookie": {Header: http.Header{"Cookie": {"a=secret"}}},
	}
	for endpoint, allowed := range map[string]bool{
		"http://127.0.0.1:8080":             true,
		"http://localhost:8080":             true,
		"http://[::1]:8080":                 true,
		"https://kv1:8080":                  true,
		"http://kv1:8080":                   false,
		"http://10.0.0.1:8080":              false,
		"http://127.0.0.1.example.org:8080": false,
	} {
		for name, config := range secrets {
			config.Endpoints = []string{endpoint}
			if _, err := New(config); (err == nil) != allowed {
				t.Errorf("%s to %s: got %v, want allowed %v", name, endpoint, err, allowed)
			}
		}
		scheme, host, _ := strings.Cut(endpoint, "://")
		if _, err := New(Config{Endpoints: []string{scheme + "://user:secret@" + host}}); (err == nil) != allowed {
			t.Errorf("password to %s: got %v, want allowed %v", endpoint, err, allowed)
		}
		if _, err := New(Config{Endpoints: []string{endpoint}, Header: http.Header{"X-Tenant": {"a"}}}); err != nil {
			t.Errorf("no secret to %s: got %v", endpoint, err)
		}
	}
}

func TestErrorsHaveNoPassword(t *testing.T) {
	for _, endpoint := range []string{
		"http://user:secret@kv1:port", "http://user:secret@kv1/path", "http://user:secret@kv1:8080",
		"ftp://user:secret@kv1",
	} {
		if _, err := New(Config{Endpoints: []string{endpoint}}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", endpoint, err)
		}
	}
}

func TestRequestsCarryWhoTheClientIs(t *testing.T) {
	for name, test := range map[string]struct {
		change   func(*Config)
		user     string
		name, is string
	}{
		"token":             {func(c *Config) { c.Token = "kvt_a_b" }, "", "Authorization", "Bearer kvt_a_b"},
		"token from a file": {func(c *Config) { c.Token = " kvt_a_b\r\n" }, "", "Authorization", "Bearer kvt_a_b"},
		"password":          {func(*Config) {}, "me:word@", "Authorization", "Basic bWU6d29yZA=="},
		"header":            {func(c *Config) { c.Header = http.Header{"X-Tenant": {"a"}} }, "", "X-Tenant", "a"},
	} {
		c := Config{Endpoints: []string{"http://" + test.user + "127.0.0.1:1"}}
		test.change(&c)
		kv, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		request := kv.sender.newRequest(t.Context(), &request{method: http.MethodGet, path: "/"},
			kv.routes.endpoints[0], nil)
		if got := request.Header.Get(test.name); got != test.is {
			t.Errorf("%s: the header %s is %q, want %q", name, test.name, got, test.is)
		}
	}
}

func TestHeadersThatCannotBeSentAreRefused(t *testing.T) {
	for _, config := range []Config{
		{Token: "secret\nsecret"},
		{UserAgent: "a\n"},
		{Header: http.Header{"A": {"secret\n"}}},
		{Header: http.Header{"A:": {"secret"}}},
	} {
		if _, err := New(config); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: got %v", config, err)
		}
	}
}

func TestWatchThatCannotBeSentEnds(t *testing.T) {
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	for after, want := range map[string]string{"1\n": "line break", "": "unknown authority"} {
		c := connect(t, nil, untrusted.URL)
		for event, err := range c.Watch(testContext(t), WatchOptions{Key: "k", After: after}) {
			if event.Kind == wire.EventStale {
				continue
			}
			var e *Error
			if !errors.As(err, &e) || e.Attempts > wrongClusterRounds+1 || !strings.Contains(e.Error(), want) {
				t.Errorf("got %v, want %q soon", err, want)
			}
		}
	}
}
