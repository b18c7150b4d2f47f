//go:build integration

package browsertest

import (
	"fmt"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Keys for Press. A character stands for its own key.
const (
	Enter     = kb.Enter
	Tab       = kb.Tab
	Escape    = kb.Escape
	Backspace = kb.Backspace
	Left      = kb.ArrowLeft
	Right     = kb.ArrowRight
	Up        = kb.ArrowUp
	Down      = kb.ArrowDown
	Home      = kb.Home
	End       = kb.End
)

// Click clicks with the mouse on the first element of a selector that is visible, enabled and not
// covered. It waits until there is one.
func (b *Browser) Click(selector string) {
	b.t.Helper()
	b.click(selector, visible(selector))
}

// ClickText is like Click, but selects an element that shows the given text. It prefers buttons and
// links, and among the candidates it takes the one with the shortest text.
func (b *Browser) ClickText(text string) {
	b.t.Helper()
	b.click(fmt.Sprintf("%q", text), fmt.Sprintf(`((all, text) => {
		const shown = e => (e.innerText ?? e.textContent).trim(), has = e => shown(e).includes(text);
		const passive = e => !e.closest('a, button, summary, label, [role=button], [role=tab]');
		const found = all.filter(e => has(e) && ![...e.children].some(has));
		return (found.every(passive) ? found : found.filter(e => !passive(e)))
			.sort((a, b) => shown(a).length - shown(b).length);
	})(%s, %s)`, visible("body *"), quote(text)))
}

// clickGuard stops a click that misses its element because the page has changed just before it. If
// the element is removed while the button is down, there may be no click at all.
const clickGuard = `(e => {
	window.stopClickGuard?.abort();
	window.stopClickGuard = new AbortController();
	let missed;
	window.clickMissed = () => missed ?? !e.isConnected;
	addEventListener('click', event => {
		missed = !e.contains(event.target);
		if (missed) { event.preventDefault(); event.stopImmediatePropagation(); }
	}, {capture: true, once: true, signal: stopClickGuard.signal});
})`

func (b *Browser) click(what, candidates string) {
	b.t.Helper()
	const attempts = 5
	for range attempts {
		b.clickOnce(what, candidates)
		// An error means that the click has opened another page.
		if missed, _ := try(b, chromedp.Evaluate[bool]("window.clickMissed?.() === true")); !missed {
			return
		}
	}
	b.t.Fatalf("%d clicks have missed %s", attempts, what)
}

func (b *Browser) clickOnce(what, candidates string) {
	b.t.Helper()
	at := await[[2]float64](b, what+" to be clickable", `(candidates => {
		for (const e of candidates.filter(e => !e.closest(':disabled'))) {
			for (const block of ['nearest', 'center']) {
				e.scrollIntoView({block, inline: block, behavior: 'instant'});
				const r = e.getClientRects()[0], at = [r.x + r.width / 2, r.y + r.height / 2];
				if (e.contains(document.elementFromPoint(...at))) return `+clickGuard+`(e), at;
			}
		}
		return null;
	})(`+candidates+`)`)
	run(b, "click "+what, chromedp.MouseClickXY(at[0], at[1]))
}

// Type replaces the text of a field, key by key. Like a person, it types again if the field took
// none of the keys, for example because it was still read-only.
func (b *Browser) Type(selector, text string) {
	b.t.Helper()
	const attempts = 5
	for range attempts {
		b.Click(selector)
		Eval[bool](b, "window.typed = false, addEventListener('input', () => window.typed = true, {capture: "+
			"true, once: true}), true")
		if Eval[bool](b, "document.activeElement.select(), document.activeElement.value != ''") {
			b.Press(Backspace)
		}
		b.Press(text)
		// An error means that the keys have opened another page.
		if lost, _ := try(b, chromedp.Evaluate[bool]("window.typed === false")); !lost || text == "" {
			return
		}
		b.t.Logf("%s has not taken %q: typing again", selector, text)
	}
	b.t.Fatalf("%s takes no text", selector)
}

// Press presses keys, one after another.
func (b *Browser) Press(keys ...string) {
	b.t.Helper()
	for _, key := range keys {
		run(b, fmt.Sprintf("press %q", key), chromedp.KeyEvent(key))
	}
}
