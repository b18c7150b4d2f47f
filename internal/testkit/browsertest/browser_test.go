//go:build integration

package browsertest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
)

func serve(t *testing.T, page string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html>", page)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// failure is a test that hands over why it fails.
type failure struct {
	testing.TB
	reason chan string
}

func (f failure) Fatalf(format string, args ...any) {
	f.reason <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestBrowserCanBeDriven(t *testing.T) {
	browser := Start(t)
	t.Run("acts as a person does", func(t *testing.T) {
		b := browser.For(t)
		b.Open(serve(t, `<h1>Greet</h1><p hidden>secret</p><input id=who value=Eve><p id=out></p>
			<button onclick="out.append('Hello ' + who.value + '.')">Greet now</button>`))
		b.WaitNoText("secret")
		b.Type("#who", "Ada")
		b.ClickText("Greet")
		b.WaitText("Hello Ada.")
		b.Press(Enter)
		if got := b.Text("#out"); got != "Hello Ada.Hello Ada." {
			t.Errorf("after Enter: %q", got)
		}
		b.Viewport(390, 844)
		b.Dark(true)
		b.Wait("innerWidth == 390 && matchMedia('(prefers-color-scheme: dark)').matches")
	})
	t.Run("clicks again if the element goes away", func(t *testing.T) {
		b := browser.For(t)
		b.Open(serve(t, `<p id=out></p><div id=row><button>Go</button></div><script>
			row.firstChild.onmousedown = () => { row.innerHTML = '<button onclick="out.append(1)">Go</button>' }
			</script>`))
		b.ClickText("Go")
		if got := Eval[string](b, "out.textContent"); got != "1" {
			t.Errorf("after the click: %q", got)
		}
	})
	for want, page := range map[string]string{
		"exception": `<script>missing()</script>`,
		"policy violation": `<meta http-equiv=Content-Security-Policy content="script-src ` +
			`'none'"><script>1</script>`,
		"request to another host": `<img src="http://127.0.0.2:1/a.png">`,
	} {
		t.Run("reports "+want, func(t *testing.T) {
			browser.For(t).Open(serve(t, page))
			failed := failure{t, make(chan string)}
			go browser.For(failed).Wait("false")
			if got := <-failed.reason; !strings.Contains(got, want) {
				t.Errorf("the test fails with %q", got)
			}
		})
	}
}
