//go:build integration

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// openFresh loads the page anew, also if only the part after # differs.
func openFresh(b *browsertest.Browser, url string) {
	b.Open("about:blank")
	b.Open(url)
}

func toggleFolder(b *browsertest.Browser, name string) {
	b.WaitTextIn(".folder", name)
	b.ClickText(name)
}

func waitRows(b *browsertest.Browser, names ...string) {
	b.Wait(fmt.Sprintf(`[...document.querySelectorAll('.keys .key')].map(e => e.innerText).join() === %q`,
		strings.Join(names, ",")))
}

func linksToKeys(t *testing.T, b *browsertest.Browser, c *cluster) {
	const link = "#data?key=links:a/%ff%26key%3d%2541%2b%20%23"
	c.put(t, "links:a/\xff&key=%41+ #", "found")
	openFresh(b, c.url+"/console"+link)
	b.Wait(`document.querySelector('textarea').value === 'found'`)
	b.Wait(fmt.Sprintf(`document.querySelector('.keys [aria-current]').hash === %q`, link))
	toggleFolder(b, "user:")
	b.ClickText("bob")
	b.WaitTextIn(".editor h2", "user:bob")
	browsertest.Eval[bool](b, "history.back(), true")
	b.Wait(`document.querySelector('textarea').value === 'found'`)

	b.Type("textarea", "unsaved")
	browsertest.Eval[bool](b, "window.confirm = () => !(window.asked = true), true")
	b.ClickText("bob")
	b.Wait(fmt.Sprintf(`asked && location.hash === %q && document.querySelector('textarea').value === 'unsaved'`, link))

	openFresh(b, c.url+"/console#data?prefix=user:&key=absent")
	b.WaitText("This key does not exist")
	waitRows(b, "user:ada", "user:bob")
	b.ClickText("Close")
	b.Wait(`location.hash === '#data?prefix=user:'`)
}

// pagesThroughFolders has folders that are larger than a page, and more folders than a page has.
func pagesThroughFolders(t *testing.T, b *browsertest.Browser, c *cluster) {
	c.fill(t, "t:a/", 120, 1)
	c.fill(t, "t:b:", 120, 1)
	c.fill(t, "t:c/x:", 120, 1)
	c.put(t, "t:", "the key with the name of its folder")
	rows := []string{"t:", "t:a/", "t:b:", "t:c/"}
	for i := range 50 {
		rows = append(rows, fmt.Sprintf("t:d%02d%c", i, ":/"[i%2]))
		c.put(t, rows[len(rows)-1]+"x", "")
	}
	find(b, "t:")
	waitRows(b, rows[:50]...)
	b.ClickText("Next")
	waitRows(b, rows[50:]...)
	b.ClickText("Previous")
	toggleFolder(b, "t:a/")
	b.ClickText("All keys of this folder")
	b.WaitText("t:a/00049x")
	b.ClickText("Next")
	b.WaitText("t:a/00050y")
	b.Click(".keys h2 a:last-of-type")
	b.WaitText("t:b:")
}
