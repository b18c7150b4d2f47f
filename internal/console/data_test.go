//go:build integration

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

func TestDataView(t *testing.T) {
	t.Parallel()
	browser := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 2})
	for _, part := range []struct {
		name string
		run  func(*testing.T, *browsertest.Browser, *cluster)
	}{
		{"follows changes", followsChanges},
		{"has a link for each key", linksToKeys},
		{"keeps the write of another client", keepsOtherWrite},
		{"creates, expires and deletes by keyboard", worksByKeyboard},
		{"changes no byte", changesNoByte},
		{"shows a part of long keys and values", showsPartOfLongData},
		{"shows a failure after the dialog was closed", showsLateFailure},
		{"pages through folders of both kinds", pagesThroughFolders},
	} {
		t.Run(part.name, func(t *testing.T) {
			b := browser.For(t)
			openFresh(b, c.url+"/console#data")
			b.WaitText("Changes appear as they happen")
			part.run(t, b, c)
		})
	}
}

func followsChanges(t *testing.T, b *browsertest.Browser, c *cluster) {
	c.put(t, "settings:theme", "light")
	toggleFolder(b, "settings:")
	b.WaitTextIn(".keys", "light")
	c.put(t, "settings:theme", "dark")
	b.WaitTextIn(".keys", "dark")
	c.put(t, "user:ada", `{"name":"Ada","id":12345678901234567891,"roles":["admin"]}`)
	c.put(t, "user:bob", `<b>Bob</b>`)
	c.put(t, "files/2030/report.txt", "All is well.")
	c.put(t, "files/logo.png", "\x89PNG")
	toggleFolder(b, "files/")
	b.WaitTextIn(".keys", "logo.png")
	toggleFolder(b, "user:")
	b.WaitTextIn(".keys", "<b>Bob</b>")
	b.WaitTextIn(".changes", "put user:bob")
	b.ClickText("ada")
	b.ClickText("JSON")
	b.Wait(`document.querySelector('textarea').value.includes('\n  "id": 12345678901234567891,\n')`)
	b.Dark(true)
	b.Screenshot("console-data")
	_, err := c.kv.Delete(t.Context(), "files/2030/report.txt")
	check(t, err)
	waitRows(b, "files/", "logo.png", "settings:", "theme", "user:", "ada", "bob")
	toggleFolder(b, "user:")
	waitRows(b, "files/", "logo.png", "settings:", "theme", "user:")
}

func keepsOtherWrite(t *testing.T, b *browsertest.Browser, c *cluster) {
	c.put(t, "shared", "first")
	b.WaitTextIn(".keys", "shared")
	b.ClickText("shared")
	b.Type("textarea", "mine")
	c.put(t, "shared", "theirs")
	b.WaitText("changed or deleted after you opened it")
	b.ClickText("Save")
	b.WaitText("Nothing was changed")
	b.ClickText("Delete…")
	confirm(b, "cannot be undone", "Delete this key", "Nothing was changed")
	c.expect(t, "shared", "theirs")
	b.ClickText("Discard this and load it again")
	b.Wait(`document.querySelector('textarea').value === 'theirs'`)
	b.Type("textarea", "mine")
	b.ClickText("Save")
	b.WaitText("Saved as revision")
	c.expect(t, "shared", "mine")
}

func worksByKeyboard(t *testing.T, b *browsertest.Browser, c *cluster) {
	const tab, enter = browsertest.Tab, browsertest.Enter
	find(b, "session:")
	b.WaitText("No keys found")
	b.Press(tab, tab, enter, "7", tab, tab, tab, tab, "online", tab, "0.2d42m", enter)
	b.WaitTextIn(".keys", "in 5 h")
	b.WaitText("Saved as revision")
	first, err := c.kv.Get(t.Context(), "session:7")
	if err != nil || string(first.Value) != "online" {
		t.Fatalf("the key is %q (%v)", first.Value, err)
	}
	b.Type("textarea", "away")
	b.Press(tab, enter)
	b.WaitTextIn(".keys", "away")
	b.WaitTextIn(".keys", "in 5 h")
	b.WaitText(fmt.Sprint("Saved as revision ", first.Revision+1))
	b.Press("2100-01-31T19:00:00+01:00", enter)
	b.WaitText(fmt.Sprint("Saved as revision ", first.Revision+2))
	b.Type("textarea", "back")
	b.Press(tab, enter)
	b.WaitTextIn(".keys", "back")
	b.WaitTextIn(".keys", "at 2100-01-31T18:00:00Z")
	b.WaitText(fmt.Sprint("Saved as revision ", first.Revision+3))
	b.Press("never", enter)
	b.WaitTextIn(".keys", "never")
	b.WaitText(fmt.Sprint("Saved as revision ", first.Revision+4))
	b.Press(tab, tab, enter)
	b.WaitText("Delete this key")
	b.Press(tab, enter)
	b.WaitText("No keys found")
}

// changesNoByte saves values that a text field or a JSON parser would change, under keys that a
// browser would change in a path.
func changesNoByte(t *testing.T, b *browsertest.Browser, c *cluster) {
	b.ClickText("List")
	for _, test := range []struct{ key, shown, value, format string }{
		{"a/../b", "a/../b", "one\r\ntwo", "Hex"},
		{"k\xff\x00", `"k\xff\x00"`, "\x00\xfe\xff", "Hex"},
		{"größe?#%", "größe?#%", "\ufeffä\n", "Text"},
		{"empty", "empty", "", "Text"},
		{"numbers", "numbers", `{"a":1.0,  "b":1e400}`, "JSON"},
	} {
		c.put(t, test.key, test.value)
		b.WaitTextIn(".keys", test.shown)
		b.ClickText(test.shown)
		b.WaitTextIn(".editor h2", test.shown)
		b.ClickText(test.format)
		b.ClickText("Save")
		b.WaitText("Saved as revision")
		c.expect(t, test.key, test.value)
	}
	b.ClickText("Hex")
	b.Type("textarea", "00 FF0")
	b.ClickText("Save")
	b.WaitText("two hexadecimal digits")
	b.Type("textarea", "00 FF0d")
	b.ClickText("Save")
	b.WaitText("Saved as revision")
	c.expect(t, "numbers", "\x00\xff\r")
}

func showsPartOfLongData(t *testing.T, b *browsertest.Browser, c *cluster) {
	key, value := "long:"+strings.Repeat("k", 1000)+":end", strings.Repeat("\n", 2500)
	c.put(t, key, value)
	b.ClickText("List")
	b.WaitTextIn(".keys", "k…k")
	b.ClickText(":end")
	b.WaitTextIn(".editor h2", key)
	b.WaitText("These are the first 2,000 lines")
	b.Click("textarea")
	b.Press("x") // an edit of the part would lose the rest
	b.ClickText("Save")
	b.WaitText("Saved as revision")
	c.expect(t, key, value)
	b.ClickText("Show all to edit")
	b.Wait(`document.querySelector('textarea:read-write').value.length === 2500`)
}

func showsLateFailure(t *testing.T, b *browsertest.Browser, c *cluster) {
	c.put(t, "old:1", "x")
	find(b, "old:")
	b.ClickText("Delete all found…")
	failDelete := holdRequest(b, "DELETE /v1/kv")
	confirm(b, "This deletes 1 key", "Delete these keys", "Working…")
	b.WaitNoText("Working…")
	failDelete()
	b.WaitTextIn("dialog", "It is not known whether the change was made")
}
