//go:build integration

package jepsenlite

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// TestJavaScriptClient runs the tests that are written in JavaScript, because they are about what
// only that client has. TestClients has the tests that all clients share.
func TestJavaScriptClient(t *testing.T) {
	files := httptest.NewServer(http.FileServer(http.Dir("..")))
	t.Cleanup(files.Close)
	c := startSecuredCluster(t, "--allowed-hosts="+files.Listener.Addr().String())
	t.Run("node", func(t *testing.T) {
		program := c.command(t, c.Token(), "node", "testdata/clients/js/node.mjs")
		if output, err := program.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, output)
		}
	})
	t.Run("chromium", func(t *testing.T) {
		browser := browsertest.Start(t)
		browser.Open(files.URL + "/jepsen-lite/testdata/clients/")
		for _, endpoint := range c.Endpoints() {
			browser.Allow(endpoint)
		}
		failures := browsertest.Eval[string](browser, fmt.Sprintf(
			`import('./js/browser.mjs').then(tests => tests.run(%q, %q))`, strings.Join(c.Endpoints(), ","), c.Token()))
		if failures != "" {
			t.Error(failures)
		}
	})
}

// incrementsAtOnce returns a step that starts so many increments that they travel in auto-batches.
// Their sums must continue those of the previous step without a gap, so none was counted twice.
func incrementsAtOnce(kv remote) func() error {
	const calls = 20
	sum := 0
	return func() error {
		var want []int
		for range calls {
			sum++
			want = append(want, sum)
		}
		call := fmt.Sprintf(`incrementAtOnce "~at-once-%s", %d`, kv.driver.name, calls)
		if got := kv.call(call); got != fmt.Sprint(want) {
			return fmt.Errorf("%s: got %s, want %v", call, got, want)
		}
		return nil
	}
}
