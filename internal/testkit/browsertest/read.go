//go:build integration

package browsertest

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
)

// Eval returns the value of a JavaScript expression. It waits for a promise.
func Eval[T any](b *Browser, expression string) T {
	b.t.Helper()
	return run(b, expression, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// TryEval is like Eval, but returns an error. Any goroutine may call it.
func TryEval[T any](b *Browser, expression string) (T, error) {
	return try(b, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Text waits for an element, and returns its visible text.
func (b *Browser) Text(selector string) string {
	b.t.Helper()
	return await[string](b, selector, "(e => e.innerText ?? e.textContent)("+visible(selector)+"[0])")
}

// Wait waits until a JavaScript expression is true. One that throws counts as false.
func (b *Browser) Wait(condition string) {
	b.t.Helper()
	await[bool](b, condition, "("+condition+") ? true : null")
}

// WaitText waits until the page shows a text.
func (b *Browser) WaitText(text string) {
	b.t.Helper()
	b.WaitTextIn("body", text)
}

// WaitTextIn waits until one of the elements that a selector finds shows a text.
func (b *Browser) WaitTextIn(selector, text string) {
	b.t.Helper()
	await[bool](b, fmt.Sprintf("%q in %s", text, selector), shows(selector, text)+" || null")
}

// WaitNoText waits until the page does not show a text.
func (b *Browser) WaitNoText(text string) {
	b.t.Helper()
	await[bool](b, fmt.Sprintf("%q to disappear", text), "!"+shows("body", text)+" || null")
}

func shows(selector, text string) string {
	return visible(selector) + ".some(e => (e.innerText ?? e.textContent).includes(" + quote(text) + "))"
}

// visible is an expression for the visible elements that a selector finds.
func visible(selector string) string {
	return "[...document.querySelectorAll(" + quote(selector) +
		")].filter(e => e.checkVisibility({visibilityProperty: true}))"
}

func quote(text string) string {
	quoted, _ := json.Marshal(text) // a string cannot fail
	return string(quoted)
}

// await evaluates an expression until it is not null. It polls from outside the page, so that it
// keeps working when another page is loaded.
func await[T any](b *Browser, what, expression string) T {
	b.t.Helper()
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(b.Timeout); ; <-tick.C {
		value, err := try(b, chromedp.Evaluate[*T](expression))
		if found := b.problems.take(); len(found) > 0 {
			b.t.Fatalf("while waiting for %s:\n%s", what, strings.Join(found, "\n"))
		}
		if err == nil && value != nil {
			return *value
		}
		if time.Now().After(deadline) {
			// Show only the dialog if one is open, because it comes last in the page and the
			// message may be truncated before it.
			shown, _ := try(b,
				chromedp.Evaluate[string]("(document.querySelector('dialog[open]') ?? document.body).innerText"))
			b.t.Fatalf("waited %v for %s (last error: %v); the page shows:\n%.4000s", b.Timeout, what, err, shown)
		}
	}
}
