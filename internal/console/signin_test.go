//go:build integration

package console_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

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
	b.Open(c.url + "/console#data?key=other")
	signIn(b, "kvt_a_b")
	b.WaitText("The token is unknown")

	signIn(b, c.token("reader", wire.Permissions{Read: []string{"app:"}}))
	b.WaitText("You may not read the key other")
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

	signIn(b, c.token("operator", wire.Permissions{Admin: true}))
	b.WaitTextIn(".editor h2", "app:color") // the link outlasts the sign-in
	b.ClickText("Cluster")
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
