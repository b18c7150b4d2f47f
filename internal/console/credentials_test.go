package console_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
)

const pathSignIn = "/console/api/sign-in"

func TestCookieAllowsLessThanItsToken(t *testing.T) {
	t.Parallel()
	c := startSecured(t)
	set := c.send("POST", pathSignIn, "Authorization",
		"Bearer "+c.token("operator", wire.Permissions{Admin: true})).Cookies()
	if len(set) != 1 || !set[0].HttpOnly || set[0].SameSite != http.SameSiteStrictMode || set[0].MaxAge != 1800 {
		t.Fatalf("cookies: %v", set)
	}
	script := []string{"Kvorum-Console", "1"}
	for _, test := range []struct {
		method, path string
		headers      []string
		want         int
	}{
		{"GET", "/v1/cluster", nil, 200},
		{"PUT", "/v1/kv/a", script, 201},
		{"PUT", "/v1/kv/a", nil, 401},
		{"POST", "/v1/cluster/shards/0/split", nil, 401},
		{"PUT", "/v1/kv/a", append(script, "Sec-Fetch-Site", "same-site"), 403},
		{"GET", "/v1/kv/a", []string{"Sec-Fetch-Site", "cross-site"}, 403},
		{"POST", pathSignIn, script, 401},
		{"POST", "/v1/tokens", script, 401},
	} {
		headers := append([]string{"Cookie", set[0].Name + "=" + set[0].Value}, test.headers...)
		if got := c.send(test.method, test.path, headers...).StatusCode; got != test.want {
			t.Errorf("%s %s with %v: %d, want %d", test.method, test.path, test.headers, got, test.want)
		}
	}
	policy := c.send("GET", "/console").Header.Get("Content-Security-Policy")
	if !strings.HasPrefix(policy, "default-src 'none'") {
		t.Errorf("the page has the policy %q", policy)
	}
}

func TestStreamsEndWithTheCookie(t *testing.T) {
	t.Parallel()
	c := startSecured(t)
	token := c.Config.Security.Secrets[0].AdminToken()
	name := c.send("POST", pathSignIn, "Authorization", "Bearer "+token).Cookies()[0].Name
	cookie := name + "=" + access.NewCookieSigner([]string{token}).Sign(access.Cookie{
		Expires: time.Now().Add(6 * time.Second),
	})
	for _, stream := range []*http.Response{
		c.send("GET", "/v1/watch?prefix=", "Cookie", cookie),
		c.send("GET", "/console/api/overview", "Cookie", cookie),
	} {
		if _, err := io.ReadAll(stream.Body); err != nil || stream.StatusCode != 200 {
			t.Errorf("%s: %s, %v", stream.Request.URL, stream.Status, err)
		}
	}
	if got := c.send("GET", "/v1/kv", "Cookie", cookie).StatusCode; got != 401 {
		t.Errorf("with the expired cookie: %d", got)
	}
}

func TestURLTakesOnlyTokensThatReadAndOnlyForWatches(t *testing.T) {
	t.Parallel()
	c := startSecured(t)
	reader := c.token("reader", wire.Permissions{Read: []string{"a"}})
	for path, want := range map[string]int{
		"/v1/watch?key=a&access_token=" + reader: http.StatusOK,
		"/v1/watch?key=b&access_token=" + reader: http.StatusForbidden,
		"/v1/watch?key=a&access_token=kvt_a_b":   http.StatusUnauthorized,
		"/v1/tokens?access_token=" + reader:      http.StatusUnauthorized,
		"/v1/watch?key=a&access_token=" +
			c.token("writer", wire.Permissions{Write: []string{"a"}}): http.StatusForbidden,
		"/v1/watch?key=a&access_token=" + c.token("admin", wire.Permissions{Admin: true}): http.StatusForbidden,
	} {
		if got := c.send(http.MethodGet, path, "Accept", wire.MediaTypeEvents).StatusCode; got != want {
			t.Errorf("%s: status %d, want %d", path, got, want)
		}
	}
}
