//go:build integration

package console_test

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// confirm waits for the plan in the dialog, starts the change, and waits for its result.
func confirm(b *browsertest.Browser, plan, button, result string) {
	b.WaitTextIn("dialog", plan)
	b.ClickText(button)
	b.WaitTextIn("dialog", result)
	b.Press(browsertest.Escape)
}

// holdRequest keeps the page's next request such as "GET /v1/kv" waiting. The function that it
// returns waits for this request, and lets it fail as if its connection broke.
func holdRequest(b *browsertest.Browser, request string) (fail func()) {
	browsertest.Eval[bool](b, fmt.Sprintf(`(send => {
		window.fetch = (path, options) => {
			if (!(options.method + ' ' + path).startsWith(%q)) return send(path, options)
			window.fetch = send
			return new Promise((_, reject) => { window.failHeld = reject })
		}
		return delete window.failHeld
	})(fetch)`, request))
	return func() { b.Wait(`failHeld(new TypeError('Failed to fetch')), true`) }
}

func find(b *browsertest.Browser, prefix string) {
	b.Type("input[type=search]", prefix)
	b.Press(browsertest.Enter)
}
