package console_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/access"
	"github.com/kvorum/kvorum/internal/browsertest"
	"github.com/kvorum/kvorum/wire"
)

const pathSignIn = "/console/api/sign-in"

func signIn(b *browsertest.Browser, token string) {
	b.Type("input[type=password]", token)
	b.Press(browsertest.Enter)
}

func TestConsoleShowsWhatTheTokenAllows(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startSecured(t)
	c.put(t, "app:color", "blue")
	c.put(t, "other", "private")
	b.Open(c.url + "/console")
	signIn(b, "kvt_a_b")
	b.WaitText("The token is unknown")

	signIn(b, c.token("reader", wire.Rights{Read: []string{"app:"}}))
	b.ClickText("app:color")
	b.WaitText("Revision (ETag) 1")
	for _, text := range []string{"Cluster", "Operations", "private", "Save", "Delete", "New key"} {
		b.WaitNoText(text)
	}
	b.Wait(`document.cookie === '' && localStorage.length + sessionStorage.length === 0`)
	find(b, "other")
	b.WaitText("may not read")
	b.WaitTextIn(".changes", "Choose keys that you may read")
	find(b, "app:")
	b.WaitText("Changes appear as they happen")
	_, err := c.kv.RevokeToken(t.Context(), "reader")
	check(t, err)
	b.WaitText("Your sign-in has ended")

	signIn(b, c.token("operator", wire.Rights{Admin: true}))
	b.WaitText(healthy)
	b.Reload()
	b.ClickText("Operations")
	b.ClickText("Back up…")
	backup := b.Download(func() { confirm(b, "gets 2 keys", "Download the backup", "kvorum backup verify") })
	if !strings.Contains(string(backup), `"private"`) {
		t.Errorf("the backup is %s", backup)
	}
	b.ClickText("Sign out")
	b.WaitText("Sign in with this token")
}

func TestCookieAllowsLessThanItsToken(t *testing.T) {
	t.Parallel()
	c := startSecured(t)
	set := c.send("POST", pathSignIn, "Authorization", "Bearer "+c.token("operator", wire.Rights{Admin: true})).Cookies()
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
	if policy := c.send("GET", "/console").Header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
		t.Errorf("the page has the policy %q", policy)
	}
}

func TestStreamsEndWithTheCookie(t *testing.T) {
	t.Parallel()
	c := startSecured(t)
	token := c.config.Security.Secrets[0].AdminToken()
	name := c.send("POST", pathSignIn, "Authorization", "Bearer "+token).Cookies()[0].Name
	cookie := name + "=" + access.NewCookieSigner([]string{token}).Sign(access.Cookie{Expires: time.Now().Add(6 * time.Second)})
	for _, stream := range []*http.Response{c.send("GET", "/v1/watch?prefix=", "Cookie", cookie), c.send("GET", "/console/api/overview", "Cookie", cookie)} {
		if _, err := io.ReadAll(stream.Body); err != nil || stream.StatusCode != 200 {
			t.Errorf("%s: %s, %v", stream.Request.URL, stream.Status, err)
		}
	}
	if got := c.send("GET", "/v1/kv", "Cookie", cookie).StatusCode; got != 401 {
		t.Errorf("with the expired cookie: %d", got)
	}
}
